// Commands that walk over keys: SCAN, KEYS, RANDOMKEY.
//
// Keys are walked in their order. A cursor of SCAN stands for the key at which to go on, which the
// home core remembers (cursors.h). The cursor of a quorum keyspace is a token, good on every node.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "async/sync.h"
#include "base/coding.h"
#include "base/hash.h"
#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/hub.h"
#include "redis/arguments.h"
#include "redis/program_run.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

constexpr std::size_t kPageKeysMax = 10'000;
constexpr std::size_t kScanCountDefault = 10;
constexpr std::string_view kUnknownCursor =
    "ERR invalid cursor: it is too old, or its node has restarted or cannot be reached; restart "
    "the scan with cursor 0";

// Keys among which RANDOMKEY chooses.
constexpr std::size_t kRandomKeys = 1000;

struct ScanOptions {
    std::optional<std::size_t> count{};
    std::optional<ByteView> pattern{};
    std::optional<ByteView> type{};

    [[nodiscard]] bool accepts(ByteView key, mvcc::ValueKind kind) const {
        return (!type || redis::equals_ignoring_case(*type, mvcc::kind_name(kind))) &&
               (!pattern || redis::glob_matches(*pattern, key));
    }
};

// Empty: `options` are right. Otherwise the error.
std::string_view take_scan_options(Arguments arguments, ScanOptions& options) {
    for (std::size_t at = 2; at < arguments.size(); at += 2) {
        if (at + 1 >= arguments.size()) {
            return redis::kSyntaxError;
        }
        const std::string word = redis::lower_case(arguments[at]);
        if (word == "count") {
            const auto count = parse_int64(arguments[at + 1]);
            if (!count) {
                return redis::kNotAnInteger;
            }
            if (*count < 1) {
                return redis::kSyntaxError;
            }
            options.count = static_cast<std::size_t>(*count);
        } else if (word == "match") {
            options.pattern = arguments[at + 1];
        } else if (word == "type") {
            options.type = arguments[at + 1];
        } else {
            return redis::kSyntaxError;
        }
    }
    return {};
}

// A walk over all keys that a pattern can match, in pages.
mvcc::ScanRequest walk(std::optional<ByteView> pattern) {
    mvcc::ScanRequest request;
    request.keys_only = true;
    request.limit = kPageKeysMax;
    if (pattern) {
        request.from = redis::glob_prefix(*pattern);
        request.to = prefix_end(request.from);
    }
    return request;
}

// What a cursor stands for.
struct ScanPlace {
    Bytes owner{};  // the user who may continue; empty: any, since a program does not know its user
    Bytes key{};
};

// These two store their result through a pointer, so that a program can await them.

async::Task<void> save_cursor(redis::Executor* executor, ScanPlace place, std::uint64_t* cursor) {
    *cursor = co_await executor->save_cursor(place.owner + '\0' + place.key);
}

async::Task<void> load_cursor(redis::Executor* executor,
                              std::uint64_t cursor,
                              std::optional<ScanPlace>* place) {
    const std::optional<Bytes> found = co_await executor->load_cursor(cursor);
    if (found) {
        const std::size_t end = found->find('\0');
        *place = ScanPlace{.owner = found->substr(0, end), .key = found->substr(end + 1)};
    }
}

async::Task<Status> scan(AwaitedCall* call) {
    ScanOptions options;
    const auto cursor = parse_uint64(call->arguments()[1]);
    if (!cursor) {
        co_return Status(Code::kInvalidArgument, "invalid cursor");
    }
    const std::string_view error = take_scan_options(call->arguments(), options);
    if (!error.empty()) {
        call->reply.error(error);
        co_return Status();
    }
    mvcc::ScanRequest request = walk(options.pattern);
    request.limit = std::min(options.count.value_or(kScanCountDefault), kPageKeysMax);
    const Bytes owner =
        call->context.caller != nullptr ? call->context.caller->credential.label() : "";
    request.cursor = *cursor;
    if (*cursor != 0 && call->keyspace->has(kv::Capability::kKeyOrder)) {
        std::optional<ScanPlace> place;
        co_await load_cursor(&call->hub.executor(), *cursor, &place);
        if (!place || (!place->owner.empty() && place->owner != owner)) {
            call->reply.error(kUnknownCursor);
            co_return Status();
        }
        request.from = std::max(request.from, place->key);
    }
    auto page = co_await call->hub.access().scan(call->context, call->keyspace, std::move(request));
    KVSTORE_CO_TRY_OK(page.status());
    std::erase_if(page->rows, [&options](const mvcc::ScanRow& row) {
        return !options.accepts(row.key, row.record.kind);
    });
    std::uint64_t next = page->cursor;
    if (page->has_more && next == 0) {
        ScanPlace place{.owner = owner, .key = page->next};
        co_await save_cursor(&call->hub.executor(), std::move(place), &next);
    }
    call->reply.array(2);
    call->reply.bulk(std::to_string(next));
    call->reply.array(page->rows.size());
    for (const mvcc::ScanRow& row : page->rows) {
        call->reply.bulk(row.key);
    }
    co_return Status();
}

