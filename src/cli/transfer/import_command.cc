// `kvstore import FILE|-`: records into batches, several in flight at a time.
//
// Each connection has keys of its own, chosen by their hash, and sends them in the order of the
// file: so the last of several records of a key wins, however many connections there are.
#include <algorithm>
#include <deque>
#include <filesystem>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/array.hpp>

#include "async/sync.h"
#include "base/hash.h"
#include "base/reason.h"
#include "base/text/ascii.h"
#include "cli/client/client_command.h"
#include "cli/terminal/input.h"
#include "cli/terminal/output.h"
#include "cli/terminal/progress_bar.h"
#include "cli/terminal/shell_words.h"
#include "cli/terminal/shown_text.h"
#include "cli/terminal/text_table.h"
#include "cli/transfer/commands.h"
#include "cli/transfer/input/import_record.h"
#include "cli/transfer/input/record_reader.h"
#include "cli/transfer/input/wording.h"
#include "cli/transfer/rows/row_advice.h"
#include "cli/transfer/rows/row_check.h"
#include "cli/transfer/rows/row_flags.h"
#include "cli/transfer/rows/scratch_file.h"

namespace kvstore::cli {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kBatchItemsMax = 500;
constexpr std::size_t kBatchBytesMax = 4U << 20U;
// Of records that were read and not sent.
constexpr std::size_t kWaitingBytesMax = 32U << 20U;
// What a waiting record counts for beyond its text. Small records take several times their size.
constexpr std::size_t kItemOverheadBytes = 512;
constexpr std::uint64_t kParallelMax = 64;
constexpr std::size_t kComplaintsMax = 20;

struct Item {
    std::string text;  // as the request holds it
    std::size_t line = 0;
    std::size_t lane = 0;
    // Of a collection, which takes a request of its own. `text` is then the whole body.
    std::optional<Bytes> collection_key{};
    bool continues = false;
    bool loses_lease = false;
};
using Batch = std::vector<Item>;

// What one connection sends, in the order of the file.
struct Lane {
    explicit Lane(async::Scheduler& scheduler) : has_news(scheduler) {}

