// The state machine of a slice: what each entry of its log does to its engine.
//
//     kCurrent  place -> row
//     kExpiry   due time, place -> nothing: the rows that a mark takes away
//     kLog      absent node, place -> nothing: a hint. Node 0, place -> row: a stand-in's row
//     kMeta     "slice" -> Facts; "parts" -> a Held for each partition; "ring" -> the ring;
//               "counts" -> Counts, if there ever were any
//
// Times and nodes in keys have eight bytes, big-endian.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "quorum/hash_tree.h"
#include "replication/quorum/codec.h"
#include "replication/quorum/metrics.h"
#include "storage/engine.h"

namespace kvstore::replication::slices {

[[nodiscard]] inline Bytes note_key(std::uint64_t number, ByteView place = {}) {
    return quorum::place_of(number, place);
}

[[nodiscard]] inline Status unreadable(std::string_view what) {
    return {Code::kCorruption, std::string(what) + " of a quorum keyspace cannot be read"};
}

// Lifetime    Ends before its engine.
// Invariants  kCurrent has no row of a partition whose holding is kNone
class State {
public:
    struct Parts {
        storage::Engine& engine;
        Instruments& instruments;
        ShardId id;
        NodeId self;
        std::uint64_t hints_max = 0;
    };
    // Stored as they stand in memory, followed by pairs of node and number of hints.
    struct Facts {
        std::uint64_t layout = 1;
        Term term{};  // random; entries of another one are of an earlier slice in this place
        Version highest{};
        Version ceiling{};
        Version swept{};
        Epoch confirmed{};
        std::uint64_t confirmed_ms = 0;
        std::uint64_t rows = 0;
        std::uint64_t mortal_rows = 0;
        std::uint64_t stand_in_rows = 0;
    };
    // Of rows, for people. Stored as they stand in memory.
    struct Counts {
        std::uint64_t deleted = 0;
        std::uint64_t expiring = 0;

        friend bool operator==(const Counts&, const Counts&) = default;
    };

    struct Held {
        Holding holding = Holding::kNone;
        Epoch copied{};          // the partition's epoch when it last became full
        std::uint64_t life = 0;  // for counters
    };

    explicit State(Parts parts) : parts_(parts) {}

    // Returns: false: the engine is empty. Errors: kCorruption.
    Result<bool> load();
    // Begins in an empty engine. `holding` is for the partitions that list this node as a replica.
    void begin(RingHandle ring, Holding holding, std::uint64_t random);
    // Lowers all holdings above `most`, since the log may have lost entries.
    void doubt(Holding most);

    // Blocks on rows that are not in memory. Errors: kCorruption, kIoError.
    Result<Verdict> apply(const Entry& entry);
    // To be called before the engine commits.
    void save();

    [[nodiscard]] const RingHandle& ring() const { return ring_; }
    [[nodiscard]] const Facts& facts() const { return facts_; }
    [[nodiscard]] const Counts& counts() const { return counts_; }
    [[nodiscard]] const std::map<NodeId, std::uint64_t>& hints() const { return hints_; }
    [[nodiscard]] const Held& held(Token token) const { return held_[index_of(token)]; }
    [[nodiscard]] std::uint64_t repaired_rows() const { return repaired_rows_; }
    // After load() it has only the changes since then.
    [[nodiscard]] quorum::HashTree& tree() { return tree_; }
    bool is_tree_built = false;

    // Compares the rows with the facts, on any thread. Returns: how many. Errors: kCorruption.
    static Result<std::uint64_t> verify(storage::View& view);

private:
    struct Stored {
        ByteView bytes{};  // empty: there is none
        Row row{};
    };

    [[nodiscard]] std::size_t index_of(Token token) const;
    void take_first_ring(RingHandle ring);
    Status follow_ring(ByteView encoded);
    Result<Verdict> set_holding(const Entry& entry);
    Result<Stored> find(storage::Table table, ByteView key);
    Result<Verdict> take_row(const Entry& entry);
    Result<bool> merge(const Entry& entry, Row copy);
    void replace(ByteView place, const Stored& before, const Row& row);
    Status keep_for_others(ByteView place, const Row& row);
    Status trim(ByteView place);
    Status note_hints(const Entry& entry);
    Status forget(const Entry& entry);
    void uncount_hints(NodeId node, std::uint64_t count);

    Parts parts_;
    RingHandle ring_;
    TokenRange range_;
    Facts facts_;
    Counts counts_;
    Counts saved_counts_;
    std::map<NodeId, std::uint64_t> hints_;
    std::vector<Held> held_;
    bool has_held_changed_ = false;
    quorum::HashTree tree_;
    std::uint64_t repaired_rows_ = 0;
    Bytes scratch_;
};

}  // namespace kvstore::replication::slices
