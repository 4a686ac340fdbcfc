// Reads and writes single keys through their replicas.
//
// A write has two rounds: it looks at what stands there, then writes with a stamp above that. A read
// looks, and writes the newest row back if too few replicas have it.
//
// The writes to one key at one level keep their order. Those that wait together share both rounds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

#include "async/sync.h"
#include "base/hash.h"
#include "quorum/stamp.h"
#include "replication/quorum/calls.h"
#include "replication/quorum/rounds.h"

namespace kvstore::replication::slices {

// Lifetime  Owned by its Slice; its work runs in the slice's gate.
class Coordinator {
public:
    explicit Coordinator(Slice& slice);

    void submit(KeyCall& call);
    // Later stamps lie above `time`, unless that is far ahead.
    void note_stamp(Version time);
    // Goes on above the stamps of before the start.
    void begin_above(Version ceiling);

private:
    using Calls = std::vector<KeyCall*>;
    using Batch = std::span<KeyCall* const>;
    struct SeededHash {
        std::uint64_t seed;
        std::size_t operator()(ByteView place) const { return hash64(place, seed); }
    };

    async::Task<void> read(KeyCall* call);
    async::Task<Status> look_for_stand_in(Round* round, Status why);
    async::Task<void> compare(Bytes place);
    async::Task<void> serve_line(Bytes name, KeyCall* first);
    async::Task<Status> write(ByteView place, Batch batch);
    async::Task<Status> write_once(Round* round, Batch batch);
    void apply_changes(Round& round, Batch batch);
    quorum::Stamp stamp_above(Version above, std::uint64_t now_ms);
    [[nodiscard]] bool can_add(Token token) const;
    void finish(KeyCall& call, const Status& status);

    Slice& slice_;
    quorum::StampClock clock_;
    Version ceiling_;
    // By place and level: the writes that wait behind those under way.
    std::unordered_map<ByteView, Calls*, SeededHash> lines_;
    async::Semaphore turns_;
    // Changes the life of counters once an addition may or may not be in the log.
    std::uint64_t life_salt_ = 0;
    MonotonicTime next_comparison_;
};

}  // namespace kvstore::replication::slices
