// Producers and blocked consumers on lists, sorted sets and streams, and the check of their replies.
//
// No element is delivered twice, or after its push has failed. An acknowledged element is delivered or
// still queued, unless a pop of its key has an unknown outcome. One that BLMOVE takes is never lost.
// A stream has one consumer group, and an entry counts as queued until it is pending.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "simulation/internal/programs/redis_client.h"

namespace kvstore::simulation::internal::programs {

class QueueClients {
public:
    explicit QueueClients(transactions::Caller& caller) : caller_(caller) {}

    // One push or one blocking pop.
    async::Task<void> act_once(RedisClient* client);
    // Returns: whether every queue could be read.
    async::Task<bool> read_final_state(RedisClient* client);
    // Returns: the first violation, or an empty string. Requires: the final state was read.
    [[nodiscard]] std::string judge() const;

private:
    enum class Kind : std::uint8_t { kList, kSortedSet, kStream, kMoveSource, kMoveTarget };
    struct Queue {
        Kind kind = Kind::kList;
        std::size_t unknown_pops = 0;
        std::multiset<Bytes> at_end;
    };
    struct Element {
        Bytes key;
        history::Outcome push = history::Outcome::kUnknown;
        std::size_t deliveries = 0;
    };

    [[nodiscard]] Bytes choose_queue(Kind kind);
    async::Task<void> push(RedisClient* client, Kind kind);
    async::Task<void> pop(RedisClient* client, Kind kind);
    async::Task<void> read_in_group(RedisClient* client);
    void note_delivery(const Bytes& key, const Bytes& name);
    [[nodiscard]] std::string judge_element(const Bytes& name,
                                            const std::multiset<Bytes>& moved,
                                            std::map<Bytes, std::size_t>& missing) const;

    transactions::Caller& caller_;
    std::map<Bytes, Queue> queues_;
    std::map<Bytes, Element> elements_;
};

}  // namespace kvstore::simulation::internal::programs
