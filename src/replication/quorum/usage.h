// How much of a quorum keyspace one node holds.
#pragma once

#include <cstdint>

#include "base/status.h"

namespace kvstore::replication::slices {

struct Usage {
    std::uint64_t keys = 0;  // an expired one counts until the mark
    std::uint64_t expiring_keys = 0;
    std::uint64_t partitions = 0;  // whose rows it has not lost
    std::uint64_t memory_bytes = 0;
    std::uint64_t disk_bytes = 0;
    Status health{};

    void add(const Usage& other) {
        keys += other.keys;
        expiring_keys += other.expiring_keys;
        partitions += other.partitions;
        memory_bytes += other.memory_bytes;
        disk_bytes += other.disk_bytes;
        health = health.ok() ? other.health : health;
    }
};

}  // namespace kvstore::replication::slices