    std::deque<Item> waiting;
    async::Event has_news;  // an item, or the end
};

// One run of the command, shared by the task that reads and those that send.
struct Import {
    ClientSession& session;
    LineReader reader;
    std::uint64_t batch_items;
    std::unique_ptr<RecordFormat> format{};  // null until the file shows it
    std::string prefix = session.arguments.value("prefix").value_or("");
    bool is_dry_run = session.arguments.has("dry-run");
    ProgressBar bar{session.env.clock.now()};
    std::deque<Lane> lanes{};
    std::size_t waiting_bytes = 0;
    async::Event has_room{session.env.scheduler};
    bool is_read = false;  // to the end, or to the failure
    std::uint64_t written = 0;
    std::uint64_t bad_records = 0;
    std::uint64_t lost_leases = 0;
    std::size_t bytes_read = 0;
    std::size_t first_failed_line = std::numeric_limits<std::size_t>::max();  // of all batches
    Status read_failure{};  // what was read before it is written
    Status failure{};       // ends the import
};

void complain(Import& import, std::size_t line, std::string_view why) {
    if (++import.bad_records <= kComplaintsMax) {
        write_error("line " + std::to_string(line) + ": " + shown_text(why) + "\n");
    }
}

void fail(Import& import, Status why) {
    if (import.failure.ok()) {
        import.failure = std::move(why);
    }
    import.has_room.set();
    for (Lane& lane : import.lanes) {
        lane.has_news.set();
    }
}

// ---- reading ----

// What was read in one go, off the core.
struct Piece {
    std::vector<Item> items;
    std::vector<std::pair<std::size_t, Status>> bad;  // by line
    std::size_t item_bytes = 0;
    Status failure;
    bool is_end = false;
};

// With --keyspace the user has chosen the target, as when keys are copied to another keyspace.
Status check_keyspace(const ClientSession& session, const ImportRecord& record) {
    if (record.keyspace.empty() || session.arguments.has("keyspace")) {
        return {};
    }
    const std::string& given = session.api.options().keyspace;
    const std::string target = given.empty() ? "default" : given;
    if (record.keyspace == target) {
        return {};
    }
    return {Code::kInvalidArgument,
            "the record names the keyspace '" + record.keyspace.substr(0, 100) +
                "', but all records go to '" + target + "'; choose the target with --keyspace"};
}

Status read_record(Import& import, Piece& piece) {
    if (import.format == nullptr) {
        KVSTORE_TRY(auto format, find_record_format(import.reader));
        const Arguments& arguments = import.session.arguments;
        import.format = with_row_advice(
            std::move(format),
            {.path = import.session.word(0),
             .prefix = arguments.value("prefix"),
             .other_flags = given_flags(arguments, import.session.row.flags, {"prefix"}) +
                            given_flags(arguments, common_flags(), {})});
    }
    KVSTORE_TRY(auto next, import.format->next(import.reader));
    if (!next) {
        piece.is_end = true;
        return {};
    }
    const Status refusal =
        next->record.ok() ? check_keyspace(import.session, *next->record) : next->record.status();
    if (!refusal.ok()) {
        piece.bad.emplace_back(next->line, refusal);
        return {};
    }
    next->record->key.insert(0, import.prefix);
    Item& item = piece.items.emplace_back();
    item.lane = hash64(next->record->key) % import.lanes.size();
    item.line = next->line;
    item.loses_lease = next->record->loses_lease;
    if (std::optional<ImportElements>& elements = next->record->elements) {
        item.text = std::move(elements->body);
        item.collection_key = std::move(next->record->key);
        item.continues = elements->continues;
    } else {
        append_item(item.text, *next->record);
    }
    piece.item_bytes += item.text.size() + kItemOverheadBytes;
    return {};
}

// Ends with what has come, so that the records of a slow pipe are not held back.
void read_piece(Import& import, Piece& piece) {
    do {
        piece.failure = read_record(import, piece);
    } while (!piece.is_end && piece.failure.ok() && piece.item_bytes < kBatchBytesMax &&
             piece.bad.size() < kBatchItemsMax && import.reader.has_text());
}

void hand_out(Import& import, Piece& piece) {
    import.bytes_read = import.reader.bytes_read();
    import.waiting_bytes += import.is_dry_run ? 0 : piece.item_bytes;
    for (const auto& [line, why] : piece.bad) {
        complain(import, line, why.message());
    }
    for (Item& item : piece.items) {
        if (item.loses_lease && ++import.lost_leases <= kComplaintsMax) {
            write_error("line " + std::to_string(item.line) +
                        ": warning: the key is imported without its lease, and will not expire; "
                        "add 'ttl_seconds', as `kvstore export` does\n");
        }
        if (import.is_dry_run) {
            import.written += item.continues ? 0U : 1U;
            continue;
        }
        Lane& lane = import.lanes[item.lane];
        lane.waiting.push_back(std::move(item));
        lane.has_news.set();
    }
}

async::Task<void> run_reader(Import* import) {
    while (!import->is_read && import->failure.ok()) {
        Piece piece;
        Callback<void()> work([import, &piece] { read_piece(*import, piece); });
        co_await import->session.env.disk.run_blocking(std::move(work));
        hand_out(*import, piece);
        import->read_failure = std::move(piece.failure);
        import->is_read = piece.is_end || !import->read_failure.ok();
        while (import->waiting_bytes > kWaitingBytesMax && import->failure.ok()) {
            import->has_room.reset();
            co_await import->has_room;
        }
    }
    for (Lane& lane : import->lanes) {
        lane.has_news.set();
    }
}

// ---- sending ----

Batch take_batch(Import& import, Lane& lane) {
    Batch batch;
    std::size_t bytes = 0;
    while (!lane.waiting.empty() && batch.size() < import.batch_items && bytes < kBatchBytesMax) {
        if (!batch.empty() &&
            (batch.front().collection_key || lane.waiting.front().collection_key)) {
            break;
        }
        bytes += lane.waiting.front().text.size();
        batch.push_back(std::move(lane.waiting.front()));
        lane.waiting.pop_front();
    }
    import.waiting_bytes -= bytes + (batch.size() * kItemOverheadBytes);
    import.has_room.set();
    return batch;
}

std::string body_of(std::span<const Item> batch) {
    std::string body = "{\"items\":[";
    for (const Item& item : batch) {
        body += body.ends_with('[') ? "" : ",";
        body += item.text;
    }
    return body + "]}";
}

void count_results(Import& import, const json::object& answer, std::span<const Item> batch) {
    const json::value* results = answer.if_contains("results");
    if (results == nullptr || !results->is_array()) {
        return;
    }
    for (std::size_t i = 0; i < std::min(batch.size(), results->as_array().size()); ++i) {
        const json::value& result = results->as_array()[i];
        if (result.is_object() && truth_of(result.as_object(), "ok")) {
            ++import.written;
        } else {
            const auto why =
                result.is_object() ? bytes_of(result.as_object(), "detail") : std::nullopt;
            complain(
                import, batch[i].line, "the server refused it: " + why.value_or("no reason given"));
        }
    }
}

// Whether the request as such was refused, for what stands in it.
bool is_refusal(const Status& why) {
    return why.effect() == Effect::kNone &&
           (why.code() == Code::kInvalidArgument || why.code() == Code::kTooLarge);
}

// No request IDs: those of a large import would evict the IDs of other clients from the shards.
constexpr RetryOptions kImportRetry{.mode = RetryMode::kBackoff, .kind = RequestKind::kWrite};

async::Task<void> send_elements(Import* import, ApiClient* api, Item item) {
    const std::string path = "/v1/elements/" + http::percent_encode(*item.collection_key);
    http::ClientRequest request{.method = item.continues ? http::Method::kPost : http::Method::kPut,
                                .target = api->target(path).text(),
                                .body = std::move(item.text)};
    const auto answer = co_await api->call_json(std::move(request), kImportRetry);
    const Status why = answer.status();
    if (why.ok()) {
        import->written += item.continues ? 0U : 1U;
    } else if (why.reason() == Reason::kKeyNotFound) {
        complain(*import,
                 item.line,
                 "it continues a key that does not exist: the key has expired, or its first "
                 "record was not imported");
    } else if (is_refusal(why) || why.code() == Code::kWrongType ||
               why.code() == Code::kUnimplemented) {
        complain(*import, item.line, why.message());
    } else {
        import->first_failed_line = std::min(import->first_failed_line, item.line);
        fail(*import, why);
    }
}

// A batch that is refused is halved until the record is found that it is refused for.
async::Task<void> send_batch(Import* import, ApiClient* api, Batch whole) {
    std::vector<std::span<const Item>> parts{std::span(whole)};  // the next one last
    while (!parts.empty()) {
        const std::span<const Item> batch = parts.back();
        parts.pop_back();
        http::ClientRequest request{.method = http::Method::kPost,
                                    .target = api->target("/v1/batch/put").text(),
                                    .body = body_of(batch)};
        const auto answer = co_await api->call_json(std::move(request), kImportRetry);
        if (answer.ok()) {
            count_results(*import, *answer, batch);
        } else if (!is_refusal(answer.status())) {
            import->first_failed_line = std::min(import->first_failed_line, batch.front().line);
            fail(*import, answer.status());
            co_return;
        } else if (batch.size() == 1) {
            complain(*import, batch.front().line, answer.status().message());
        } else {
            parts.push_back(batch.subspan(batch.size() / 2));
            parts.push_back(batch.first(batch.size() / 2));
        }
    }
}

// One connection: sends what its lane holds, until the input or the import ends.
async::Task<void> run_sender(Import* import, Lane* lane) {
    ApiClient api(import->session.env, import->session.api.options());
    while (import->failure.ok()) {
        if (!lane->waiting.empty()) {
            Batch batch = take_batch(*import, *lane);
            auto sending = batch.front().collection_key
                               ? send_elements(import, &api, std::move(batch.front()))
                               : send_batch(import, &api, std::move(batch));
            co_await std::move(sending);
            import->bar.show(import->session.env.clock.now(),
                             {.item_count = import->written,
                              .byte_count = import->bytes_read,
                              .bytes_total = import->reader.bytes_total()});
        } else if (import->is_read) {
            break;
        } else {
            lane->has_news.reset();
            co_await lane->has_news;
        }
    }
}

// Names the first line that any connection has not written for certain.
Status write_failure(const Import& import) {
    if (import.failure.reason() == Reason::kKeyspaceNotFound) {
        return import.failure;  // it has its own advice, and importing again would not help
    }
    std::size_t line = import.first_failed_line;
    for (const Lane& lane : import.lanes) {
        line = lane.waiting.empty() ? line : std::min(line, lane.waiting.front().line);
    }
    const std::string missing = "lines from " + std::to_string(line) + " may be missing";
    if (const Code code = import.failure.code();
        code == Code::kPermissionDenied || code == Code::kUnauthenticated) {
        return import.written == 0 ? import.failure : import.failure.with_context(missing);
    }
    return import.failure.with_context(missing + "; import the file again");
}

std::string summary_of(const Import& import) {
    std::string text;
    const auto dropped =
        import.format != nullptr ? import.format->dropped_columns() : std::vector<std::string>();
    if (!dropped.empty()) {
        text = "warning: dropped " + count_of(dropped.size(), "column") + ": " +
               quote_list(dropped) + "; with --key COLUMN, each row is stored whole\n";
    }
    text += (import.is_dry_run ? "would import " : "imported ") + count_of(import.written, "key");
    if (import.bad_records > 0) {
        text += ", " + count_of(import.bad_records, "record") +
                (import.bad_records == 1 ? " was rejected" : " were rejected");
    }
    return text + "\n";
}

ExitCode finish(Import& import) {
    import.bar.end_line();
    if (import.read_failure.ok() || import.written + import.bad_records > 0) {
        write_error(summary_of(import));
        if (import.session.format == OutputFormat::kJson) {
            write_output(json_line({{"imported", import.written},
                                    {"rejected", import.bad_records},
                                    {"dry_run", import.is_dry_run}}));
        }
    }
    for (const Status& failure : {write_failure(import), import.read_failure}) {
        if (!failure.ok()) {
            return report_failure(import.session, failure);
        }
    }
    return import.bad_records == 0 ? ExitCode::kOk : ExitCode::kError;
}

// ---- opening ----

// The file to import. Rows are read twice, so a pipe is first copied to a temporary file.
struct InputFile {
    std::string path;
    bool is_windows_1252 = false;
    std::optional<ScratchFile> copy{};

