// Compares every key of the sources with the target, and then looks for other keys on the target.
#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "cli/redis/import.h"
#include "cli/redis/key_scan.h"
#include "cli/redis/key_summary.h"
#include "cli/redis/paged_reader.h"
#include "cli/terminal/progress_bar.h"
#include "rdb/payload_reader.h"

namespace kvstore::cli::redis {
namespace {

// For the clocks of the sources, the target and this machine, and for the time that a read takes.
constexpr std::int64_t kClockToleranceMs = 5000;
constexpr std::size_t kComparedKeysMax = 2000;
constexpr std::uint64_t kComparedBytesMax = 1U << 20U;  // in a file
constexpr std::size_t kPageElementsMax = 4096;

struct ExpectedKey {
    Bytes key;
    KeySummary summary;
};

class Comparer {
public:
    explicit Comparer(Import& import)
        : import_(import), target_(import.target), bar_(import.env.clock.now()) {
        for (const std::uint64_t database : import.state.footprint.databases) {
            source_keys_[database];
        }
    }

    async::Task<Result<Comparison>> run() {
        for (Source& source : import_.sources) {
            auto comparing = source.server ? compare_server(&source) : compare_file(&source);
            KVSTORE_CO_TRY_OK(co_await std::move(comparing));
        }
        KVSTORE_CO_TRY_OK(co_await compare_libraries());
        for (auto& [database, hashes] : source_keys_) {
            std::ranges::sort(hashes);
            hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
            result_.key_count += hashes.size();
            KVSTORE_CO_TRY_OK(co_await find_other_keys(database, &hashes));
        }
        co_return std::move(result_);
    }

private:
    // ---- the sources ----

    async::Task<Status> compare_file(Source* source) {
        using Kind = rdb::Record::Kind;
        Result<rdb::FileReader> reader = rdb::FileReader::open(*source->snapshot);
        KVSTORE_CO_TRY_OK(reader.status().with_context(source->name));
        progress_.bytes_total = source->snapshot->size();
        std::uint64_t database = 0;
        for (Kind kind = Kind::kKey; kind != Kind::kEnd;) {
            const Result<rdb::Record> record = reader->next_record();
            KVSTORE_CO_TRY_OK(record.status().with_context(source->name));
            kind = record->kind;
            if (kind != Kind::kKey || record->database != database ||
                expected_.size() == kComparedKeysMax ||
                record->position.offset - progress_.byte_count > kComparedBytesMax) {
                progress_.byte_count = record->position.offset;
                KVSTORE_CO_TRY_OK(co_await compare_expected(database));
                database = record->database;
            }
            if (kind == Kind::kLibrary) {
                libraries_.emplace_back(record->text);
            } else if (kind == Kind::kKey) {
                Result<KeySummary> summary = summarize(*reader, record->type);
                KVSTORE_CO_TRY_OK(summary.status().with_context(source->name));
                summary->expires_at_ms = record->expires_at_ms;
                expected_.push_back({.key = Bytes(record->name), .summary = *std::move(summary)});
            }
        }
        co_return Status();
    }

    async::Task<Status> compare_server(Source* source) {
        Connection connection(import_.env, *source->server);
        SourceScan scan(import_.env, connection);
        KVSTORE_CO_TRY_OK(co_await scan.start());
        has_exact_times_ = scan.has_exact_times();
        corrects_times_ = !has_exact_times_ && import_.has_stream(*source);
        if (scan.libraries()) {
            KVSTORE_CO_TRY(const auto libraries, rdb::read_libraries(*scan.libraries()));
            libraries_.insert(libraries_.end(), libraries.begin(), libraries.end());
        }
        while (!scan.is_done()) {
            const std::uint64_t database = scan.database();
            KVSTORE_CO_TRY(std::vector<DumpedKey> keys, co_await scan.next());
            for (DumpedKey& one : keys) {
                Result<KeySummary> summary = summarize_payload(one.payload);
                if (!summary.ok()) {
                    co_return summary.status().with_context(source->name + ": " +
                                                            key_text(one.key, database));
                }
                summary->expires_at_ms = one.expires_at_ms;
                progress_.byte_count += one.payload.size();
                expected_.push_back({.key = std::move(one.key), .summary = *std::move(summary)});
            }
            KVSTORE_CO_TRY_OK(co_await compare_expected(database));
        }
        co_return Status();
    }

    async::Task<Status> compare_expected(std::uint64_t database) {
        if (expected_.empty()) {
            co_return Status();
        }
        std::vector<std::uint64_t>& hashes = source_keys_[database];
        for (const ExpectedKey& one : expected_) {
            hashes.push_back(hash64(one.key));
        }
        progress_.item_count += expected_.size();
        bar_.show(import_.env.clock.now(), progress_);
        co_return co_await compare_keys(database, std::exchange(expected_, {}));
    }

    // ---- the target ----

