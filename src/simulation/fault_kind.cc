#include "simulation/fault_kind.h"

#include <algorithm>
#include <array>

namespace kvstore::simulation {
namespace {

struct Fault {
    std::string_view name;
    bool is_usual = true;
};

constexpr bool kOnlyByName = false;

constexpr std::array<Fault, kFaultKinds> kFaults{{
    {"power-loss"},
    {"kill"},
    {"kill-all"},
    {"pause"},
    {"crash-at-change"},
    {"crash-in-recovery"},
    {"isolate"},
    {"halves"},
    {"one-way"},
    {"bridge"},
    {"flap"},
    {"slow-link"},
    {"lossy-link"},
    {"corrupt-link"},
    {"reset-link"},
    {"slow-disk"},
    {"full-disk"},
    {"failing-write"},
    {"failing-sync"},
    {"failing-read"},
    {"clock-jump"},
    {"rolling-restart"},
    {"wipe"},
    {"flip"},
    {"drain"},
    {"decommission"},
    {"move-leader"},
    {"move-shard"},
    {"cut-write-kill"},
    {"full-cut-heal-kill"},
    {"full-leader-kill"},
    {"wipe-move"},
    {"join-regret", kOnlyByName},
    {"hidden-folder"},
    {"missing-file"},
    {"flip-kind"},
    {"old-copy", kOnlyByName},
    {"twin", kOnlyByName},
    {"read-only-disk"},
    {"out-of-files"},
    {"full-disks"},
    {"corrupt-read"},
    {"clock-far-ahead"},
    {"new-address"},
    {"new-addresses"},
    {"dead-for-good"},
    {"change-keyspace"},
    {"drop-keyspace"},
    {"remake-keyspace"},
    {"move-cut"},
    {"cut-lead-again"},
    {"lost-write", kOnlyByName},
    {"misdirected-write", kOnlyByName},
    {"core-stall", kOnlyByName},
}};
static_assert(!kFaults.back().name.empty(), "every kind has a name");

}  // namespace

std::string_view fault_name(FaultKind kind) noexcept {
    return kFaults[static_cast<std::size_t>(kind)].name;
}

bool is_usual_fault(FaultKind kind) noexcept {
    return kFaults[static_cast<std::size_t>(kind)].is_usual;
}

std::optional<FaultKind> find_fault(std::string_view name) noexcept {
    const auto* const at = std::ranges::find(kFaults, name, &Fault::name);
    if (at == kFaults.end()) {
        return std::nullopt;
    }
    return static_cast<FaultKind>(at - kFaults.begin());
}

}  // namespace kvstore::simulation
