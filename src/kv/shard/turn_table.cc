#include "kv/shard/turn_table.h"

#include <algorithm>
#include <utility>

#include "kv/shard/local_read.h"

namespace kvstore::kv {
namespace {

bool have_common_key(const std::vector<std::uint64_t>& sorted,
                     const std::vector<std::uint64_t>& other) {
    return std::ranges::any_of(
        other, [&sorted](std::uint64_t hash) { return std::ranges::binary_search(sorted, hash); });
}

}  // namespace

async::Task<Status> TakeTurn::run(LocalRead* here, Response* response) const {
    TurnTable& turns = here->client().turns();
    if (key_hashes.empty()) {
        turns.end(id);
    } else {
        response->has_waited = co_await turns.take(id, key_hashes);
    }
    co_return Status();
}

async::Task<bool> TurnTable::take(std::uint64_t id, std::vector<std::uint64_t> key_hashes) {
    end(id);  // the request may be a repeat
    if (turns_.size() >= kTurnsMax) {
        co_return true;
    }
    std::ranges::sort(key_hashes);
    async::OneShot<bool> begun(env_.scheduler);
    turns_.push_back({.id = id,
                      .key_hashes = std::move(key_hashes),
                      .waiter = &begun,
                      .deadline = env_.clock.now() + kWaitMax});
    begin_due_turns();
    const bool must_wait = !begun.is_set();
    co_await begun;
    co_return must_wait;
}

void TurnTable::end(std::uint64_t id) {
    if (const auto turn = std::ranges::find(turns_, id, &Turn::id); turn != turns_.end()) {
        if (turn->waiter != nullptr) {
            turn->waiter->set(/*value=*/true);
        }
        turns_.erase(turn);
    }
    begin_due_turns();
}

void TurnTable::begin_due_turns() {
    const MonotonicTime now = env_.clock.now();
    std::erase_if(
        turns_, [now](const Turn& turn) { return turn.waiter == nullptr && turn.deadline <= now; });
    bool has_waiter = false;
    for (auto turn = turns_.begin(); turn != turns_.end(); ++turn) {
        const auto is_in_the_way = [&turn](const Turn& earlier) {
            return have_common_key(earlier.key_hashes, turn->key_hashes);
        };
        if (turn->waiter != nullptr &&
            (turn->deadline <= now || std::none_of(turns_.begin(), turn, is_in_the_way))) {
            std::exchange(turn->waiter, nullptr)->set(/*value=*/true);
            turn->deadline = now + kTurnLengthMax;
        }
        has_waiter = has_waiter || turn->waiter != nullptr;
    }
    if (has_waiter) {
        timer_.start(std::ranges::min_element(turns_, {}, &Turn::deadline)->deadline,
                     [this] { begin_due_turns(); });
    } else {
        timer_.cancel();
    }
}

}  // namespace kvstore::kv
