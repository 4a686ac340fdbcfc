// Requests by which a backup reads a shard. They need level 2.
#pragma once

#include <cstdint>
#include <optional>

#include "base/fields.h"
#include "kv/shard/shard_call.h"

namespace kvstore::kv {

// A shard at one revision.
struct ShardPoint {
    Revision revision{};
    std::uint64_t digest = 0;
    std::int64_t clock_ahead_ms = 0;
    bool has_history = false;

    static auto fields(auto& it) {
        return field_list(it.revision, it.digest, it.clock_ahead_ms, it.has_history);
    }
    friend bool operator==(const ShardPoint&, const ShardPoint&) = default;
};

struct GetShardPoint {
    struct Response {
        ShardPoint point{};
        bool is_unsettled = false;  // a transaction or a long delete is half done
    };
    [[nodiscard]] static ReadPolicy policy() { return {.accepts_closed = true}; }
    static async::Task<Status> run(LocalRead* here, Response* response);
};

struct BackupPage : GetShardPoint::Response {
    Bytes rows{};  // mvcc/packed_rows.h
};

// Reads about `bytes` of records, as they are at the response's `point`.
struct ExportRecords {
    struct Response : BackupPage {
        std::optional<Bytes> next{};
    };
    [[nodiscard]] static ReadPolicy policy() { return {.accepts_closed = true}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Bytes from{};
    std::uint64_t bytes = 0;
};

// Reads about `bytes` of whole revisions. Errors: kCompacted: the history lacks the first.
struct ExportChanges {
    struct Response : BackupPage {
        Revision through{};           // the last revision in `rows`
        std::uint64_t last_hash = 0;  // of that revision's rows
    };
    [[nodiscard]] static ReadPolicy policy() { return {.accepts_closed = true}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Revision after{};
    Revision through{};  // at most
    std::uint64_t bytes = 0;
};

}  // namespace kvstore::kv
