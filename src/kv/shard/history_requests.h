// Requests for the history of one shard. They need level 2, and may fail with kCompacted.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/level.h"
#include "kv/shard/shard_call.h"
#include "mvcc/change.h"

namespace kvstore::kv {

// Reads a page of whole revisions, and waits briefly for the first. Expiry times are dates.
struct ReadChanges {
    using Response = std::vector<mvcc::Change>;
    [[nodiscard]] ReadPolicy policy() const { return {.accepts_closed = true, .oldest = after}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Revision after{};
    mvcc::Previous previous = mvcc::Previous::kOmit;  // kInclude needs level 3
    std::optional<mvcc::WantedStrings> strings{};     // nullopt: all; see only_strings()
};

// For ReadChanges. Below level 4 it asks for all, since an older node knows no other request.
[[nodiscard]] std::optional<mvcc::WantedStrings> only_strings(Level level,
                                                              mvcc::WantedStrings wanted = {});

// Finds the revision at a date. Its kCompacted reports how far the history reaches.
struct FindRevisionAt {
    struct Response {
        Revision revision{};
        Revision marks_after{};
        std::vector<mvcc::Change> marks{};  // of the transactions within `span_ms` of the date
    };
    [[nodiscard]] static ReadPolicy policy() { return {.accepts_closed = true}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    std::uint64_t date_ms = 0;
    std::uint64_t span_ms = 0;
};

// Finds the absent keys that a client has written or deleted after a revision.
struct FindTouchedKeys {
    struct Response {
        bool has_checked_deletes = false;  // version 0.2.0 ignores `maybe_deleted`
        std::vector<Bytes> keys{};
    };
    [[nodiscard]] ReadPolicy policy() const { return {.accepts_closed = true, .oldest = after}; }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Revision after{};
    std::vector<Bytes> maybe_written{};
    std::vector<Bytes> maybe_deleted{};
};

// For some minutes, the replica and its leader do not compact `revision` for its age.
struct KeepHistory {
    using Response = NoResponse;
    [[nodiscard]] ReadPolicy policy() const {
        using enum ReadPolicy::Target;
        return {.target = is_only_for_leader ? kLeader : kLocalOrLeader, .accepts_closed = true};
    }
    async::Task<Status> run(LocalRead* here, Response* response) const;

    Revision revision{};
    bool is_only_for_leader = false;
};

}  // namespace kvstore::kv
