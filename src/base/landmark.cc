#include "base/landmark.h"

#include <array>
#include <atomic>

#include "base/assert.h"

namespace kvstore {
namespace {

constexpr std::array<std::string_view, kLandmarks> kLandmarkNames = {
    "log-stalled",
    "entry-refused",
    "leadership-given-up",
    "replay-in-pieces",
    "log-not-continued",
    "state-sent",
    "state-over-proposals",
    "proposal-overtaken",
    "membership-change-lost",
    "replica-fenced",
    "log-lost",
    "dead-node-replaced",
    "history-compacted",
    "writes-wait-for-cut",
    "rows-evicted",
    "rows-read-back",
    "request-repeated",
    "write-waits-for-lock",
    "read-asks-decision",
    "transaction-recovered",
    "shard-held",
    "part-sent-early",
    "shard-split",
    "shards-merged",
    "parent-removed",
    "shard-replaced",
};
static_assert(!kLandmarkNames.back().empty(), "every landmark has a name");

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): one set for each process
std::array<std::atomic<std::uint64_t>, kLandmarks> landmark_counts{};

}  // namespace

std::string_view landmark_name(Landmark landmark) noexcept {
    KVSTORE_ASSERT(landmark < Landmark::kCount);
    return kLandmarkNames[static_cast<std::size_t>(landmark)];
}

void reach(Landmark landmark) noexcept {
    landmark_counts[static_cast<std::size_t>(landmark)].fetch_add(1, std::memory_order_relaxed);
}

std::uint64_t times_reached(Landmark landmark) noexcept {
    return landmark_counts[static_cast<std::size_t>(landmark)].load(std::memory_order_relaxed);
}

}  // namespace kvstore
