// What watches and feeds share: a stream that continues on another node.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>

#include "link.h"

namespace kvstore::detail {

// Reads replies until its subclass has an item, and replaces a stream that breaks.
//
// Runs on  The one thread that reads it.
class Resumer {
public:
    struct Options {
        std::function<void(WatchState)> on_state{};
        std::optional<Milliseconds> timeout{};  // for finding a node
        std::stop_token stop{};
        std::optional<Duration> silence_max{};  // after which the stream counts as broken
    };

    Resumer(std::shared_ptr<Link> link, Options options);
    virtual ~Resumer() = default;

    void begin() { end_ = open(link().deadline(options_.timeout)); }

protected:
    // For the events that wait for their position.
    static constexpr std::size_t kHeldBytesMax = 1U << 30U;

    // Returns: false if no item is ready after `wait`.
    Result<bool> wait_for_item(Milliseconds wait);
    [[nodiscard]] const Link& link() const { return channel_.link(); }

private:
    // Drops all that came after the last position. Returns: the request that continues there.
    virtual Request restart() = 0;
    virtual Status take(Reply& reply) = 0;
    [[nodiscard]] virtual bool has_item() const = 0;

    Status open(Time deadline);
    Status reopen(Time until);
    Status read(Time until);
    void tell(WatchState state) const;

    Channel channel_;
    Options options_;
    Time open_at_;
    Time heard_at_;
    Time patient_until_;
    Status end_;
};

}  // namespace kvstore::detail
