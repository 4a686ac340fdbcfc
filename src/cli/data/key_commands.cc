// put, get, scan, incr, ttl.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include <boost/json/serialize.hpp>

#include "async/sync.h"
#include "base/json_escape.h"
#include "base/parse.h"
#include "base/reason.h"
#include "cli/client/client_command.h"
#include "cli/client/lease_calls.h"
#include "cli/client/time_flag.h"
#include "cli/data/commands.h"
#include "cli/data/summary.h"
#include "cli/terminal/input.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shown_text.h"
#include "frontend/grpc/client.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

// ---- put ----

Result<PutOptions> read_put_options(const Arguments& arguments) {
    PutOptions options;
    if (const auto text = arguments.value("ttl")) {
        KVSTORE_TRY(options.ttl_seconds, parse_ttl(*text));
    }
    if (const auto text = arguments.value("lease")) {
        if (options.ttl_seconds) {
            return usage_error("give --ttl or --lease, not both");
        }
        KVSTORE_TRY(options.lease, parse_lease_id(*text));
    }
    options.only_if_absent = arguments.has("if-absent");
    options.wants_previous = arguments.has("prev");
    return options;
}

CommandTask run_put(ClientSession* session) {
    auto options = read_put_options(session->arguments);
    if (!options.ok()) {
        co_return report_usage(*session, options.status().message());
    }
    const bool from_stdin = session->arguments.words().size() == 1;
    KVSTORE_CO_TRY(const Bytes value,
                   from_stdin ? read_all_input() : Result<Bytes>(session->word(1)));
    KVSTORE_CO_TRY(const auto written,
                   co_await session->api.put(session->word(0), value, *options));
    if (session->format == OutputFormat::kJson) {
        write_output(json::serialize(written) + "\n");
    } else if (options->wants_previous) {
        const bool had_value = bytes_of(written, "old_value").has_value();
        write_output(had_value ? value_or_summary(written, "old_") + "\n" : "");
    } else {
        write_output("OK\n");
    }
    co_return ExitCode::kOk;
}

// ---- get ----

template <ClientFunction Read>
CommandTask run_at_time(ClientSession* session) {
    const Result<std::string> time = co_await read_time_flag(session, "at");
    if (!time.ok()) {
        co_return report_flag_failure(*session, time.status());
    }
    if (!time->empty()) {
        session->api.read_at(*time);
        write_error(is_error_terminal() ? "as of " + *time + "\n" : "");
    }
    co_return co_await Read(session);
}

CommandTask run_get(ClientSession* session) {
    std::optional<std::string> text;
    if (session->format == OutputFormat::kJson) {
        KVSTORE_CO_TRY(const auto record, co_await session->api.get_record(session->word(0)));
        if (record) {
            text = json::serialize(*record);
        }
    } else {
        KVSTORE_CO_TRY(text, co_await session->api.get(session->word(0)));
    }
    if (!text) {
        write_error("key not found\n");
        co_return session->arguments.has("e") ? ExitCode::kNotFound : ExitCode::kOk;
    }
    write_output(session->arguments.has("raw") ? *text : *text + "\n");
    co_return ExitCode::kOk;
}

// ---- scan ----

constexpr std::uint64_t kPageRows = 1000;

ScanOptions read_scan_options(const Arguments& arguments) {
    return {.prefix = arguments.words().empty() ? arguments.value("prefix").value_or("")
                                                : arguments.words().front(),
            .from = arguments.value("from").value_or(""),
            .to = arguments.value("to").value_or(""),
            .cursor = {},
            .reverse = arguments.has("reverse"),
            .keys_only = arguments.has("keys-only"),
            .count_only = arguments.has("count")};
}

std::string row_text(const ClientSession& session, Bytes key, Bytes value) {
    const bool is_table = session.format == OutputFormat::kTable;
    key = is_table ? shown_text(key) : shown_on_terminal(std::move(key));
    if (session.arguments.has("keys-only")) {
        return key + "\n";
    }
    if (is_table) {
        key.resize(std::max<std::size_t>(key.size(), 32), ' ');
        return key + "  " + shown_text(value) + "\n";
    }
    return key + "\t" + shown_on_terminal(std::move(value)) + "\n";
}

struct ScanPage {
    std::string text{};
    std::uint64_t count = 0;
    bool has_more = false;
};

// Reads pages over gRPC, which is faster, while that works. It then continues over HTTP, where
// ApiClient does the failover and the retries.
//
// Invariants  `rest_` is the range that has not been read yet, in a form that both protocols accept.
class Scanner {
public:
    explicit Scanner(ClientSession& session)
        : session_(session), api_(session.api), rest_(read_scan_options(session.arguments)) {}

