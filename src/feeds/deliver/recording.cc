#include "feeds/deliver/recording.h"

#include <map>
#include <set>
#include <utility>

#include "base/upgrade/feature.h"
#include "env/retry.h"
#include "feeds/base/shard_options.h"
#include "feeds/read/reader.h"
#include "mvcc/programs/recorded_ranges.h"

namespace kvstore::feeds {
namespace {

constexpr Duration kRecordingInterval = std::chrono::milliseconds(250);
// Longer than the creation of a feed takes.
constexpr Duration kUnusedRecordingTime = std::chrono::minutes(1);

Bytes recorded_row(const std::string& keyspace) {
    return Bytes(kv::kRecordedRowPrefix) + keyspace;
}

std::optional<mvcc::RecordedRanges> load_recorded(const metadata::Transaction& rows,
                                                  const std::string& keyspace) {
    auto ranges = mvcc::RecordedRanges::decode(rows.find(recorded_row(keyspace)).value_or(""));
    return ranges.ok() ? std::optional(*std::move(ranges)) : std::nullopt;
}

// Errors: kMoved: it may be tried again.
async::Task<Status> apply_recorded_once(Shared* shared, const std::string* name) {
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
    const std::optional<Bytes> ranges = rows.find(recorded_row(*name));
    if (!ranges) {
        co_return Status();
    }
    co_return co_await set_shard_option(&shared->kv, *name, mvcc::kRecordedOption, *ranges);
}

// What the keeper has applied for one keyspace.
struct AppliedRecording {
    ShardId keyspace{};  // a restore changes it
    std::uint64_t version = 0;
    MonotonicTime checked_at{};
};

async::Task<Status> drop_unused_recording(Shared* shared,
                                          const std::string* name,
                                          std::uint64_t version) {
    metadata::Edit drop = [name, version](metadata::Transaction& rows) {
        const std::optional<mvcc::RecordedRanges> ranges = load_recorded(rows, *name);
        if (ranges && ranges->version == version) {
            if (ranges->empty()) {
                rows.set(recorded_row(*name), std::nullopt);
            }
            note_recorded(rows, *name);
        }
        return Status();
    };
    co_return co_await shared->rows.change(std::move(drop));
}

}  // namespace

// Every change writes the site's row, so two changes never overlap.
void note_recorded(metadata::Transaction& rows,
                   const std::string& keyspace,
                   const std::optional<Bytes>& coming) {
    std::set<Bytes> wanted;
    if (coming) {
        wanted.insert(*coming);
    }
    for (const FeedRecord& feed : rows.load_all<FeedRecord>()) {
        if (feed.definition.has_element_changes && feed.definition.keyspace == keyspace) {
            wanted.insert(feed.definition.prefix);
        }
    }
    mvcc::RecordedRanges ranges{.prefixes = {wanted.begin(), wanted.end()}};
    if (ranges.prefixes ==
        load_recorded(rows, keyspace).value_or(mvcc::RecordedRanges()).prefixes) {
        return;
    }
    SiteRecord site = load_site(rows);
    ranges.version = ++site.rules_version;
    ranges.keyspace = keyspace;
    store_site(rows, site);
    rows.set(recorded_row(keyspace), encode_fields(ranges));
}

async::Task<Status> apply_recorded(Shared* shared, std::string keyspace) {
    env::Retry retry(shared->env(), {.deadline = shared->kv.deadline_after(kCallTimeout)});
    for (;;) {
        const Status applied = co_await apply_recorded_once(shared, &keyspace);
        // A shard may reach a new cluster version later than this node.
        const bool tries_again = co_await retry.wait_if(applied.code() == Code::kMoved ||
                                                        applied.code() == Code::kUnimplemented);
        if (!tries_again) {
            co_return without_move(applied);
        }
    }
}

async::Task<Status> start_recording(Shared* shared, const FeedDefinition* feed) {
    if (!feed->has_element_changes) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(check_feature(features::kElementChanges, shared->kv.level()));
    const auto keyspace = co_await find_feed_keyspace(&shared->kv, feed->keyspace);
    KVSTORE_CO_TRY_OK(keyspace.status());
    metadata::Edit note = [feed](metadata::Transaction& rows) {
        note_recorded(rows, feed->keyspace, feed->prefix);
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await shared->rows.change(std::move(note)));
    co_return co_await apply_recorded(shared, feed->keyspace);
}

async::Task<void> keep_recording(Shared* shared, env::Worker* stop) {
    env::Clock& clock = shared->env().clock;
    std::map<std::string, AppliedRecording> applied;
    for (bool goes_on = true; goes_on;) {
        const metadata::Transaction rows = shared->rows.known();
        std::map<std::string, AppliedRecording> kept;
        for (const ByteView row : rows.list(kv::kRecordedRowPrefix)) {
            const Result<mvcc::RecordedRanges> ranges = mvcc::RecordedRanges::decode(row);
            if (!ranges.ok() || stop->is_stopping()) {
                continue;
            }
            const std::string& name = ranges->keyspace;
            const kv::KeyspaceHandle keyspace = shared->kv.keyspaces().find(name);
            const ShardId id = keyspace != nullptr ? keyspace->info().shard : ShardId();
            AppliedRecording last = applied[name];
            Status done;
            if (last.keyspace != id || last.version != ranges->version) {
                done = co_await apply_recorded(shared, name);
                last = {.keyspace = id, .version = ranges->version, .checked_at = clock.now()};
            } else if (clock.now() >= last.checked_at + kUnusedRecordingTime) {
                done = co_await drop_unused_recording(shared, &name, last.version);
                last.checked_at = clock.now();
            }
            if (done.ok()) {
                kept[name] = last;
            }
        }
        applied = std::move(kept);
        goes_on = co_await stop->sleep(kRecordingInterval);
    }
}

}  // namespace kvstore::feeds