    [[nodiscard]] Result<LineReader> open() const {
        KVSTORE_TRY(TextSource source, TextSource::open(copy ? copy->path() : path));
        if (is_windows_1252) {
            source.assume_windows_1252();
        }
        return LineReader(std::move(source));
    }

    Status make_rereadable() {
        std::error_code unknown;
        if (copy || (path != "-" && (std::filesystem::is_regular_file(path, unknown) || unknown))) {
            return {};
        }
        KVSTORE_TRY(ScratchFile file, ScratchFile::create());
        KVSTORE_TRY_OK(file.append_file(path));
        copy = std::move(file);
        return {};
    }
};

Result<bool> asks_for_windows_1252(const Arguments& arguments) {
    const std::string given = arguments.value("encoding").value_or("utf-8");
    const std::string name = upper_case(given);
    if (name == "WINDOWS-1252" || name == "CP1252" || name == "LATIN1" || name == "ISO-8859-1") {
        return true;
    }
    if (name == "UTF-8" || name == "UTF8") {
        return false;
    }
    return usage_error("--encoding must be utf-8 or windows-1252, not " + quote_text(given) +
                       "; UTF-16 is detected, and `iconv -f ENCODING -t UTF-8` converts others");
}

// Errors: those of RowCheck. Nothing has been written.
async::Task<Result<CheckedRows>> check_rows(ClientSession* session,
                                            InputFile* file,
                                            RowOptions options) {
    RowCheck check(
        [file]() -> Result<LineReader> {
            KVSTORE_TRY_OK(file->make_rereadable());
            return file->open();
        },
        std::move(options));
    ProgressBar bar(session->env.clock.now());
    std::optional<Result<CheckedRows>> checked;
    while (!checked) {
        Callback<void()> work([&check, &checked] {
            if (const Result<bool> has_more = check.step(); !has_more.ok()) {
                checked.emplace(has_more.status());
            } else if (!*has_more) {
                checked.emplace(check.finish());
            }
        });
        co_await session->env.disk.run_blocking(std::move(work));
        if (!checked) {
            bar.show(session->env.clock.now(), check.progress());
        }
    }
    co_return *std::move(checked);
}

// The default keyspace always exists, so a dry run needs no server for it.
async::Task<Status> check_keyspace_exists(ClientSession* session) {
    const std::string name = session->api.options().keyspace;
    if (name.empty() || name == "default") {
        co_return Status();
    }
    const Target target("/v1/keyspaces/" + http::percent_encode(name));
    const auto found = co_await session->api.read(target);
    if (found.status().code() == Code::kPermissionDenied) {
        write_error("note: this user may not check that the keyspace exists\n");
        co_return Status();
    }
    if (found.status().code() == Code::kNotFound) {
        co_return Status(Code::kNotFound,
                         "there is no keyspace " + quote_text(name) +
                             "; create it with `kvstore keyspace create`");
    }
    co_return found.status();
}

CommandTask run_import(ClientSession* session) {
    const Arguments& arguments = session->arguments;
    KVSTORE_CO_TRY(const auto parallel, number_flag(arguments, "parallel", 4));
    KVSTORE_CO_TRY(const auto batch, number_flag(arguments, "batch", kBatchItemsMax));
    const auto rows = read_row_options(arguments);
    const auto is_windows_1252 = asks_for_windows_1252(arguments);
    for (const Status& status : {rows.status(), is_windows_1252.status()}) {
        if (!status.ok()) {
            co_return report_usage(*session, status.message());
        }
    }
    if (arguments.has("dry-run")) {
        const Status exists = co_await check_keyspace_exists(session);
        KVSTORE_CO_TRY_OK(exists);
    }
    InputFile file{.path = session->word(0), .is_windows_1252 = *is_windows_1252};
    std::optional<CheckedRows> checked;
    if (const std::optional<RowOptions>& options = *rows) {
        auto result = co_await check_rows(session, &file, *options);
        if (!result.ok()) {
            co_return result.status().with_context("nothing was imported");
        }
        write_error(checked.emplace(*std::move(result)).report);
    }
    KVSTORE_CO_TRY(LineReader reader, checked ? std::move(checked->reader) : file.open());
    Import run{.session = *session,
               .reader = std::move(reader),
               .batch_items = std::clamp<std::uint64_t>(batch, 1, kBatchItemsMax),
               .format = checked ? std::move(checked->format) : nullptr};
    while (run.lanes.size() < std::clamp<std::uint64_t>(parallel, 1, kParallelMax)) {
        run.lanes.emplace_back(session->env.scheduler);
    }
    async::Gate tasks(session->env.scheduler);
    (void)tasks.spawn(run_reader(&run));
    for (Lane& lane : run.lanes) {
        (void)tasks.spawn(run_sender(&run, &lane));
    }
    co_await tasks.close();
    co_return finish(run);
}

}  // namespace

