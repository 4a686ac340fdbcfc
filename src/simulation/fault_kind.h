// What can go wrong in a simulated cluster, one name each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvstore::simulation {

// New ones go to the end: a seed draws by number.
enum class FaultKind : std::uint8_t {
    kPowerLoss,        // all that is not durable may be lost
    kKill,             // as kill -9
    kKillAll,          // every node at once
    kPause,            // as SIGSTOP, from moments to half a minute
    kCrashAtChange,    // in the middle of a call that changes the disk
    kCrashInRecovery,  // again and again while the node starts
    kIsolate,          // one node from all others
    kHalves,           // two groups that do not reach each other
    kOneWay,           // one node is heard and does not hear, or the other way round
    kBridge,           // two nodes cut from each other, both reach the rest
    kFlap,             // one node cut off and joined again, many times
    kSlowLink,
    kLossyLink,
    kCorruptLink,  // a flipped bit that the transport's own checks let pass
    kResetLink,    // connections break
    kSlowDisk,
    kFullDisk,
    kFailingWrite,
    kFailingSync,
    kFailingRead,
    kClockJump,
    kRollingRestart,  // one node after another, gracefully
    kWipe,            // a node loses its disk and comes back under its old name
    kFlip,            // a bit of a stopped node's files
    kDrain,           // a node is to lead nothing, for a while
    kDecommission,    // a node is to give everything away; taken back, or done and begun anew
    kMoveLeader,
    kMoveShard,  // a replica, also of the system shard
    // ---- several things to one node, one after another ----
    kCutWriteKill,     // cut off with writes under way, killed, joined again, started
    kFullCutHealKill,  // its disk is full, it is cut off, joined again, killed, has room again
    kFullLeaderKill,   // its disk is full, leaders move, and one of them is killed
    kWipeMove,         // loses its disk while replicas move
    kJoinRegret,       // joins, and is gone for good with its disk
    // ---- files and limits ----
    kHiddenFolder,  // a start without the folder of the shards, which then is back
    kMissingFile,   // one of a stopped node's files, each kind as likely
    kFlipKind,      // a bit of one of them
    kOldCopy,       // a node's disk is set back to what it was a while ago
    kTwin,          // a copy of a node's disk is started beside the original
    kReadOnlyDisk,
    kOutOfFiles,  // as EMFILE
    kFullDisks,   // those of all nodes at once
    kCorruptRead,
    // ---- the rest ----
    kClockFarAhead,   // an hour to a month, for a while
    kNewAddress,      // a node comes back at another port
    kNewAddresses,    // two at once
    kDeadForGood,     // a node and its disk; others take over
    kChangeKeyspace,  // how long history is kept, how many replicas there are
    kDropKeyspace,    // one that was made, written and read before
    kRemakeKeyspace,  // and made anew under its name
    kMoveCut,         // a leader is cut off while replicas move
    kCutLeadAgain,    // a leader is cut off with writes under way, and soon leads again
    // ---- disks that report a write as done ----
    kLostWrite,         // it never reaches the device
    kMisdirectedWrite,  // it reaches another place of its file
    // ---- nodes with several cores ----
    kCoreStall,  // one core takes no turn, while the others go on
    kCount,
};
inline constexpr std::size_t kFaultKinds = static_cast<std::size_t>(FaultKind::kCount);

// Whether seeds draw it, and "all" means it. Others come only where they are named: the product
// does not promise to survive them, or not yet. A seed also draws kCoreStall where nodes have
// several cores.
[[nodiscard]] bool is_usual_fault(FaultKind kind) noexcept;

// "power-loss", "crash-at-change", ...
[[nodiscard]] std::string_view fault_name(FaultKind kind) noexcept;
[[nodiscard]] std::optional<FaultKind> find_fault(std::string_view name) noexcept;

}  // namespace kvstore::simulation
