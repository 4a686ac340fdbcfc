// What the modules above ask of slices.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "async/deadline.h"
#include "env/cores.h"
#include "quorum/change.h"
#include "quorum/report.h"
#include "quorum/tally.h"

namespace kvstore::replication::slices {

// One read or write of one key, on its way to its slice's core and back.
//
// Lifetime  Owned by the caller, with the bytes that it views, until on_done().
class KeyCall {
public:
    // Called once, on the caller's core, and never from inside SliceHost::submit().
    virtual void on_done() = 0;

    // As `seen`: the session may have seen anything, so the look asks all replicas.
    static constexpr Version kSeenAnything{UINT64_MAX};

    ShardId slice;
    quorum::Token token = 0;
    ByteView key;
    std::optional<quorum::Change> change;  // none: a read
    quorum::Wanted level = quorum::Wanted::kQuorum;
    bool wants_previous = false;
    bool was_forwarded = false;
    bool may_be_behind_session = false;  // for the caller
    Version seen;                        // by the session; a read shows nothing older
    Bytes seen_head;                     // the same, as quorum::session_head()
    async::Deadline deadline;
    env::CoreId origin;
    // For the values of all calls of one request. The one that uses it up is the last with a value.
    std::atomic<std::int64_t>* room = nullptr;

    // kUnavailable, kDeadlineExceeded, kDiskFull: too few replicas, with the effect. kNotFound: the
    // keyspace was dropped. kOverloaded.
    Status status;
    quorum::Changed changed;
    std::optional<quorum::Shown> shown;  // of a read, or before a write that wants it
    Version version;                     // of what was written or read, a tombstone too
    Bytes head;                          // its quorum::session_head()
    bool is_stand_in = false;
    bool lacks_value = false;  // of `shown`

protected:
    ~KeyCall() = default;
};

// A scan goes on at a token whose lowest bits are 0. The others fit a double, as Redis clients need.
inline constexpr unsigned kCursorShift = 12;

struct ScanStep {
    quorum::Token from = 0;
    Bytes first_key{};
    Bytes end_key{};  // exclusive; empty: none
    std::size_t rows_max = 1;
    std::size_t bytes_max = 0;
    bool wants_values = false;
    quorum::Wanted level = quorum::Wanted::kQuorum;
    async::Deadline deadline{};
};

struct Scanned {
    std::vector<std::pair<Bytes, quorum::Shown>> rows;
    quorum::Token next = 0;  // 0: the ring's end
};

enum class Survey : std::uint8_t {
    kPlain,
    kWithSums,
    kRepair,      // also has every slice begin a comparison
    kAcceptLoss,  // the same, and partitions fill from whatever is left
};

struct Surveyed {
    quorum::RingHandle ring;  // the newest that a slice here knows
    quorum::Reports reports;
};

}  // namespace kvstore::replication::slices
