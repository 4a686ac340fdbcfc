// A watch that resumes at another endpoint when its node fails or stops responding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <boost/json/object.hpp>

#include "async/task.h"
#include "base/callback.h"
#include "cli/client/api_client.h"
#include "cli/client/event_reader.h"

namespace kvstore::cli {

struct WatchOptions {
    Bytes key;
    bool is_prefix = false;
    // Where it begins. Neither: now.
    std::string position{};
    std::optional<std::uint64_t> after_revision{};
    // Reads this feed instead of `key`. The first message of each stream has its `epoch`.
    std::string feed{};
    std::uint64_t epoch = 0;  // of the feed's last stream
};

// Lifetime  No call is in progress when it is destroyed. The env outlives it.
// Runs on   One core; one next() at a time.
//
// Invariants  position() is after the last transaction that next() returned, and before any other.
class WatchStream {
public:
    // A server sends a message at least every 15 seconds.
    static constexpr Duration kSilenceMax = std::chrono::seconds(20);

    WatchStream(env::Env& env, const ApiOptions& api, WatchOptions options);

    // Returns the next transaction, as {"events", "position"}. A message without events is a
    // progress notification, and the first message is one.
    // Suspends: the first time for at most --command-timeout; later without limit.
    // Errors:   the server's permanent ones, such as kCompacted. kUnavailable or
    //           kDeadlineExceeded: the watch could not start, or was cancelled.
    async::Task<Result<boost::json::object>> next();

    // Forgets its position, so that next() begins a new watch.
    void restart();
    // Resumes at `endpoint`, without waiting for the current one to time out.
    void prefer(std::size_t endpoint);
    void cancel() { client_.cancel(); }
    // `report` is called once for each outage of all endpoints.
    void on_outage(Callback<void(const Status&)> report) { on_outage_ = std::move(report); }

    [[nodiscard]] const std::string& position() const { return options_.position; }
    [[nodiscard]] std::size_t endpoint() const { return client_.endpoint(); }

private:
    [[nodiscard]] http::ClientRequest request() const;
    void reset_attempts();
    async::Task<Status> open();
    async::Task<Result<boost::json::object>> receive();
    Result<boost::json::object> accept(const ServerEvent& event);

    ApiClient client_;
    WatchOptions options_;
    std::unique_ptr<Attempts> attempts_;  // since the last progress; null before the first next()
    std::optional<EventReader> reader_;   // while a stream is open
    std::optional<std::size_t> preferred_;
    Callback<void(const Status&)> on_outage_;
    bool has_begun_ = false;
};

}  // namespace kvstore::cli
