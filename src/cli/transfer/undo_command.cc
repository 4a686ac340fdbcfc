// kvstore undo: requests one step at a time, and adds up the results.
#include <csignal>
#include <utility>

#include "cli/client/security_calls.h"
#include "cli/client/time_flag.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/transfer/commands.h"
#include "http/json.h"
#include "posix/runtime.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

class UndoRun {
public:
    UndoRun(ClientSession& session, json::object order)
        : session_(session), order_(std::move(order)), sums_(order_) {
        add({});
    }

    async::Task<ExitCode> run() {
        (void)session_.runtime.on_signal(SIGINT, [this] { session_.api.stop(); });
        const Status done = co_await take_steps();
        (void)session_.runtime.on_signal(SIGINT, [] {});
        if (!done.ok() && !order_.contains("cursor") && !session_.api.has_lost_response()) {
            co_return report_flag_failure(session_, done);
        }
        sums_["complete"] = done.ok();
        sums_["left_keys"] = left_keys_;
        print_text_or_json(session_, sums_, text());
        if (!done.ok()) {
            write_error("kvstore undo: " + std::string(done.message()) +
                        "\n  The undo is incomplete. To continue, run it again with " + times() +
                        "\n");
        }
        co_return client_exit_code(done);
    }

private:
    static constexpr std::size_t kShownKeysMax = 10;

    [[nodiscard]] std::uint64_t sum(std::string_view name) const {
        return static_cast<std::uint64_t>(number_of(sums_, name));
    }

    void add(const json::object& step) {
        for (const char* const name : {"back", "removed", "left", "ended", "seen", "seen_bytes"}) {
            sums_[name] = number_of(sums_, name) + number_of(step, name);
        }
        if (step.contains("refused")) {
            sums_["refused"] = number_of(sums_, "refused") + number_of(step, "refused");
        }
        for (const json::object* const key : items_of(step, "left_keys")) {
            if (left_keys_.size() < kShownKeysMax) {
                left_keys_.push_back(*key);
            }
        }
    }

    async::Task<Status> take_steps() {
        ApiClient& api = session_.api;
        // Each write of a step is conditional, so a step can run twice.
        const RetryOptions retry{.mode = RetryMode::kBackoff,
                                 .kind = RequestKind::kIdempotentWrite,
                                 .timeout = 2 * api.options().timeout};
        for (ProgressBar bar(session_.env.clock.now());;) {
            KVSTORE_CO_TRY(const json::object step,
                           co_await api.call_json(api.post_request("/v1/undo", order_), retry));
            add(step);
            if (!truth_of(step, "has_more")) {
                co_return Status();
            }
            order_["cursor"] = bytes_of(step, "cursor").value_or("");
            bar.show(session_.env.clock.now(),
                     {.item_count = sum("seen"), .byte_count = sum("seen_bytes")});
        }
    }

    [[nodiscard]] std::string times() const {
        const std::string until = shown_member(order_, "until");
        return "--to '" + shown_member(order_, "to") +
               (until.empty() ? "" : "' --until '" + until) + "'";
    }

    [[nodiscard]] std::string text() const {
        std::string lines = with_thousands(sum("back")) + (sum("back") == 1 ? " key" : " keys") +
                            " back, " + with_thousands(sum("removed")) + " removed, " +
                            with_thousands(sum("left")) + " changed meanwhile and left\n";
        for (const json::value& key : left_keys_) {
            lines += "  left  " + shown_member(key.as_object(), "key") + "\n";
        }
        if (sum("left") != 0 && !order_.contains("until")) {
            lines +=
                "  To also revert keys that exist, give --until: the time when the mistake ended, "
                "or now.\n";
        }
        if (sum("ended") != 0) {
            lines += "  " + with_thousands(sum("ended")) +
                     " not restored, because their TTL or lease has expired.\n";
        }
        if (sum("refused") != 0) {
            lines += "  " + with_thousands(sum("refused")) +
                     " not restored, because they do not match the schema of their table. Remove "
                     "it with `table change --no-schema`, and run the undo again.\n";
        }
        if (truth_of(order_, "dry_run")) {
            return lines + "  Nothing was changed. To apply it, use " + times() + "\n";
        }
        if (session_.api.has_lost_response()) {
            lines += "  A response was lost, so the counts may be too low.\n";
        }
        return lines + "  As of " + shown_member(order_, "to") + "\n";
    }

    ClientSession& session_;
    json::object order_;
    json::object sums_;
    json::array left_keys_;
};

CommandTask run_undo(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    const std::string prefix = arguments.value("prefix").value_or("");
    if (prefix.empty() != arguments.has("all") || !arguments.has("to")) {
        co_return report_usage(*session,
                               "usage: kvstore undo --prefix TEXT|--all --to TIME [flags]");
    }
    json::object order{{"all", prefix.empty()}, {"dry_run", arguments.has("dry-run")}};
    if (!prefix.empty()) {
        http::put_bytes(order, "prefix", prefix);
    }
    for (const char* const flag : {"to", "until"}) {
        const Result<std::string> time = co_await read_time_flag(session, flag);
        if (!time.ok()) {
            co_return report_flag_failure(*session, time.status());
        }
        if (!time->empty()) {
            order[flag] = *time;
        }
    }
    UndoRun undo(*session, std::move(order));
    co_return co_await undo.run();
}

constexpr ClientTraits kUndoTraits{.timeout = std::chrono::seconds(30)};

}  // namespace

Commands undo_commands() {
    return {
        {.words = "undo",
         .group = CommandGroup::kBackup,
         .summary = "Revert recent changes from the keyspace's history",
         .flags = {{"prefix", "TEXT", "only keys that start with TEXT"},
                   {"all", "", "all keys of the keyspace"},
                   {"to", "TIME", "a time before the mistake: '10m ago', 14:05:00"},
                   {"until", "TIME", "a time after the mistake, or now"},
                   {"dry-run", "", "only count the keys; change nothing"}},
         .description =
             "Restores the keys that were deleted since --to. It needs --to, and either --prefix "
             "or --all.\n"
             "With --until, it reverts every change between the two times, so it also overwrites "
             "and deletes keys. Keys that changed later stay as they are. It is safe to run again.",
         .examples = {{"Restore the carts deleted in the last five minutes.",
                       "kvstore undo --prefix cart: --to '5m ago'"}},
         .handler = with_client<run_undo, kUndoTraits>()}};
}

}  // namespace kvstore::cli
