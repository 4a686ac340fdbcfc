// feed read.
#include <csignal>
#include <memory>
#include <utility>

#include <boost/json/serialize.hpp>

#include "cli/client/client_command.h"
#include "cli/client/watch_stream.h"
#include "cli/data/commands.h"
#include "cli/data/watch_output.h"
#include "cli/terminal/output.h"
#include "cli/terminal/shown_text.h"
#include "env/worker.h"
#include "posix/runtime.h"

namespace kvstore::cli {
namespace {

constexpr Duration kAcknowledgeInterval = std::chrono::seconds(1);

// Stores the position of what was printed, in the background and at most once a second.
class Acknowledger {
public:
    explicit Acknowledger(ClientSession& session) : session_(session), worker_(session.env) {}

    void set_epoch(std::int64_t epoch) {
        epoch_ = epoch;
        start();
    }
    void note(std::string position) {
        position_ = std::move(position);
        start();
    }
    // Errors: the last position could not be stored.
    async::Task<Status> finish() {
        co_await worker_.stop();
        co_return co_await store();
    }

private:
    void start() {
        if (!std::exchange(is_running_, true)) {
            worker_.spawn(run());
        }
    }

    async::Task<Status> store() {
        const std::string position = position_;
        if (position == stored_) {
            co_return Status();
        }
        const boost::json::object body{{"epoch", epoch_}, {"position", position}};
        http::ClientRequest request{
            .method = http::Method::kPost,
            .target = "/v1/feeds/" + http::percent_encode(session_.word(0)) + "/ack",
            .body = boost::json::serialize(body)};
        const RetryOptions retry{.mode = RetryMode::kFastFailover,
                                 .kind = RequestKind::kIdempotentWrite};
        const auto response = co_await session_.api.call_json(std::move(request), retry);
        stored_ = response.ok() ? position : stored_;
        co_return response.status();
    }

    // The stream reports a failure that lasts.
    async::Task<void> run() {
        while (!worker_.is_stopping() && position_ != stored_) {
            static_cast<void>(co_await store());
            co_await worker_.sleep(kAcknowledgeInterval);
        }
        is_running_ = false;
    }

    ClientSession& session_;
    env::Worker worker_;
    std::int64_t epoch_ = 0;
    std::string position_;
    std::string stored_;
    bool is_running_ = false;
};

// Returns: ok once it has printed `count` events, or stdout takes no more.
async::Task<Status> print_events(WatchStream* stream,
                                 Acknowledger* acknowledger,
                                 std::uint64_t count) {
    for (std::uint64_t printed = 0; printed < count;) {
        KVSTORE_CO_TRY(const boost::json::object message, co_await stream->next());
        if (message.contains("epoch")) {
            acknowledger->set_epoch(number_of(message, "epoch"));
        }
        std::string lines;
        for (const boost::json::object* const event : items_of(message, "events")) {
            lines += json_line(*event);
            ++printed;
        }
        if (lines.empty()) {
            continue;
        }
        if (!write_output(lines)) {
            break;
        }
        acknowledger->note(stream->position());
    }
    co_return Status();
}

CommandTask read_feed(ClientSession* session) {
    const auto count = number_flag(session->arguments, "count", ~0ULL);
    if (!count.ok() || session->word(0).empty()) {
        co_return report_usage(*session, count.ok() ? "NAME is empty" : count.status().message());
    }
    WatchStream stream(session->env, session->api.options(), {.key = {}, .feed = session->word(0)});
    const WatchOutput output(*session, stream);
    // A signal may still come after this function has ended.
    const auto running = std::make_shared<WatchStream*>(&stream);
    for (const int signal : {SIGINT, SIGTERM}) {
        (void)session->runtime.on_signal(signal, [running] {
            if (WatchStream* const interrupted = std::exchange(*running, nullptr)) {
                interrupted->cancel();
            }
        });
    }
    Acknowledger acknowledger(*session);
    const Status printed = co_await print_events(&stream, &acknowledger, *count);
    const bool was_interrupted = std::exchange(*running, nullptr) == nullptr;
    const Status stored = co_await acknowledger.finish();
    KVSTORE_CO_TRY_OK(was_interrupted || output.has_reader_gone() ? Status() : printed);
    KVSTORE_CO_TRY_OK(stored.with_context("the last events will be delivered again"));
    co_return ExitCode::kOk;
}

}  // namespace

Commands feed_read_commands() {
    return {{.words = "feed read",
             .group = CommandGroup::kKeys,
             .summary = "Print the events of a feed, and acknowledge them",
             .arguments = "NAME",
             .flags = {{"count", "N", "exit once at least N events are printed and acknowledged"}},
             .description =
                 "Prints one JSON object for each event, from the feed's stored position "
                 "on. It acknowledges what it has written to its output, and ends any "
                 "earlier reader of the feed. If a node fails, it resumes at another of "
                 "--endpoints.",
             .examples = {{"Print all changes.", "kvstore feed read orders"}},
             .handler = with_client<read_feed>()}};
}

}  // namespace kvstore::cli
