// Every core calls every core at random, and checks each message that it gets.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "env/core_link.h"

namespace kvstore::env {

// One core's part. It echoes requests in their order, some at once and some in a later turn.
class StormCore final : private CoreServer {
public:
    StormCore(Env& env, CoreLink& link, std::uint64_t seed)
        : env_(env), link_(link), random_(seed), peers_(env.cores.count()) {
        link.set_server(this);
    }

    // Returns when the last call is made, which is before its reply has come.
    async::Task<void> make_calls(std::uint64_t count) {
        while (count > 0) {
            const CoreId core(static_cast<std::uint32_t>(random_.below(peers_.size())));
            Peer& peer = peers_[core.value()];
            const Status taken = link_.call(core, message(peer.calls), &peer);
            if (taken.ok()) {
                ++peer.calls;
                --count;
            } else {
                EXPECT_EQ(taken.code(), Code::kOverloaded);
            }
            if (!taken.ok() || random_.chance(1, 32)) {
                co_await env_.clock.sleep(some_time());
            }
        }
    }

    [[nodiscard]] std::uint64_t replies() const {
        std::uint64_t sum = 0;
        for (const Peer& peer : peers_) {
            sum += peer.replies;
        }
        return sum;
    }

private:
    struct Peer final : CoreCaller {
        void on_reply(ByteView reply) override { EXPECT_EQ(reply, message(replies++)); }
        void on_unserved() override { ADD_FAILURE() << "every core has a server"; }

        std::uint64_t calls = 0;
        std::uint64_t replies = 0;
        std::uint64_t served = 0;
    };

    static Bytes message(std::uint64_t number) {
        return std::to_string(number) + Bytes(number * 37 % 300, 'x');
    }
    Duration some_time() { return std::chrono::microseconds(random_.below(100)); }

    void on_call(ByteView request, const ReplyPath& path) override {
        EXPECT_EQ(async::Scheduler::current(), &env_.scheduler);
        EXPECT_EQ(request, message(peers_[path.core.value()].served++));
        if (held_.empty() && random_.chance(15, 16)) {
            link_.reply(path, request);
            return;
        }
        held_.emplace_back(path, request);
        if (held_.size() == 1) {
            env_.clock.start_timer(env_.clock.now() + some_time(), [this] { reply_to_held(); });
        }
    }
    void reply_to_held() {
        for (const auto& [path, request] : std::exchange(held_, {})) {
            link_.reply(path, request);
        }
    }

    Env& env_;
    CoreLink& link_;
    Random random_;
    std::deque<Peer> peers_;
    std::vector<std::pair<ReplyPath, Bytes>> held_;
};

// Makes `calls` on each core, and stops the links while replies are under way.
// Returns: how many replies came.
inline async::Task<std::uint64_t> run_packet_storm(Env* home,
                                                   std::uint64_t seed,
                                                   std::uint64_t calls) {
    CoreLinks links(*home, 4096);
    std::vector<std::unique_ptr<StormCore>> cores(home->cores.count());
    const auto serve = [&](Env* env) {
        const CoreId self = env->cores.self();
        cores[self.value()] =
            std::make_unique<StormCore>(*env, links.of(self), (seed * 100) + self.value());
        return cores[self.value()]->make_calls(0);
    };
    co_await run_on_all_cores(home, serve);
    const auto call = [&](Env* env) {
        return cores[env->cores.self().value()]->make_calls(calls);
    };
    co_await run_on_all_cores(home, call);
    co_await links.stop();
    std::uint64_t replies = 0;
    for (const auto& core : cores) {
        replies += core->replies();
    }
    co_return replies;
}

}  // namespace kvstore::env
