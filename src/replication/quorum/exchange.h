// Compares a slice with the other replicas of its partitions, and takes in the rows that differ.
//
// One comparison serves repair, the filling of a replica, the copy of a move and the confirmation of
// a mark. Each node only takes; the others do the same in turn. It asks for the sums of the partitions,
// then for the leaves of a partition that differs, then for the rows in those leaves that it lacks.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "async/task.h"
#include "replication/quorum/codec.h"

namespace kvstore::replication::slices {

class Slice;

// Lifetime  Owned by its Slice, whose upkeep alone runs it.
class Exchange {
public:
    explicit Exchange(Slice& slice) : slice_(slice) {}

    // Compares, if time has passed or anything waits for it. Requires: the store serves.
    async::Task<void> run();
    void ask_for_repair() { ++asked_count_; }
    // Holds for the comparisons of the next seconds, so a later loss needs a new decision.
    void accept_loss();
    [[nodiscard]] bool accepts_loss() const;
    [[nodiscard]] bool has_open_repair() const { return done_count_ < asked_count_; }
    // The last Ring::comparing whose rows are in the engine's files.
    [[nodiscard]] Epoch confirmed() const { return confirmed_; }
    void forget_confirmation() { confirmed_ = Epoch(); }

    struct Offer {
        quorum::Source source;
        std::uint64_t sum = 0;
    };
    // By the first token of each partition that this node holds: the readers that know its epoch.
    using Offers = std::map<Token, std::vector<Offer>>;
    async::Task<Offers> ask_for_sums(RingHandle ring);

    // For kSums, kLeaves and kRows.
    async::Task<Result<Parcel>> answer(const Parcel* question);

private:
    async::Task<Status> build_tree();
    [[nodiscard]] bool wants_copy(const quorum::Ring& ring, Token token) const;
    [[nodiscard]] bool is_awaited() const;
    async::Task<void> ask_node(RingHandle ring, NodeId node, Offers* offers);
    async::Task<bool> compare(RingHandle ring, TokenRange range, std::vector<Offer> offers);
    async::Task<Status> pull(Epoch epoch, TokenRange range, quorum::Source* source);
    async::Task<Status> pull_page(Parcel* question, quorum::Source* source);
    async::Task<void> confirm(Epoch comparing);

    Slice& slice_;
    MonotonicTime ended_at_ = MonotonicTime::min();
    MonotonicTime began_at_;
    MonotonicTime accepts_until_ = MonotonicTime::min();
    Epoch compared_;
    Epoch confirmed_;
    std::uint64_t return_count_ = 0;
    std::uint64_t asked_count_ = 0;
    std::uint64_t done_count_ = 0;
};

}  // namespace kvstore::replication::slices
