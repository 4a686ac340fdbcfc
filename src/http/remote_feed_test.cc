#include "http/remote_feed.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/world.h"

namespace kvstore::http {
namespace {

using ::testing::ElementsAre;

constexpr env::CoreId kOwner(1);

// The connection is on core 0, and this fixture is its outlet. Each event is noted with its core.
class RemoteFeedTest : public ::testing::Test, public FeedOutlet {
protected:
    class NotingFeed final : public Feed {
    public:
        explicit NotingFeed(RemoteFeedTest& test) : test_(test) {}
        ~NotingFeed() override { test_.note("destroyed"); }

        async::Task<void> run(FeedOutlet* outlet) override {
            test_.note("run");
            outlet->hold(3);
            outlet->write_piece(std::string("a"));
            outlet->write(std::string("b"));
            const Status room = co_await outlet->wait_for_room();
            test_.note(room.ok() ? "has room" : "has no room");
            outlet->nudge();
            const Status paused = co_await outlet->pause(std::chrono::seconds(1));
            test_.note(std::string(paused.message()));
            const Result<std::optional<Bytes>> message = co_await outlet->read();
            test_.note(message->value_or(""));
            outlet->stop_reading();
            outlet->write("last");
        }

    private:
        RemoteFeedTest& test_;
    };

    void write(ByteView message) override { note("write " + Bytes(message)); }
    void write_piece(ByteView piece) override { note("piece " + Bytes(piece)); }
    void nudge() override { note("nudge"); }
    void hold(std::size_t bytes) override { note("hold " + std::to_string(bytes)); }
    void stop_reading() override { note("stop"); }
    async::Task<Status> wait_for_room() override {
        note("wait");
        co_return Status();
    }
    async::Task<Status> pause(Duration /*span*/) override {
        note("pause");
        co_return Status(Code::kUnavailable, "gone");
    }
    async::Task<Result<std::optional<Bytes>>> read() override {
        note("read");
        co_return std::optional<Bytes>("message");
    }

    void note(const std::string& event) {
        const bool is_on_owner =
            async::Scheduler::current() == &host_.env().cores.env_of(kOwner).scheduler;
        events_.push_back((is_on_owner ? "1: " : "0: ") + event);
    }
    async::Task<void> serve(bool runs) {
        const std::shared_ptr<Feed> feed =
            make_remote_feed(host_.env(), kOwner, std::make_shared<NotingFeed>(*this));
        if (runs) {
            co_await feed->run(this);
            note("ended");
        }
    }
    void serve_to_the_end(bool runs) {
        world_.block_on(host_, serve(runs));
        world_.run_until(
            [this] { return !events_.empty() && events_.back().ends_with("destroyed"); });
    }

    std::vector<std::string> events_;
    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1", 2);
};

TEST_F(RemoteFeedTest, TheFeedAndTheOutletEachStayOnTheirCore) {
    serve_to_the_end(/*runs=*/true);

    EXPECT_THAT(events_,
                ElementsAre("1: run",
                            "0: hold 3",
                            "0: piece a",
                            "0: write b",
                            "0: wait",
                            "1: has room",
                            "0: nudge",
                            "0: pause",
                            "1: gone",
                            "0: read",
                            "1: message",
                            "0: stop",
                            "0: write last",
                            "0: ended",
                            "1: destroyed"));
}

TEST_F(RemoteFeedTest, AFeedThatNeverRunsIsDestroyedOnItsCore) {
    serve_to_the_end(/*runs=*/false);

    EXPECT_THAT(events_, ElementsAre("1: destroyed"));
}

}  // namespace
}  // namespace kvstore::http
