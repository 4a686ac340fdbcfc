// The way from the user's threads to the engine.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "engine.h"
#include "kvstore/client.h"

namespace kvstore::detail {

// What a Client stands for: an engine, and perhaps a session.
//
// Runs on  Any thread.
class Link {
public:
    Link(std::shared_ptr<Engine> engine, std::shared_ptr<Session> session)
        : engine_(std::move(engine)), session_(std::move(session)) {}
    static Result<Client> open(Settings settings);

    // Completes `request` from `options`, and submits it.
    void start(Request request, const CallOptions& options, OnEnd on_end) const;
    [[nodiscard]] Ending call(Request request, const CallOptions& options) const;

    // Calls `begin` with a callback, and blocks until that has its value.
    template <class T, class Begin>
    T wait(const Begin& begin) const {
        if (engine_->is_own_thread() && !engine_->is_forked()) {
            return T{invalid("a callback must not make a blocking call; use the async_ form")};
        }
        struct Slot {
            std::mutex mutex;
            std::condition_variable filled;
            std::optional<T> value;
        };
        const auto slot = std::make_shared<Slot>();
        begin([slot](T value) {
            std::unique_lock lock(slot->mutex);
            slot->value.emplace(std::move(value));
            lock.unlock();
            slot->filled.notify_one();
        });
        std::unique_lock lock(slot->mutex);
        slot->filled.wait(lock, [&] { return slot->value.has_value(); });
        return std::move(*slot->value);
    }

    [[nodiscard]] Time deadline(std::optional<Milliseconds> timeout) const {
        return Clock::now() + bounded(timeout.value_or(engine_->settings().options.timeout));
    }
    [[nodiscard]] const std::shared_ptr<Engine>& engine() const { return engine_; }
    [[nodiscard]] Session* session() const { return session_.get(); }
    void close();
    // Errors: those with which `request` would end before it is sent.
    [[nodiscard]] Status check(const Request& request, const CallOptions& options) const;

private:
    std::shared_ptr<Engine> engine_;
    std::shared_ptr<Session> session_;
    std::atomic<bool> is_closed_ = false;
};

// A stream as one of the user's threads sees it. A fault closes it; a timeout does not.
class Channel {
public:
    explicit Channel(std::shared_ptr<Link> link) : link_(std::move(link)) {}
    Channel(const Channel&) = delete;
    Channel& operator=(const Channel&) = delete;
    ~Channel() { close(); }

    // Takes the next reply. If no stream is open, `request` opens one on any node.
    // Otherwise only its body is sent.
    Ending ask(Request request, const CallOptions& options);
    [[nodiscard]] bool is_open() const { return stream_ != nullptr; }
    void close();
    [[nodiscard]] const Link& link() const { return *link_; }

private:
    std::shared_ptr<Link> link_;
    std::shared_ptr<Stream> stream_;     // only the client's thread looks into it
    std::vector<std::string> sessions_;  // that the next reply's token covers
};

// The time for a reply on an open stream, which leaves enough to go on elsewhere.
inline Milliseconds share_of(Time deadline) {
    const Milliseconds left = time_until(deadline);
    return std::min(left, std::max(left / 3, Milliseconds(250)));
}

}  // namespace kvstore::detail
