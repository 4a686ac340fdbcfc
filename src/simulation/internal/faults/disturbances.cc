#include "simulation/internal/faults/disturbances.h"

#include <utility>

namespace kvstore::simulation::internal {

bool Disturbances::is_sound(const Member& member) const {
    const bool has_sound_disk =
        !member.disk_misbehaves &&
        (!member.mended || world_.now() >= *member.mended + Fleet::kLastCalls);
    const bool is_stalled = world_.now() < member.stalled_until;
    return member.is_up() && !member.is_paused() && !is_stalled && has_sound_disk;
}

bool Disturbances::are_connected(const Member& one, const Member& other) {
    const sim::LinkOptions sound;
    return !world_.is_blocked(*one.host, *other.host) &&
           !world_.is_blocked(*other.host, *one.host) &&
           world_.link(*one.host, *other.host) == sound &&
           world_.link(*other.host, *one.host) == sound;
}

bool Disturbances::has_begun_again(const Member& member) {
    const std::uint64_t life = member.host->life();
    const auto known = lives_.find(member.name);
    const bool has_begun = known != lives_.end() && known->second != life;
    if (has_begun || member.has_been_up) {
        lives_.insert_or_assign(member.name, life);
    }
    return has_begun;
}

std::string Disturbances::find() {
    std::string found;
    if (fleet_.size() < std::exchange(node_count_, fleet_.size())) {
        found = "a node is gone for good";
    }
    for (const std::unique_ptr<Member>& member : fleet_.members()) {
        if (has_begun_again(*member)) {
            found = member->name + " was restarted";
        }
        if (member->has_been_up && !is_sound(*member)) {
            found = member->name + " is down, paused, or has a bad disk";
        }
        for (const std::unique_ptr<Member>& other : fleet_.members()) {
            if (other.get() != member.get() && (!are_connected(*member, *other) ||
                                                world_.has_backlog(*member->host, *other->host))) {
                found = "between " + member->name + " and " + other->name;
            }
        }
    }
    return found;
}

void Disturbances::look(const std::string& other) {
    std::string found = find();
    if (found.empty()) {
        found = other;
    }
    const MonotonicTime now = world_.now();
    if (found.empty()) {
        calm_since_ = std::exchange(is_disturbed_, false) ? now : calm_since_;
        return;
    }
    if (!std::exchange(is_disturbed_, true)) {
        all_.push_back(
            {.from = now - Fleet::kLookInterval, .until = now, .what = std::move(found)});
    }
    all_.back().until = now;
}

MonotonicTime Disturbances::calm_since() const {
    return is_disturbed_ ? MonotonicTime::max() : calm_since_;
}

}  // namespace kvstore::simulation::internal
