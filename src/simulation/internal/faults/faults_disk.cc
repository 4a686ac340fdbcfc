// What goes wrong with disks, files and clocks.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/log.h"
#include "simulation/internal/faults/faults.h"

namespace kvstore::simulation::internal {
namespace {

// A graceful stop has ended by then, or never will.
constexpr Duration kStopSpan = std::chrono::seconds(6);

constexpr std::string_view kShards = "shards";
constexpr std::string_view kHidden = "hidden";

// What a file is for, whatever its numbers: "shards/#/engine/snapshot-#".
std::string purpose_of(const std::string& path) {
    std::string purpose;
    for (const char c : path) {
        const bool is_digit = c >= '0' && c <= '9';
        if (!is_digit) {
            purpose += c;
        } else if (purpose.empty() || purpose.back() != '#') {
            purpose += '#';
        }
    }
    return purpose;
}

// A replica that an I/O error took offline is rebuilt by its leader, or returns at the next start.
bool has_replica_that_nobody_rebuilds(Fleet& fleet, const Member& member) {
    const auto is_stranded = [&fleet](const replication::DamagedReplica& replica) {
        const auto leads = [&replica](const std::unique_ptr<Member>& other) {
            return other->is_up() && other->node->kv().host().standing(replica.shard).is_leader;
        };
        return replica.why.code() == Code::kIoError && std::ranges::none_of(fleet.members(), leads);
    };
    return member.is_up() && std::ranges::any_of(member.node->kv().host().damaged(), is_stranded);
}

}  // namespace

// ---- disks ----

void Faults::mend_disk(Member& member) {
    member.host->disk_faults() = {};
    if (std::exchange(member.disk_misbehaves, false)) {
        member.mended = world_.now();
    }
    if (member.has_failed_replica() || has_replica_that_nobody_rebuilds(fleet_, member)) {
        // A log that has failed takes writes again after a restart only.
        fleet_.crash(member,
                     random_.chance(1, 2) ? sim::CrashKind::kKill : sim::CrashKind::kPowerLoss);
    }
    fleet_.start(member);
}

void Faults::set_disk_fault(FaultKind kind, sim::Host& host) {
    sim::DiskFaults& faults = host.disk_faults();
    switch (kind) {
        case FaultKind::kSlowDisk:
            faults.slowness = static_cast<std::uint32_t>(random_.between(2, 100));
            faults.stall_chance = 20'000;
            faults.stall = some(50, 1'000);
            break;
        case FaultKind::kFullDisk: faults.capacity = random_.below(8U << 20U); break;
        case FaultKind::kFailingWrite:
            faults.on(sim::DiskCall::kWrite).nth = random_.between(1, 100);
            break;
        case FaultKind::kFailingSync:
            faults.on(sim::DiskCall::kSync).nth = random_.between(1, 30);
            break;
        case FaultKind::kCorruptRead: faults.corrupt_read = 20'000; break;
        case FaultKind::kReadOnlyDisk: faults.is_read_only = true; break;
        case FaultKind::kOutOfFiles: faults.is_out_of_files = true; break;
        default: faults.on(sim::DiskCall::kRead).nth = random_.between(1, 20); break;
    }
}

void Faults::spoil_disk(FaultKind kind, Duration span) {
    Member* const member = choose(&Member::has_sound_disk);
    if (member == nullptr || member->armed) {
        return;
    }
    member->disk_misbehaves = true;
    const bool strikes_at_once = kind == FaultKind::kSlowDisk || kind == FaultKind::kFullDisk ||
                                 kind == FaultKind::kCorruptRead;
    if (strikes_at_once) {
        strike(kind, member->name);
    } else {
        arm(kind, *member);
    }
    if (kind == FaultKind::kFullDisk && random_.chance(1, 2)) {
        fill_disk(*member);
    } else {
        set_disk_fault(kind, *member->host);
    }
    end_after(span, [this, member, kind] {
        look_at_armed();
        member->armed.reset();
        if (kind == FaultKind::kFullDisk && member->has_failed_log()) {
            fleet_.fail(member->name + " would need a restart after its disk was full");
        }
        mend_disk(*member);
    });
}

// Makes a disk lose or misplace some of the writes that it reports as done. A power loss follows,
// because the damage shows only when a start reads the files from the device.
void Faults::spoil_writes(FaultKind kind) {
    Member* const member = choose(&Member::has_sound_disk);
    if (disks_left_ == 0 || !may_lose_data(member)) {
        return;
    }
    --disks_left_;
    member->is_damaged = true;
    member->disk_misbehaves = true;
    strike(kind, member->name);
    sim::DiskFaults& faults = member->host->disk_faults();
    (kind == FaultKind::kLostWrite ? faults.lost_write : faults.misdirected_write) =
        random_.chance(1, 2) ? 100'000 : 1'000'000;
    end_after(some(500, 3'000), [this, member] {
        mend_disk(*member);
        // At once, the damage is at the end of the log. Later, sound records follow it.
        later(random_.chance(1, 2) ? Duration() : some(100, 2'000), [this, member] {
            fleet_.crash(*member, sim::CrashKind::kPowerLoss);
            hold_down(*member, some(10, 1'000));
        });
    });
}

// There is room for some records more, and then a record does not fit.
void Faults::fill_disk(Member& member) {
    member.disk_misbehaves = true;
    member.host->disk_faults().capacity = member.host->disk_bytes() + random_.below(256U << 10U);
}

void Faults::fill_all_disks(Duration span) {
    strike(FaultKind::kFullDisks, "all");
    for (const std::unique_ptr<Member>& member : fleet_.members()) {
        fill_disk(*member);
    }
    end_after(span, [this] {
        for (const std::unique_ptr<Member>& member : fleet_.members()) {
            mend_disk(*member);
        }
    });
}

// ---- clocks ----

void Faults::jump_clock() {
    Member& member = fleet_.at(random_.below(fleet_.size()));
    if (member.clock_ahead != Duration()) {
        return;
    }
    strike(FaultKind::kClockJump, member.name);
    if (plan_.has_expiry) {
        const auto skew = static_cast<std::uint64_t>(plan_.skew_max.count());
        member.host->set_wall_clock_skew(
            Duration(static_cast<Duration::rep>(random_.below(2 * skew + 1))) - plan_.skew_max);
        return;
    }
    const auto jump = static_cast<std::int64_t>(random_.below(240'000)) - 120'000;
    member.host->jump_wall_clock(std::chrono::milliseconds(jump));
}

// And back: a battery that is empty, a server of time that lies. One at a time: where most clocks
// are wrong, nobody can tell the time.
void Faults::send_clock_ahead(Duration span) {
    const auto is_ahead = [](const std::unique_ptr<Member>& member) {
        return member->clock_ahead != Duration();
    };
    if (std::ranges::any_of(fleet_.members(), is_ahead)) {
        return;
    }
    Member& member = choose_place();
    member.corrects_clock_at_start =
        plan_.has_expiry &&
        (fleet_.size() < 3 || std::ranges::any_of(fleet_.members(), &Member::is_joiner));
    if (member.corrects_clock_at_start && member.state == Member::State::kStarting) {
        return;
    }
    strike(FaultKind::kClockFarAhead, member.name);
    const Duration ahead =
        random_.chance(1, 2) ? std::chrono::hours(1) : std::chrono::hours(24 * 30);
    member.clock_ahead = ahead;
    member.host->jump_wall_clock(ahead);
    // Also after the healing: a clock that stays wrong is another fault.
    world_.after(std::min(span, some(100, 5'000)), [&member] { member.correct_clock(); });
}

// ---- files ----

void Faults::work_on_stopped(Member& member, Duration span, Callback<void()> work) {
    fleet_.stop(member);
    later(kStopSpan, [this, &member, act = std::move(work)]() mutable {
        if (member.state == Member::State::kDown && !has_lost_a_voter_meanwhile(member)) {
            act();
        }
    });
    hold_down(member, std::max(span, kStopSpan + std::chrono::seconds(2)));
}

// Loses what a node has promised, wholly or by a bit, after a graceful stop: the last record of a
// log that was not ended looks like one half written when a bit of it flips.
void Faults::replace_disk(FaultKind kind, Duration span) {
    Member* const member = choose(&Member::has_sound_disk);
    if (disks_left_ == 0 || !may_lose_data(member)) {
        return;
    }
    --disks_left_;
    member->is_damaged = true;
    strike(kind, member->name);
    work_on_stopped(*member, span, [this, member, kind] { damage_files(kind, *member); });
    for (std::uint64_t moves = kind == FaultKind::kWipeMove ? 4 : 0; moves > 0; --moves) {
        later(some(0, 12'000), [this] { static_cast<void>(operators_.move_shard()); });
    }
}

void Faults::damage_files(FaultKind kind, Member& member) {
    if (kind == FaultKind::kWipe || kind == FaultKind::kWipeMove) {
        fleet_.wipe(member);
        if (has_moved_) {
            fleet_.tell_addresses(member);
        }
        return;
    }
    if (kind == FaultKind::kFlip) {
        const auto place = member.host->flip_random_bit();
        if (place.ok()) {
            log_info("simulation: flipped a bit", {{"place", *place}});
        }
        return;
    }
    std::map<std::string, std::vector<std::string>> files;
    for (const std::string& path : member.host->files()) {
        files[purpose_of(path)].push_back(path);
    }
    if (files.empty()) {
        return;
    }
    const auto chosen =
        std::next(files.begin(), static_cast<std::ptrdiff_t>(random_.below(files.size())));
    const std::string& path = chosen->second[random_.below(chosen->second.size())];
    if (kind == FaultKind::kMissingFile) {
        log_info("simulation: a file is gone", {{"path", path}});
        static_cast<void>(member.host->remove_path(path));
        return;
    }
    const auto place = member.host->flip_random_bit(path);
    log_info("simulation: flipped a bit", {{"place", place.ok() ? *place : path}});
}

// A volume that is mounted late. What the node makes in its place stays where it makes anything, so
// this may lose as much as an empty disk.
void Faults::hide_folder(Duration span) {
    Member* const member = choose(&Member::has_sound_disk);
    if (member == nullptr || member->is_folder_hidden || disks_left_ == 0 ||
        !may_lose_data(member)) {
        return;
    }
    --disks_left_;
    member->is_damaged = true;
    strike(FaultKind::kHiddenFolder, member->name);
    work_on_stopped(*member, span, [this, member, span] {
        member->is_folder_hidden = member->host->move_path(kShards, kHidden).ok();
        later(std::max(span, Duration(std::chrono::seconds(5))),
              [this, member] { bring_back_folder(*member); });
    });
}

void Faults::bring_back_folder(Member& member) {
    if (!std::exchange(member.is_folder_hidden, false)) {
        return;
    }
    fleet_.crash(member, sim::CrashKind::kKill);
    const std::vector<std::string> files = member.host->files();
    const bool is_recreated = std::ranges::any_of(files, [](const std::string& path) {
        return path.starts_with(std::string(kShards) + "/");
    });
    if (is_recreated) {
        static_cast<void>(member.host->remove_path(kHidden));
    } else {
        static_cast<void>(member.host->remove_path(kShards));
        static_cast<void>(member.host->move_path(kHidden, kShards));
    }
    fleet_.start(member);
}

// The disk is as it was some seconds ago: somebody restored a copy.
void Faults::set_back(Duration span) {
    Member* const member = choose(&Member::has_sound_disk);
    if (disks_left_ == 0 || !may_lose_data(member)) {
        return;
    }
    --disks_left_;
    work_on_stopped(*member, span, [this, member, span] {
        later(span + std::chrono::seconds(5), [this, member, image = member->host->disk_image()] {
            if (!member->is_serving()) {
                return;
            }
            strike(FaultKind::kOldCopy, member->name);
            member->is_damaged = true;
            work_on_stopped(
                *member, Duration(), [member, image] { member->host->restore_disk(image); });
        });
    });
}

void Faults::start_twin(Duration span) {
    Member* const member = choose(&Member::has_sound_disk);
    if (member == nullptr || !fleet_.all_up()) {
        return;
    }
    strike(FaultKind::kTwin, member->name);
    work_on_stopped(*member, span, [this, member, span] {
        const auto start = [this, member, span, image = member->host->disk_image()] {
            // Were it down, the copy would be the node, and promise what the original never hears.
            if (member->is_up()) {
                fleet_.start_twin(*member, image, span);
            }
        };
        world_.after(std::max(span, kStopSpan) + std::chrono::seconds(5), start);
    });
}

}  // namespace kvstore::simulation::internal
