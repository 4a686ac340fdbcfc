#include "quorum/settings.h"

#include <bit>
#include <string_view>

namespace kvstore::quorum {
namespace {

constexpr std::uint32_t kVirtualNodesMax = 512;
constexpr std::uint32_t kSlicesMax = 64;
constexpr std::uint64_t kGraceMsMin = 1000;
constexpr std::uint64_t kGraceMsMax = 365ULL * 24 * 3'600'000;

Status check_count(std::string_view name, std::uint32_t count, std::uint32_t most) {
    if (count >= 1 && count <= most) {
        return {};
    }
    return {Code::kInvalidArgument,
            std::string(name) + " must be 1 to " + std::to_string(most) + ", not " +
                std::to_string(count)};
}

}  // namespace

Settings Settings::over(const Settings& others) const {
    const auto either = [](auto own, auto other) {
        return own != 0 ? own : other;
    };
    return {.r = either(r, others.r),
            .w = either(w, others.w),
            .virtual_nodes = either(virtual_nodes, others.virtual_nodes),
            .slices = either(slices, others.slices),
            .grace_ms = either(grace_ms, others.grace_ms)};
}

Status Settings::check(std::uint32_t factor) const {
    KVSTORE_TRY_OK(check_count("replication_factor", factor, kReplicasMax));
    KVSTORE_TRY_OK(check_count("with this replication factor, r", std::max(r, 1U), factor));
    KVSTORE_TRY_OK(check_count("with this replication factor, w", std::max(w, 1U), factor));
    KVSTORE_TRY_OK(check_count("virtual_nodes", virtual_nodes, kVirtualNodesMax));
    if (!std::has_single_bit(slices) || slices > kSlicesMax) {
        return {Code::kInvalidArgument,
                "slices must be 1, 2, 4, 8, 16, 32 or 64, not " + std::to_string(slices)};
    }
    if (grace_ms < kGraceMsMin || grace_ms > kGraceMsMax) {
        return {Code::kInvalidArgument, "grace must be between a second and a year"};
    }
    return {};
}

std::string Settings::warning(std::uint32_t factor) const {
    if (r_of(factor) + w_of(factor) > factor) {
        return {};
    }
    return "R + W is not above N (" + std::to_string(r_of(factor)) + " + " +
           std::to_string(w_of(factor)) + ", " + std::to_string(factor) +
           "): a read may miss an acknowledged write, as with consistency level one";
}

}  // namespace kvstore::quorum