async::Task<Status> keys(AwaitedCall* call) {
    Bytes pattern(call->arguments()[1]);
    mvcc::ScanRequest rest = walk(pattern);
    Bytes found;
    std::size_t count = 0;
    ReplyWriter writer(found, call->reply.protocol(), nullptr);
    const std::size_t held_before = call->slot->held_bytes;
    while (true) {
        auto page = co_await call->hub.access().scan(call->context, call->keyspace, rest);
        KVSTORE_CO_TRY_OK(page.status());
        Session* const session = call->slot->listener();
        if (session == nullptr) {
            co_return Status();
        }
        for (const mvcc::ScanRow& row : page->rows) {
            if (redis::glob_matches(pattern, row.key)) {
                writer.bulk(row.key);
                ++count;
            }
        }
        // Asks for the whole reply, so that the error tells whether it can ever fit.
        session->pipeline().hold(*call->slot, held_before);
        KVSTORE_CO_TRY_OK(session->account()->make_room(found.size()));
        session->pipeline().hold(*call->slot, held_before + found.size());
        if (!page->has_more) {
            break;
        }
        rest.from = std::max(rest.from, page->next);
        rest.cursor = page->cursor;
        co_await async::next_turn(call->hub.env().scheduler);
    }
    call->reply.array(count);
    call->reply.raw(found);
    co_return Status();
}

// A key somewhere between the first and the last, near which to look.
Bytes probe_between(ByteView first, ByteView last, std::uint64_t random) {
    Bytes probe(first.begin(), std::ranges::mismatch(first, last).in1);
    const std::size_t common = probe.size();
    const auto low =
        common < first.size() ? static_cast<unsigned char>(first[common]) : std::uint64_t{0};
    const auto high =
        common < last.size() ? static_cast<unsigned char>(last[common]) : std::uint64_t{0};
    if (high < low) {
        return probe;
    }
    probe.push_back(static_cast<char>(low + (mix64(random) % (high - low + 1))));
    put_fixed(probe, random);
    return probe;
}

// Every key of a small keyspace is as likely as any other; of a large one, keys beside wide gaps
// are chosen more often.
async::Task<Status> random_key(AwaitedCall* call) {
    access::Access& access = call->hub.access();
    mvcc::ScanRequest request = walk(std::nullopt);
    request.limit = kRandomKeys;
    auto page = co_await access.scan(call->context, call->keyspace, request);
    while (page.ok() && page->cursor != 0 && page->rows.empty()) {
        request.cursor = page->cursor;
        page = co_await access.scan(call->context, call->keyspace, request);
    }
    if (page.ok() && page->has_more && page->cursor == 0) {
        mvcc::ScanRequest backward = request;
        backward.limit = 1;
        backward.reverse = true;
        const auto last = co_await access.scan(call->context, call->keyspace, std::move(backward));
        if (last.ok() && !last->rows.empty()) {
            request.from =
                probe_between(page->rows.front().key, last->rows.front().key, call->hub.random());
            auto near = co_await access.scan(call->context, call->keyspace, std::move(request));
            if (near.ok() && !near->rows.empty()) {
                page = std::move(near);
            }
        }
    }
    KVSTORE_CO_TRY_OK(page.status());
    if (page->rows.empty()) {
        call->reply.null();
        co_return Status();
    }
    call->reply.bulk(page->rows[call->hub.random() % page->rows.size()].key);
    co_return Status();
}

// ---- in scripts and transactions ----

// The first `count_max` keys from `start` on that have the pattern's prefix.
std::vector<mvcc::ListedKey> list_in_program(KeyCall& call,
                                             std::optional<ByteView> pattern,
                                             std::size_t count_max,
                                             ByteView start = {}) {
    redis::ProgramRun& program = *call.program();
    const mvcc::ScanRequest range = walk(pattern);
    std::vector<mvcc::ListedKey> found;
    for (const security::KeyRange& part : program.listable_parts(range.from, range.to)) {
        const ByteView from = std::max<ByteView>(part.from, start);
        if (part.to.empty() || from < part.to) {
            std::ranges::move(program.workspace().list(from, part.to, count_max - found.size()),
                              std::back_inserter(found));
        }
    }
    return found;
}

