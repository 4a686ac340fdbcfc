#include "http/remote_feed.h"

#include <cstddef>
#include <optional>
#include <utility>

#include "env/on_core.h"

namespace kvstore::http {
namespace {

// The outlet of a connection, for use on another core. Posts keep their order, so a wait begins
// after everything that was written before it.
class RemoteOutlet final : public FeedOutlet {
public:
    RemoteOutlet(env::Env& env, env::CoreId core, FeedOutlet* outlet)
        : env_(env), core_(core), outlet_(outlet) {}
    virtual ~RemoteOutlet() = default;

    void write(ByteView message) override {
        env_.cores.post(core_, [to = outlet_, copy = Bytes(message)] { to->write(copy); });
    }
    void write_piece(ByteView piece) override {
        env_.cores.post(core_, [to = outlet_, copy = Bytes(piece)] { to->write_piece(copy); });
    }
    void nudge() override {
        env_.cores.post(core_, [to = outlet_] { to->nudge(); });
    }
    void hold(std::size_t bytes) override {
        env_.cores.post(core_, [to = outlet_, bytes] { to->hold(bytes); });
    }
    void keep(std::size_t bytes) override {
        env_.cores.post(core_, [to = outlet_, bytes] { to->keep(bytes); });
    }
    void stop_reading() override {
        env_.cores.post(core_, [to = outlet_] { to->stop_reading(); });
    }

    async::Task<Status> wait_for_room() override {
        return env::on_core(&env_, core_, wait_for_room_in(outlet_));
    }
    async::Task<Status> pause(Duration span) override {
        return env::on_core(&env_, core_, pause_in(outlet_, span));
    }
    async::Task<Result<std::optional<Bytes>>> read() override {
        return env::on_core(&env_, core_, read_from(outlet_));
    }

private:
    // Coroutines, so that the outlet is called only once they run on its core.
    static async::Task<Status> wait_for_room_in(FeedOutlet* outlet) {
        co_return co_await outlet->wait_for_room();
    }
    static async::Task<Status> pause_in(FeedOutlet* outlet, Duration span) {
        co_return co_await outlet->pause(span);
    }
    static async::Task<Result<std::optional<Bytes>>> read_from(FeedOutlet* outlet) {
        co_return co_await outlet->read();
    }

    env::Env& env_;
    const env::CoreId core_;
    FeedOutlet* const outlet_;
};

class RemoteFeed final : public Feed {
public:
    RemoteFeed(env::Env& env, env::CoreId owner, std::shared_ptr<Feed> feed)
        : env_(env), owner_(owner), feed_(std::move(feed)) {}
    RemoteFeed(const RemoteFeed&) = delete;
    RemoteFeed& operator=(const RemoteFeed&) = delete;
    ~RemoteFeed() override {
        env_.cores.post(owner_, [feed = std::move(feed_)]() mutable { feed.reset(); });
    }

    [[nodiscard]] bool reads_messages() const override { return feed_->reads_messages(); }
    [[nodiscard]] bool keeps_connection() const override { return feed_->keeps_connection(); }

    // on_core() returns after all posts of the outlet have arrived.
    async::Task<void> run(FeedOutlet* outlet) override {
        RemoteOutlet remote(env_.cores.env_of(owner_), env_.cores.self(), outlet);
        static_cast<void>(co_await env::on_core(&env_, owner_, run_feed(&remote)));
    }

private:
    async::Task<bool> run_feed(FeedOutlet* outlet) {
        co_await feed_->run(outlet);
        co_return true;
    }

    env::Env& env_;
    const env::CoreId owner_;
    std::shared_ptr<Feed> feed_;
};

}  // namespace

std::shared_ptr<Feed> make_remote_feed(env::Env& env,
                                       env::CoreId owner,
                                       std::shared_ptr<Feed> feed) {
    return std::make_shared<RemoteFeed>(env, owner, std::move(feed));
}

}  // namespace kvstore::http