    async::Task<void> open() {
        const ApiOptions& options = api_.options();
        const auto level = kv::parse_consistency(options.consistency.empty() ? "linearizable"
                                                                             : options.consistency);
        // JSON output and --at need the HTTP API. gRPC would take an empty keyspace name for
        // `default`, and cannot send one that is not UTF-8.
        if (!session_.allows_grpc || session_.format == OutputFormat::kJson ||
            session_.arguments.has("at") || !level || options.keyspace.empty() ||
            !is_utf8(options.keyspace)) {
            co_return;
        }
        call_ = {.keyspace = options.keyspace, .consistency = *level};
        co_await api_.find_live_endpoint();
        grpc_ = std::make_unique<grpc::Client>(
            session_.env, options.endpoints[api_.endpoint()], options.authorization);
        const Duration limit = std::min<Duration>(std::chrono::seconds(1), options.timeout / 4);
        grpc_status_ =
            co_await grpc_->open(async::Deadline::after(session_.env.clock.now(), limit));
    }

    async::Task<Result<ScanPage>> next(std::uint64_t rows_max) {
        rest_.page_size = rows_max;
        // The clock does not advance within a loop iteration, which may have waited for a pipe.
        co_await async::next_turn(session_.env.scheduler);
        if (grpc_ != nullptr && grpc_status_.ok() && grpc_->is_open()) {
            auto page = co_await next_over_grpc();
            grpc_status_ = page.status();
            if (page.ok()) {
                co_return page;
            }
            // Over HTTP these two get retries and better advice.
            const Code code = grpc_status_.code();
            if (code != Code::kUnavailable && code != Code::kNotFound) {
                co_return Status(code, std::string(grpc_status_.message()))
                    .with_reason(grpc_status_.reason());
            }
        }
        auto page = co_await next_over_http();
        // A proxy that speaks only HTTP/2 has told the gRPC call more.
        if (page.status().reason() == Reason::kNoServer &&
            grpc_status_.reason() == Reason::kNotGrpc) {
            co_return page.status().with_context(std::string(grpc_status_.message()) +
                                                 "; then over HTTP/1.1");
        }
        co_return page;
    }

private:
    async::Task<Result<ScanPage>> next_over_grpc() {
        call_.deadline = async::Deadline::after(session_.env.clock.now(), api_.options().timeout);
        grpc::ClientScan scan{.range = {.prefix = rest_.prefix,
                                        .start = rest_.from,
                                        .end = rest_.to,
                                        .cursor = token_},
                              .limit = rest_.count_only ? 0 : rest_.page_size,
                              .reverse = rest_.reverse,
                              .keys_only = rest_.keys_only,
                              .count_only = rest_.count_only};
        KVSTORE_CO_TRY(grpc::ClientPage found, co_await grpc_->scan(call_, std::move(scan)));
        ScanPage page{.count = found.count, .has_more = found.rest.has_value()};
        for (auto& [key, value, type, length] : found.rows) {
            page.text += row_text(session_,
                                  std::move(key),
                                  type.empty() ? std::move(value) : collection_text(type, length));
        }
        if (found.rest) {
            rest_.from = found.rest->start;
            rest_.to = found.rest->end;
            token_ = found.rest->cursor;
            rest_.cursor = token_ != 0 ? base64_encode(std::to_string(token_)) : "";
        }
        co_return page;
    }

    async::Task<Result<ScanPage>> next_over_http() {
        KVSTORE_CO_TRY(const json::object found, co_await api_.scan_page(rest_));
        rest_.cursor = bytes_of(found, "cursor").value_or("");
        ScanPage page{.count = static_cast<std::uint64_t>(number_of(found, "count")),
                      .has_more = !rest_.cursor.empty()};
        for (const json::object* row : items_of(found, "keys")) {
            page.text +=
                session_.format == OutputFormat::kJson
                    ? json::serialize(*row) + "\n"
                    : row_text(
                          session_, bytes_of(*row, "key").value_or(""), value_or_summary(*row));
        }
        co_return page;
    }

    ClientSession& session_;
    ApiClient& api_;
    ScanOptions rest_;
    std::uint64_t token_ = 0;  // the position in a quorum keyspace, whose keys have no order
    grpc::ClientCall call_;
    std::unique_ptr<grpc::Client> grpc_;  // null: HTTP only
    Status grpc_status_;                  // after an error, gRPC is not used again
};

CommandTask run_scan(ClientSession* session) {
    const auto limit = number_flag(session->arguments, "limit", ~0ULL);
    if (!limit.ok()) {
        co_return report_usage(*session, limit.status().message());
    }
    Scanner scanner(*session);
    co_await scanner.open();
    for (std::uint64_t left = *limit; left > 0;) {
        KVSTORE_CO_TRY(const auto page, co_await scanner.next(std::min(left, kPageRows)));
        if (session->arguments.has("count")) {
            write_output(std::to_string(std::min(page.count, *limit)) + "\n");
            break;
        }
        left -= std::min(left, page.count);
        if (!write_output(page.text) || !page.has_more || page.count == 0) {
            break;
        }
    }
    co_return ExitCode::kOk;
}

// ---- incr, ttl ----

