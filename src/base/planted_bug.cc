#include "base/planted_bug.h"

#include <atomic>
#include <cstdint>

#ifdef KVSTORE_PLANTED_BUGS

namespace kvstore {
namespace {

std::atomic<std::uint64_t>& planted_id() noexcept {
    static std::atomic<std::uint64_t> id{0};
    return id;
}

}  // namespace

void plant_bug(const PlantedBug& bug) noexcept {
    planted_id().store(bug.id(), std::memory_order_relaxed);
}

bool planted_bug(const PlantedBug& bug) noexcept {
    return planted_id().load(std::memory_order_relaxed) == bug.id();
}

}  // namespace kvstore

#endif
