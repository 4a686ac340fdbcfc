#include "replication/node_clock.h"

#include <algorithm>
#include <cstdlib>

namespace kvstore::replication {
namespace {

// Two clocks that differ do not say which of them is wrong.
constexpr std::size_t kJudgingPeersMin = 2;
// In which clocks drift apart by a millisecond at most.
constexpr Duration kDriftOfAMillisecond = std::chrono::seconds(10);

std::int64_t to_ms(MonotonicTime time) {
    return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

std::uint64_t date(MonotonicTime at, std::int64_t offset) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(to_ms(at) + offset, 0));
}

}  // namespace

NodeClock::Offset NodeClock::own_offset(MonotonicTime at) const {
    return static_cast<Offset>(to_unix_ms(clock_->wall_now())) - to_ms(at);
}

NodeClock::Offset NodeClock::middle(Offset own) const {
    return has_bounds_ ? std::clamp(own, low_, high_) : own;
}

void NodeClock::SlowOffset::look(Offset now, MonotonicTime at) {
    if (!certain_ || now - *certain_ <= kDistanceMsMax) {
        certain_ = now;
        doubted_since_.reset();
        return;
    }
    // One that jumps on is another one.
    if (!doubted_since_ || is_far(now - doubted_)) {
        doubted_since_ = at;
        doubted_ = now;
    }
    if (at - *doubted_since_ >= kDoubt) {
        certain_ = now;
        doubted_since_.reset();
    }
}

NodeClock::Offset NodeClock::wall_offset(MonotonicTime at) const {
    const Offset own = own_offset(at);
    const Offset middle_of_all = middle(own);
    return is_skewed(own - middle_of_all) ? middle_of_all : own;
}

std::uint64_t NodeClock::wall_ms() const {
    const MonotonicTime at = counted();
    return date(at, wall_.believed(wall_offset(at)));
}

NodeClock::Offset NodeClock::earliest_offset(MonotonicTime at) const {
    const Offset now = wall_offset(at);
    if (has_bounds_ || peers_.empty()) {
        return now;
    }
    const Offset other = peers_.begin()->second.offset;
    return now > other && is_skewed(now - other) ? other : now;
}

std::uint64_t NodeClock::earliest_ms() const {
    if (!knows_date()) {
        // The main core may have heard a clock since the last copy.
        return is_copy_ && shared_ != nullptr ? shared_->earliest_ms(counted()) : 0;
    }
    const MonotonicTime at = counted();
    return date(at, earliest_.believed(earliest_offset(at)));
}

std::uint64_t NodeClock::latest_ms() const {
    const bool is_undecided = !has_bounds_ && !peers_.empty();
    return std::max(wall_ms(), is_undecided ? date(counted(), peers_.begin()->second.offset) : 0);
}

void NodeClock::look() {
    const MonotonicTime at = counted();
    wall_.look(wall_offset(at), at);
    if (knows_date()) {
        earliest_.look(earliest_offset(at), at);
    }
    publish_date();
}

void NodeClock::publish_date() {
    if (shared_ != nullptr) {
        shared_->set_date(wall_ms(), earliest_ms(), counted());
    }
}

void NodeClock::follow(const NodeClock& copy) {
    const env::Clock* const own = clock_;
    *this = copy;
    clock_ = own;
    is_copy_ = true;
}

std::int64_t NodeClock::distance_ms() const {
    const Offset own = own_offset(counted());
    return own - middle(own);
}

bool NodeClock::is_far(NodeId peer) const {
    const auto found = peers_.find(peer);
    return found != peers_.end() && has_bounds_ &&
           is_far(found->second.offset - middle(own_offset(counted())));
}

std::int64_t NodeClock::Peer::error_at(MonotonicTime at) const {
    return error + (at - measured) / kDriftOfAMillisecond;
}

void NodeClock::note_peer(NodeId peer, std::uint64_t wall_ms, MonotonicTime at, Duration error) {
    const Peer news{
        .offset = static_cast<Offset>(wall_ms) - to_ms(at),
        .error = std::chrono::ceil<std::chrono::milliseconds>(error).count(),
        .measured = at,
        .heard = at,
    };
    const auto [known, is_new] = peers_.try_emplace(peer, news);
    if (!is_new) {
        const std::int64_t error_before = known->second.error_at(at);
        const bool has_jumped =
            std::abs(news.offset - known->second.offset) > news.error + error_before + 1;
        if (has_jumped || news.error <= error_before) {
            known->second = news;
        }
        known->second.heard = at;
    }
    find_bounds();
}

void NodeClock::share_doubt(std::uint64_t date_ms, MonotonicTime at) {
    const Offset offset = static_cast<Offset>(date_ms) - to_ms(at);
    wall_.lower_to(offset);
    earliest_.lower_to(offset);
}

void NodeClock::keep_peers(const std::vector<NodeId>& peers) {
    has_others_ = !peers.empty();
    const MonotonicTime now = counted();
    const std::size_t before = peers_.size();
    std::erase_if(peers_, [&](const auto& entry) {
        return std::ranges::find(peers, entry.first) == peers.end() ||
               now - entry.second.heard > kMemory;
    });
    if (peers_.size() != before) {
        find_bounds();
    }
}

void NodeClock::find_bounds() {
    error_ = 0;
    for (const auto& [id, peer] : peers_) {
        error_ = std::max(error_, peer.error_at(peer.heard));
    }
    const bool had_bounds = has_bounds_;
    has_bounds_ = peers_.size() >= kJudgingPeersMin;
    if (has_bounds_ && !had_bounds) {
        wall_.forget();  // it was the own clock's alone
    }
    if (!has_bounds_) {
        return;
    }
    std::vector<Offset> offsets;
    offsets.reserve(peers_.size());
    for (const auto& [id, peer] : peers_) {
        offsets.push_back(peer.offset);
    }
    std::ranges::sort(offsets);
    // Of all clocks, the own one among them, the one at `at` is the middle.
    const std::size_t at = offsets.size() / 2;
    low_ = offsets[at - 1];
    high_ = offsets[at];
}

}  // namespace kvstore::replication
