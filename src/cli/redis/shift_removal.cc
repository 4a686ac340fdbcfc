// Gives the target's keys and fields their real expiry times. A time that has passed deletes them.
#include <utility>
#include <vector>

#include "cli/redis/expiry_shift.h"
#include "cli/redis/import.h"
#include "cli/redis/key_scan.h"
#include "cli/terminal/progress_bar.h"

namespace kvstore::cli::redis {
namespace {

struct HashScan {
    Bytes key;
    Bytes cursor = "0";
};

// Handles the next page of each hash. Returns: those that have more.
async::Task<Result<std::vector<HashScan>>> unshift_fields(Connection* target,
                                                          std::uint64_t database,
                                                          std::vector<HashScan> hashes) {
    constexpr std::size_t kFieldsOfAllPages = 10'000;
    const std::string count = std::to_string((kFieldsOfAllPages / hashes.size()) + 1);
    Requests scans;
    for (const HashScan& hash : hashes) {
        scans.add({"HSCAN", hash.key, hash.cursor, "COUNT", count, "NOVALUES"});
    }
    KVSTORE_CO_TRY(const Replies pages, co_await target->call(database, std::move(scans)));

    Requests reads;
    for (std::size_t i = 0; i < hashes.size(); ++i) {
        const Replies& fields = pages[i][1].items;
        // The command needs at least one field, and the time of an extra one is ignored.
        const std::string field_count = std::to_string(fields.size() + 1);
        std::vector<ByteView> words{"HPEXPIRETIME", hashes[i].key, "FIELDS", field_count};
        for (const Reply& field : fields) {
            words.emplace_back(field.text);
        }
        words.emplace_back();
        reads.add(words);
    }
    KVSTORE_CO_TRY(const Replies times, co_await target->call(database, std::move(reads)));

    Requests writes;
    std::vector<HashScan> unfinished;
    for (std::size_t i = 0; i < hashes.size(); ++i) {
        const Replies& fields = pages[i][1].items;
        for (std::size_t at = 0; at < fields.size(); ++at) {
            if (const std::int64_t time_ms = times[i][at].number; is_shifted(time_ms)) {
                const std::string time = std::to_string(time_ms - kShiftMs);
                writes.add({"HPEXPIREAT", hashes[i].key, time, "FIELDS", "1", fields[at].text});
            }
        }
        if (pages[i][0].text != "0") {
            unfinished.push_back({.key = hashes[i].key, .cursor = pages[i][0].text});
        }
    }
    const Result<Replies> written = co_await target->call(database, std::move(writes));
    KVSTORE_CO_TRY_OK(written.status());
    co_return unfinished;
}

async::Task<Status> unshift_keys(Import* import, std::uint64_t database, std::vector<Bytes> keys) {
    const bool has_fields = import->state.footprint.has_field_expiry;
    Requests reads;
    for (const Bytes& key : keys) {
        reads.add({"PEXPIRETIME", key});
    }
    for (std::size_t i = 0; has_fields && i < keys.size(); ++i) {
        reads.add({"TYPE", keys[i]});
    }
    KVSTORE_CO_TRY(const Replies replies, co_await import->target.call(database, std::move(reads)));

    Requests writes;
    std::vector<HashScan> hashes;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        if (is_shifted(replies[i].number)) {
            writes.add({"PEXPIREAT", keys[i], std::to_string(replies[i].number - kShiftMs)});
        }
        if (has_fields && replies[keys.size() + i].text == "hash") {
            hashes.push_back({.key = keys[i]});
        }
    }
    while (!hashes.empty()) {
        KVSTORE_CO_TRY(hashes,
                       co_await unshift_fields(&import->target, database, std::move(hashes)));
    }
    const Result<Replies> written = co_await import->target.call(database, std::move(writes));
    co_return written.status();
}

}  // namespace

async::Task<Status> remove_shift(Import* import) {
    show_phase("setting the expiry times");
    ProgressBar bar(import->env.clock.now());
    Progress progress;
    for (const std::uint64_t database : import->state.footprint.databases) {
        Requests deletions;
        for (const Source& source : import->sources) {
            deletions.add({"DEL", import->checkpoint_key(source)});
        }
        const Result<Replies> deleted =
            co_await import->target.call(database, std::move(deletions));
        KVSTORE_CO_TRY_OK(deleted.status());
        for (TargetScan scan(import->target, database); !scan.is_done();) {
            KVSTORE_CO_TRY(std::vector<Bytes> keys, co_await scan.next());
            progress.item_count += keys.size();
            KVSTORE_CO_TRY_OK(co_await unshift_keys(import, database, std::move(keys)));
            bar.show(import->env.clock.now(), progress);
        }
    }
    co_return Status();
}

}  // namespace kvstore::cli::redis