    async::Task<Status> compare_keys(std::uint64_t database, std::vector<ExpectedKey> keys) {
        Requests reads;
        for (const ExpectedKey& one : keys) {
            reads.add({"DUMP", one.key});
        }
        for (const ExpectedKey& one : keys) {
            reads.add({"PEXPIRETIME", one.key});
        }
        KVSTORE_CO_TRY(const Replies replies, co_await read_values(database, &reads));
        Requests corrections;
        for (std::size_t i = 0; i < keys.size(); ++i) {
            const Reply& payload = replies[i];
            const std::int64_t time_ms = replies[keys.size() + i].number;
            Result<KeySummary> found = KeySummary();
            if (payload.is_error()) {
                found = co_await read_pages(database, keys[i].key);
            } else if (payload.kind == Reply::Kind::kText) {
                found = summarize_payload(payload.text);
            }
            if (!found.ok()) {
                co_return found.status().with_context(key_text(keys[i].key, database));
            }
            // It is -2, and so in the past, if the key has expired since the DUMP.
            found->expires_at_ms = time_ms == -1 ? std::nullopt : std::optional(time_ms);
            note_result(database, keys[i], *found, corrections);
        }
        const Result<Replies> corrected = co_await target_.call(database, std::move(corrections));
        co_return corrected.status();
    }

    // As Connection::call(), but the DUMPs in the first half may fail, since a value may be too large.
    async::Task<Result<Replies>> read_values(std::uint64_t database, const Requests* reads) {
        for (Backoff backoff(target_);;) {
            Result<Replies> replies = co_await target_.exchange(database, reads);
            Status outcome = replies.status();
            for (std::size_t i = reads->count / 2; outcome.ok() && i < reads->count; ++i) {
                outcome = (*replies)[i].is_error() ? target_.check({(*replies)[i]}) : Status();
            }
            if (outcome.ok()) {
                co_return replies;
            }
            KVSTORE_CO_TRY_OK(co_await backoff.wait(outcome));
        }
    }

    async::Task<Result<KeySummary>> read_pages(std::uint64_t database, Bytes key) {
        PagedReader reader(std::move(key));
        Backoff backoff(target_);
        for (std::size_t count = 1; !reader.is_done();) {
            const Requests request = reader.request(count);
            Result<Replies> replies = co_await target_.exchange(database, &request);
            const Status outcome = replies.ok() ? target_.check(*replies) : replies.status();
            // The page may have been too large.
            count = outcome.ok() ? std::min(2 * count, kPageElementsMax) : 1;
            if (outcome.ok()) {
                backoff.note_progress();
                reader.take(std::move(replies->front()));
            } else {
                KVSTORE_CO_TRY_OK(co_await backoff.wait(outcome));
            }
        }
        co_return std::move(reader.summary());
    }

    void note_result(std::uint64_t database,
                     const ExpectedKey& expected,
                     const KeySummary& found,
                     Requests& corrections) {
        const KeySummary::Tolerance tolerance{
            .gone_by_ms = import_.now_ms() + kClockToleranceMs,
            .expiry_ms = has_exact_times_ ? 0 : kClockToleranceMs};
        const std::string_view difference = expected.summary.compare(found, tolerance);
        const std::optional<std::int64_t>& time_ms = expected.summary.expires_at_ms;
        if (corrects_times_ && difference == KeySummary::kOtherExpiry && time_ms &&
            found.expires_at_ms > time_ms) {
            corrections.add({"PEXPIREAT", expected.key, std::to_string(*time_ms)});
        } else if (!difference.empty()) {
            result_.differences.add(key_text(expected.key, database) + " " +
                                    std::string(difference));
        }
    }

    async::Task<Status> find_other_keys(std::uint64_t database,
                                        const std::vector<std::uint64_t>* hashes) {
        for (TargetScan scan(target_, database); !scan.is_done();) {
            KVSTORE_CO_TRY(const std::vector<Bytes> keys, co_await scan.next());
            std::vector<ExpectedKey> absent;
            for (const Bytes& key : keys) {
                if (!std::ranges::binary_search(*hashes, hash64(key))) {
                    absent.push_back({.key = key, .summary = {}});
                }
            }
            KVSTORE_CO_TRY_OK(co_await compare_keys(database, std::move(absent)));
        }
        co_return Status();
    }

    async::Task<Status> compare_libraries() {
        if (libraries_.empty()) {
            co_return Status();
        }
        Requests dump = make_request({"FUNCTION", "DUMP"});
        KVSTORE_CO_TRY(const Replies replies, co_await target_.call(0, std::move(dump)));
        KVSTORE_CO_TRY(const std::vector<Bytes> found, rdb::read_libraries(replies[0].text));
        for (const Bytes& code : libraries_) {
            if (std::ranges::find(found, code) == found.end()) {
                result_.differences.add("the library " +
                                        rdb::quoted_key(code.substr(0, code.find('\n'))) +
                                        " is missing on the target, or has other code");
            }
        }
        co_return Status();
    }

    Import& import_;
    Connection& target_;
    ProgressBar bar_;
    Progress progress_;
    Comparison result_;
    std::map<std::uint64_t, std::vector<std::uint64_t>> source_keys_;  // hashes, by database
    std::vector<Bytes> libraries_;

    // ---- of the current source ----
    std::vector<ExpectedKey> expected_;
    bool has_exact_times_ = true;
    // Redis 6 replicates relative times, so the target's are late by the lag of the replay.
    bool corrects_times_ = false;
};

}  // namespace

async::Task<Result<Comparison>> compare_all(Import* import) {
    show_phase("comparing the keys");
    Comparer comparer(*import);
    co_return co_await comparer.run();
}

}  // namespace kvstore::cli::redis
