#include "feeds/link/sweeper.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "base/log.h"
#include "feeds/planted_bugs.h"
#include "feeds/read/key_states.h"
#include "kv/types/lineage.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

constexpr Duration kSweeperInterval = std::chrono::seconds(2);
// A leader may not last for a quarter of `keep_deletes`.
constexpr Duration kFirstSweepDelayMax = std::chrono::minutes(30);
constexpr Duration kAfterFailure = std::chrono::seconds(10);

// Deletes hidden rows, each only if it has not changed since it was read.
struct Removals {
    void add(ByteView key, collection::PageAddress page, Revision revision) {
        mvcc::make_page_key(key, page, keys.emplace_back());
        operations.push_back(
            {.kind = mvcc::OperationKind::kEdit,
             .key = keys.back(),
             .condition = {.kind = mvcc::ConditionKind::kModRevision, .revision = revision},
             .delta = mvcc::Edit{.is_erase = true}.pack()});
    }

    std::deque<Bytes> keys;
    std::vector<mvcc::Operation> operations;
};

// If the sites are linked again, the stamps tell which of their writes came later.
bool keeps_stamps(const LinkRecord& link, std::uint64_t now_ms) {
    const std::chrono::milliseconds age(std::max(now_ms, link.contact_ms) - link.contact_ms);
    return !link.is_dropped || age < link.definition.keep_deletes;
}

void plan_removals(kv::Kv& kv,
                   const kv::Keyspace& keyspace,
                   const std::vector<LinkRecord>& links,
                   const KeyState& state,
                   Removals& removals) {
    std::optional<Duration> keep;
    bool is_sent = true;
    for (const LinkRecord& link : links) {
        if (state.key.starts_with(link.definition.prefix)) {
            keep = std::max(keep.value_or(Duration()), link.definition.keep_deletes);
            is_sent = is_sent && (!link.owner || !link.definition.sends() ||
                                  state.changed_at() <= link.owner->sent.at(state.key));
        }
    }
    const auto is_old = [&](Version written) {
        return !keep || std::chrono::milliseconds(kv.age_ms(keyspace, state.key, written)) > *keep;
    };
    if (state.stored &&
        (!keep || (state.stored->stamp.is_deleted && ((is_sent && is_old(state.stored_at)) ||
                                                      planted_bug(bugs::kLinkDropsTombstones))))) {
        removals.add(state.key, mvcc::kStampPage, state.stored->row_revision);
    }
    if (state.cursor_revision != Revision() && !keep) {
        removals.add(state.key, mvcc::kCursorPage, state.cursor_revision);
    }
    if (state.conflict && is_old(state.conflict_row.version)) {
        removals.add(state.key, mvcc::kConflictPage, state.conflict_row.mod_revision);
    }
}

// When the next sweep is due, by keyspace and prefix.
using SweepTimes = std::map<std::pair<std::string, Bytes>, MonotonicTime>;

async::Task<Status> remove_dropped(Shared* shared, LinkRecord link, const env::Worker* stop) {
    if (keeps_stamps(link, shared->kv.now_ms())) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(
        co_await sweep_stamps(shared, link.definition.keyspace, link.definition.range(), stop));
    metadata::Edit remove = [&link](metadata::Transaction& rows) {
        rows.erase<LinkRecord>(link.name);
        return Status();
    };
    co_return co_await shared->rows.change(std::move(remove));
}

async::Task<Status> sweep_due(Shared* shared, SweepTimes* times, const env::Worker* stop) {
    const std::vector<LinkRecord> links = shared->rows.known().load_all<LinkRecord>();
    // Many links may have one range.
    SweepTimes due;
    Status first;
    for (const LinkRecord& link : links) {
        const LinkDefinition& definition = link.definition;
        const Duration interval =
            planted_bug(bugs::kLinkDropsTombstones) ? Duration() : definition.keep_deletes / 4;
        const MonotonicTime now = shared->env().clock.now();
        Status swept;
        if (link.is_dropped) {
            swept = co_await remove_dropped(shared, link, stop);
        } else if (const std::pair range(definition.keyspace, definition.prefix);
                   !due.contains(range)) {
            const auto known = times->find(range);
            due[range] = known != times->end() ? known->second
                                               : now + std::min(interval, kFirstSweepDelayMax);
            if (now >= due[range]) {
                swept = co_await sweep_stamps(shared, range.first, definition.range(), stop);
                due[range] = swept.ok() ? now + interval : now;
            }
        }
        first = first.ok() ? swept : first;
    }
    *times = std::move(due);
    co_return first;
}

}  // namespace

async::Task<Status> sweep_stamps(Shared* shared,
                                 std::string keyspace,
                                 security::KeyRange range,
                                 const env::Worker* stop) {
    kv::Kv& kv = shared->kv;
    const kv::KeyspaceHandle handle = kv.keyspaces().find(keyspace);
    if (handle == nullptr || !handle->has(kv::Capability::kShardLog)) {
        co_return Status();
    }
    KeyQuery query{.to = range.to, .records = KeyQuery::Records::kNone, .has_stamps = true};
    std::vector<LinkRecord> links;
    MapVersion version;
    for (std::optional<Bytes> from = range.from; from;) {
        KVSTORE_CO_TRY_OK(stop->is_stopping() ? kv::stopping_status() : Status());
        query.from = *std::move(from);
        KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(&kv, handle, query));
        // A link that was created before these stamps were read must be known.
        if (!page.keys.empty()) {
            KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
            if (std::exchange(version, kv.view()->rows.version) != kv.view()->rows.version) {
                links = rows.load_all<LinkRecord>();
                std::erase_if(links, [&](const LinkRecord& link) {
                    const security::KeyRange linked = link.definition.range();
                    return link.definition.keyspace != keyspace ||
                           !keeps_stamps(link, kv.now_ms()) ||
                           !kv::overlaps(linked.from, linked.to, range.from, range.to);
                });
            }
        }
        Removals removals;
        for (const KeyState& state : page.keys) {
            plan_removals(kv, *handle, links, state, removals);
        }
        if (!removals.operations.empty()) {
            const kv::CallContext context{.deadline = kv.deadline_after(kCallTimeout)};
            KVSTORE_CO_TRY(
                const kv::BatchOutcome removed,
                co_await kv.writes().execute_batch(context, handle, &removals.operations));
            for (const Result<kv::OperationOutcome>& outcome : removed.operations) {
                KVSTORE_CO_TRY_OK(outcome.status());
            }
        }
        from = std::move(page.next);
        co_await async::next_turn(kv.env().scheduler);
    }
    co_return Status();
}

async::Task<void> sweep_links(Shared* shared, env::Worker* stop) {
    SweepTimes times;
    for (bool goes_on = true; goes_on;) {
        const Status swept = co_await sweep_due(shared, &times, stop);
        if (!swept.ok() && !stop->is_stopping()) {
            log_info("removing old tombstones of links failed; retrying",
                     {{"reason", swept.to_string()}});
        }
        goes_on = co_await stop->sleep(swept.ok() ? kSweeperInterval : kAfterFailure);
    }
}

}  // namespace kvstore::feeds