Commands import_commands() {
    std::vector<FlagSpec> flags{
        {"prefix", "TEXT", "put this before each key"},
        {"encoding", "utf-8|windows-1252", "of the file; UTF-16 is detected [utf-8]"},
        {"dry-run",
         "",
         "check the file and the keyspace, but not grants or a table's schema; write nothing"},
        {"parallel", "N", "number of concurrent requests [4]"},
        {"batch", "N", "keys in each request, at most 500 [500]"}};
    flags.insert(flags.end(), row_flags().begin(), row_flags().end());
    return {
        {.words = "import",
         .group = CommandGroup::kBackup,
         .summary = "Write keys from a JSON or CSV file",
         .arguments = "FILE|-",
         .flags = std::move(flags),
         .description =
             "Reads FILE, or stdin for -, and writes it to an existing keyspace. The input is "
             "JSON Lines, a JSON array, or CSV or TSV with a header line, and may be compressed "
             "with gzip. Invalid records are reported and skipped, and the exit code is 1.\n"
             "With --key or --row-numbers, each row is stored as a JSON object. The whole file is "
             "checked first, to find the type of each column and repeated keys. A pipe is copied "
             "to a temporary file for that.\n"
             "Otherwise, a record has the fields key and value (or key_base64 and value_base64), "
             "and optionally ttl_seconds. A collection has value_type and items instead of a "
             "value. If a key has several records, the last one wins.",
         .examples = {{"Store the rows of a table as JSON objects.",
                       "kvstore import orders.csv --key id --prefix order:"},
                      {"Load a file that `export` wrote.", "kvstore import all.ndjson"},
                      {"Load one record.", R"(echo '{"key":"a","value":"1"}' | kvstore import -)"}},
         .handler = with_client<run_import>()}};
}

}  // namespace kvstore::cli
