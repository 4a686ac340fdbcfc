// The CPU time of both cores for a call and its reply: in packets, and as a post for each message.
#include <cstdint>
#include <ctime>

#include "async/sync.h"
#include "base/assert.h"
#include "base/log.h"
#include "env/core_link.h"
#include "posix/runtime.h"

namespace kvstore::posix {
namespace {

constexpr env::CoreId kOther(1);
constexpr ByteView kMessage = "thirty-two bytes of one request.";

// Keeps a number of calls under way until all are answered.
class Rally final : private env::CoreCaller, private env::CoreServer {
public:
    Rally(env::Env& home, bool uses_packets)
        : home_(home),
          links_(home, 1U << 20U),
          done_(home.scheduler),
          uses_packets_(uses_packets) {}

    async::Task<void> play(std::uint64_t under_way, std::uint64_t calls) {
        home_.cores.post(kOther, [this] { links_.of(kOther).set_server(this); });
        unsent_ = calls;
        unanswered_ = calls;
        for (std::uint64_t i = 0; i < under_way; ++i) {
            send();
        }
        co_await done_;
        co_await links_.stop();
    }

private:
    void send() {
        --unsent_;
        if (uses_packets_) {
            const Status taken = links_.of(env::kHomeCore).call(kOther, kMessage, this);
            KVSTORE_ASSERT(taken.ok());
            return;
        }
        home_.cores.post(kOther, [this, other = &home_.cores.env_of(kOther)] {
            other->cores.post(env::kHomeCore, [this] { on_reply(kMessage); });
        });
    }
    void on_call(ByteView request, const env::ReplyPath& path) override {
        links_.of(kOther).reply(path, request);
    }
    void on_reply(ByteView /*reply*/) override {
        if (--unanswered_ == 0) {
            done_.set();
        } else if (unsent_ > 0) {
            send();
        }
    }
    void on_unserved() override { KVSTORE_ASSERT(false); }

    env::Env& home_;
    env::CoreLinks links_;
    async::Event done_;
    bool uses_packets_;
    std::uint64_t unsent_ = 0;
    std::uint64_t unanswered_ = 0;
};

double nanoseconds_a_call(bool uses_packets, std::uint64_t under_way) {
    const std::uint64_t calls = 3000 * under_way;
    Runtime runtime({.cores = 2});
    Rally rally(runtime.env(), uses_packets);
    const std::clock_t began = std::clock();
    runtime.block_on(rally.play(under_way, calls));
    return static_cast<double>(std::clock() - began) * 1e9 / CLOCKS_PER_SEC /
           static_cast<double>(calls);
}

}  // namespace
}  // namespace kvstore::posix

int main() {
    using kvstore::posix::nanoseconds_a_call;
    for (int round = 0; round < 3; ++round) {
        for (const std::uint64_t under_way : {1U, 64U, 1024U}) {
            kvstore::log_info(
                "call and reply",
                {{"under_way", under_way},
                 {"packets_ns", nanoseconds_a_call(/*uses_packets=*/true, under_way)},
                 {"posts_ns", nanoseconds_a_call(/*uses_packets=*/false, under_way)}});
        }
    }
    return 0;
}
