// Writers whose every state is known, and the judgement whether a copy shows one moment of them.
//
// A writer has keys of its own in each shard. It repeats a step until that is done, and only then
// begins the next. A step leaves its number in each shard that it touches, and depends on the number
// that was there, so it is done once.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "simulation/internal/transactions/calls.h"

namespace kvstore::simulation::internal::backups {

// Lifetime  Within its caller.
class Writers {
public:
    explicit Writers(transactions::Caller& caller) : caller_(caller) {}

    // They end when the caller stops.
    // A command can delete a range only where the bounds of shards are known.
    void start(std::size_t count, bool deletes_ranges);

    // What is wrong if `copy` is to be the keyspace at one moment between the two; empty: nothing.
    [[nodiscard]] std::string judge(const transactions::Values& copy,
                                    MonotonicTime earliest,
                                    MonotonicTime latest) const;

private:
    struct Step {
        transactions::Values after{};
        MonotonicTime called{};
        MonotonicTime returned = MonotonicTime::max();
    };

    async::Task<void> write(std::size_t writer);
    void touch(std::size_t writer, std::uint64_t shard, transactions::OwnedCommand& owned);

    transactions::Caller& caller_;
    std::deque<std::vector<Step>> steps_;  // of each writer; step 0 is the empty beginning
    bool deletes_ranges_ = true;
};

}  // namespace kvstore::simulation::internal::backups