CommandTask run_incr(ClientSession* session) {
    const bool has_by = session->arguments.words().size() > 1;
    const auto by = has_by ? parse_int64(session->word(1)) : 1;
    if (!by) {
        co_return report_usage(*session, "BY must be an integer, not '" + session->word(1) + "'");
    }
    KVSTORE_CO_TRY(const auto sum, co_await session->api.increment(session->word(0), *by));
    write_output(std::to_string(sum) + "\n");
    co_return ExitCode::kOk;
}

CommandTask run_ttl(ClientSession* session) {
    KVSTORE_CO_TRY(const auto record, co_await load_any_record(&session->api, session->word(0)));
    if (!record) {
        write_output("-2\n");
        co_return ExitCode::kNotFound;
    }
    const bool expires = record->contains("ttl_seconds");
    write_output((expires ? std::to_string(number_of(*record, "ttl_seconds")) : "-1") + "\n");
    co_return ExitCode::kOk;
}

// ---- rows ----

constexpr FlagSpec kAtFlag{
    .name = "at", .value = "TIME", .help = "read the data as of this time: '10m ago', 14:05:00"};
constexpr FlagSpec kHttpProtocolFlag{
    .name = "protocol",
    .value = "auto|rest",
    .help = "both use HTTP; only scan can use gRPC [auto] (KVSTORE_PROTOCOL)"};

Commands write_rows() {
    return {
        {.words = "put",
         .aliases = {"set"},
         .group = CommandGroup::kKeys,
         .summary = "Write a key",
         .arguments = "KEY [VALUE]",
         .flags = {{"ttl", "TIME", "expire the key after this time: 90s, 1h, or seconds"},
                   {"lease", "ID", "delete the key when this lease expires"},
                   {"if-absent", "", "write only if the key does not exist; else exit with 6"},
                   {"prev", "", "print the previous value"},
                   kWriteLevelFlag,
                   kHttpProtocolFlag},
         .description = "Sets KEY to VALUE. Without VALUE, it reads the value from stdin.",
         .examples = {{"Store a value for one hour.", "kvstore put session:42 alice --ttl 1h"},
                      {"Store the contents of a file.", "kvstore put logo < logo.png"}},
         .handler = with_client<run_put>()},
        delete_command(kHttpProtocolFlag),
        {.words = "incr",
         .group = CommandGroup::kKeys,
         .summary = "Add to a counter",
         .arguments = "KEY [BY]",
         .flags = {kWriteLevelFlag, kHttpProtocolFlag},
         .description = "Adds BY, or 1, to the integer in KEY and prints the result. A missing key "
                        "counts as 0. The key keeps its TTL.",
         .examples = {{"Count a visit.", "kvstore incr visits"},
                      {"Subtract 5.", "kvstore incr stock -5"}},
         .handler = with_client<run_incr>()}};
}

Commands read_rows() {
    return {
        {.words = "get",
         .group = CommandGroup::kKeys,
         .summary = "Print the value of a key",
         .arguments = "KEY",
         .flags = {{"e", "", "exit with 3 if the key does not exist"},
                   {"raw", "", "do not add a newline to the value"},
                   kAtFlag,
                   kConsistencyFlag,
                   kHttpProtocolFlag},
         .description = "Prints the value of KEY and a newline. With -o json, it prints the whole "
                        "record, including its revision.",
         .examples = {{"Read a key.", "kvstore get session:42"},
                      {"Save a binary value.", "kvstore get logo --raw > logo.png"}},
         .handler = with_client<run_at_time<run_get>>()},
        {.words = "scan",
         .aliases = {"list"},
         .group = CommandGroup::kKeys,
         .summary = "List keys and values",
         .arguments = "[PREFIX]",
         .flags = {{"prefix", "TEXT", "only keys that start with TEXT"},
                   {"from", "KEY", "start at this key"},
                   {"to", "KEY", "stop before this key"},
                   {"limit", "N", "print at most N keys [all]"},
                   {"reverse", "", "list in descending order"},
                   {"keys-only", "", "do not print values"},
                   {"count", "", "print only the number of keys"},
                   kAtFlag,
                   kConsistencyFlag,
                   {"protocol", "auto|rest", "auto uses gRPC if it can [auto] (KVSTORE_PROTOCOL)"}},
         .description = "Prints one key and its value on each line, separated by a tab. Keys are "
                        "sorted, except in a quorum keyspace.",
         .examples = {{"List the first ten sessions.", "kvstore scan session: --limit 10"},
                      {"Count all keys.", "kvstore scan --count"}},
         .handler = with_client<run_at_time<run_scan>>()},
        {.words = "ttl",
         .group = CommandGroup::kKeys,
         .summary = "Print the seconds until a key expires",
         .arguments = "KEY",
         .description = "Prints the seconds until KEY expires, or -1 if it has no TTL. If the key "
                        "does not exist, it prints -2 and exits with 3.",
         .examples = {{"Check when a session expires.", "kvstore ttl session:42"}},
         .handler = with_client<run_ttl>()}};
}

}  // namespace

Commands key_commands() {
    return concatenate({write_rows(), read_rows()});
}

}  // namespace kvstore::cli