Outcome reply_keys(KeyCall& call, const ScanOptions& options, std::vector<mvcc::ListedKey> found) {
    std::erase_if(found, [&options](const mvcc::ListedKey& listed) {
        return !options.accepts(listed.key, listed.kind);
    });
    call.reply().array(found.size());
    for (const mvcc::ListedKey& listed : found) {
        call.reply().bulk(listed.key);
    }
    return Outcome::kReplied;
}

Outcome keys_in_program(KeyCall& call) {
    return reply_keys(call, {.pattern = call[1]}, list_in_program(call, call[1], SIZE_MAX));
}

// Nullopt: all keys, on which scripts for release 0.3.0 may rely.
std::optional<std::size_t> page_size_in_program(KeyCall& call, const ScanOptions& options) {
    if (!call.program()->is_in_script()) {
        return std::min(options.count.value_or(kScanCountDefault), kPageKeysMax);
    }
    return call.executor().settings().script_scan == redis::ScriptScan::kPage ? options.count
                                                                              : std::nullopt;
}

Outcome scan_in_program(KeyCall& call) {
    redis::ProgramRun& program = *call.program();
    ScanOptions options;
    const std::optional<std::uint64_t> cursor = parse_uint64(call[1]);
    if (!cursor) {
        return call.fail("ERR invalid cursor");
    }
    if (const std::string_view error = take_scan_options(call.arguments(), options);
        !error.empty()) {
        return call.fail(error);
    }
    std::optional<ScanPlace> place;
    if (*cursor != 0 && !program.await(load_cursor(&call.executor(), *cursor, &place))) {
        return Outcome::kMustWait;
    }
    const std::optional<std::size_t> size = page_size_in_program(call, options);
    if (*cursor != 0 && !place && size) {
        return call.fail(kUnknownCursor);
    }
    // One more key tells where the next page begins.
    std::vector<mvcc::ListedKey> found = list_in_program(call,
                                                         options.pattern,
                                                         size ? *size + 1 : SIZE_MAX,
                                                         place ? ByteView(place->key) : ByteView());
    std::uint64_t next = 0;
    if (size && found.size() > *size) {
        if (!program.await(save_cursor(&call.executor(), {.key = found.back().key}, &next))) {
            return Outcome::kMustWait;
        }
        found.pop_back();
    }
    call.reply().array(2);
    call.reply().bulk(std::to_string(next));
    return reply_keys(call, options, std::move(found));
}

// As random_key(). A program cannot list backwards, so probes that find nothing approach the last key.
Outcome random_key_in_program(KeyCall& call) {
    constexpr int kProbesMax = 1000;  // about ten for each byte that all keys have in common
    std::vector<mvcc::ListedKey> found = list_in_program(call, {}, kRandomKeys);
    Bytes end = "\xff";
    for (int i = 0; i < kProbesMax && found.size() == kRandomKeys; ++i) {
        Bytes probe = probe_between(found.front().key, end, call.program()->workspace().random());
        if (probe <= found.front().key || probe >= end) {
            continue;
        }
        if (auto near = list_in_program(call, {}, kRandomKeys, probe); !near.empty()) {
            found = std::move(near);
            break;
        }
        end = std::move(probe);
    }
    return found.empty()
               ? redis::reply_null(call)
               : call.bulk(found[call.program()->workspace().random() % found.size()].key);
}

}  // namespace

CommandRows scan_commands() {
    // clang-format off
    return {
        {"keys", 2, kInstant, kFlagReadonly | kFlagUnordered, kNoKeys, Permission::kKeyNames, awaited<keys>,
         "1.0.0", "Lists every key of this database that a glob pattern matches", {}, keys_in_program},
        {"randomkey", 1, kInstant, kFlagReadonly | kFlagUnordered, kNoKeys, Permission::kKeyNames, awaited<random_key>,
         "1.0.0", "Picks a key of this database; the choice is uniform only in small databases", {}, random_key_in_program},
        {"scan", -2, kInstant, kFlagReadonly | kFlagUnordered, kNoKeys, Permission::kKeyNames, awaited<scan>,
         "2.8.0", "Lists keys in key order, a page at a time; the cursor is valid on every node", {}, scan_in_program},
    };
    // clang-format on
}

}  // namespace kvstore::resp
