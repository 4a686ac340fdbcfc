// The log entry that collects the small commands of one event loop iteration (mvcc/bundle.h).
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "mvcc/bundle.h"
#include "raft/types.h"
#include "replication/entry_payload.h"
#include "replication/group.h"
#include "replication/replica/forwarded/entry_origins.h"

namespace kvstore::replication {

// Lifetime  Owned by its group; closed before destruction. `arena` outlives it.
// Runs on   The core of its group.
// Requires  nothing else uses the arena while it is open
class OpenBundle {
public:
    // A larger command gains nothing from sharing an entry.
    static constexpr std::size_t kAddedBytesMax = 32U << 10U;
    static constexpr std::size_t kBytesMax = 64U << 10U;
    static constexpr std::size_t kCommandsMax = 512;

    explicit OpenBundle(PayloadArena& arena) : arena_(arena) {}
    OpenBundle(const OpenBundle&) = delete;
    OpenBundle& operator=(const OpenBundle&) = delete;
    ~OpenBundle() { KVSTORE_ASSERT(!is_open()); }

    [[nodiscard]] bool is_open() const { return writer_.has_value(); }
    // `bytes` is the most that the commands need, BundleWriter::kItemOverhead included.
    [[nodiscard]] bool has_room(std::size_t bytes, std::size_t count) const {
        return is_open() && writer_->size() + bytes <= capacity_ &&
               writer_->count() + count <= kCommandsMax;
    }
    // Requires: it is not open, and `bytes` is at most kAddedBytesMax.
    void open(std::size_t bytes);

    // Requires of these two: it is open.
    [[nodiscard]] mvcc::BundleWriter& writer() {
        KVSTORE_ASSERT(is_open());
        return *writer_;
    }
    // `proposal` gets the outcomes of the commands written since the last call. It may be null.
    // Returns: how many bytes the entry has grown by since then.
    std::size_t assign(Proposal* proposal);

    struct Closed {
        raft::Payload payload;
        // Passes each outcome on, and deletes itself after the last.
        Proposal* proposal = nullptr;
        std::size_t bytes = 0;  // the sum of what assign() returned
    };
    // Requires: it is open, and every command is assigned.
    Closed close();

    struct Member {
        Proposal* proposal;  // may be null
        std::size_t count;   // of outcomes that are still due
    };
    // Deletes a Closed::proposal that has had no outcome. Returns: those that it stood for.
    static std::vector<Member> take_members(Proposal* closed);

private:
    class Outcomes;

    PayloadArena& arena_;
    std::optional<mvcc::BundleWriter> writer_;
    std::size_t capacity_ = 0;
    std::vector<Member> members_;
    EntryOrigins origins_;
    std::size_t assigned_count_ = 0;
    std::size_t assigned_bytes_ = 0;
};

}  // namespace kvstore::replication
