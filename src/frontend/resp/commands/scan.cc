// Commands that walk over keys: SCAN, KEYS, RANDOMKEY.
//
// Keys are walked in their order. A cursor of SCAN stands for the key at which to go on, which the
// home core remembers (cursors.h). The cursor of a quorum keyspace is a token, good on every node.
#include <algorithm>
#include <optional>
#include <string>

#include "async/sync.h"
#include "base/coding.h"
#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/glob.h"
#include "frontend/resp/internal/arguments.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/programs/program_run.h"

namespace kvstore::resp {
namespace {

constexpr std::size_t kPageKeysMax = 10'000;
constexpr std::int64_t kScanCountDefault = 10;

// Keys among which RANDOMKEY chooses.
constexpr std::size_t kRandomKeys = 1000;

struct ScanOptions {
    std::int64_t count = kScanCountDefault;
    std::optional<ByteView> pattern;
    std::optional<ByteView> type;

    [[nodiscard]] bool accepts(ByteView key, mvcc::ValueKind kind) const {
        return (!type || equals_ignoring_case(*type, mvcc::kind_name(kind))) &&
               (!pattern || glob_matches(*pattern, key));
    }
};

// Empty: `options` are right. Otherwise the error.
std::string_view take_scan_options(Arguments arguments, ScanOptions& options) {
    for (std::size_t at = 2; at < arguments.size(); at += 2) {
        if (at + 1 >= arguments.size()) {
            return kSyntaxError;
        }
        const std::string word = lower_case(arguments[at]);
        if (word == "count") {
            const auto count = parse_int64(arguments[at + 1]);
            if (!count) {
                return kNotAnInteger;
            }
            if (*count < 1) {
                return kSyntaxError;
            }
            options.count = *count;
        } else if (word == "match") {
            options.pattern = arguments[at + 1];
        } else if (word == "type") {
            options.type = arguments[at + 1];
        } else {
            return kSyntaxError;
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
        request.from = glob_prefix(*pattern);
        request.to = prefix_end(request.from);
    }
    return request;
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
    request.limit = static_cast<std::size_t>(
        std::min<std::int64_t>(options.count, static_cast<std::int64_t>(kPageKeysMax)));
    Cursors& cursors = call->hub.assembly().cursors;
    // A place stands behind the name of its owner, so that no other user can go on from it.
    const Bytes owner = call->context.caller != nullptr ? call->context.caller->proof.label() + '\0'
                                                        : Bytes(1, '\0');
    request.cursor = *cursor;
    if (*cursor != 0 && call->keyspace->has(kv::Capability::kKeyOrder)) {
        const auto find = [&cursors, &cursor] {
            return cursors.find(*cursor);
        };
        const std::optional<Bytes> place = co_await call->hub.call_at_home(find);
        if (!place || !place->starts_with(owner)) {
            co_return Status(
                Code::kInvalidArgument,
                "invalid cursor: it comes from another node, from before a restart, or "
                "is too old; restart the scan with cursor 0");
        }
        request.from = std::max(request.from, place->substr(owner.size()));
    }
    auto page = co_await call->hub.access().scan(call->context, call->keyspace, std::move(request));
    KVSTORE_CO_TRY_OK(page.status());
    std::erase_if(page->rows, [&options](const mvcc::ScanRow& row) {
        return !options.accepts(row.key, row.record.kind);
    });
    std::uint64_t next = page->cursor;
    if (page->has_more && next == 0) {
        const auto add = [&cursors, &page, &owner, random = call->hub.random()] {
            return cursors.add(owner + page->next, random);
        };
        next = co_await call->hub.call_at_home(add);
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
            if (glob_matches(pattern, row.key)) {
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
Bytes probe_between(ByteView first, ByteView last, Hub& hub) {
    Bytes probe(first.begin(), std::ranges::mismatch(first, last).in1);
    const std::size_t common = probe.size();
    const auto low =
        common < first.size() ? static_cast<unsigned char>(first[common]) : std::uint64_t{0};
    const auto high =
        common < last.size() ? static_cast<unsigned char>(last[common]) : std::uint64_t{0};
    if (high < low) {
        return probe;
    }
    probe.push_back(static_cast<char>(low + (hub.random() % (high - low + 1))));
    put_fixed(probe, hub.random());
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
            request.from = probe_between(page->rows.front().key, last->rows.front().key, call->hub);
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

// ---- in scripts ----

// The keys that the caller may list.
std::vector<mvcc::ListedKey> list_in_program(Call& call,
                                             const ScanOptions& options,
                                             std::size_t count_max = SIZE_MAX) {
    ProgramRun& program = *call.program();
    const mvcc::ScanRequest range = walk(options.pattern);
    std::vector<mvcc::ListedKey> found;
    if (program.permits_range(security::Verb::kList, range.from, range.to)) {
        found = program.workspace().list(range.from, range.to, count_max);
    }
    std::erase_if(found, [&options](const mvcc::ListedKey& listed) {
        return !options.accepts(listed.key, listed.kind);
    });
    return found;
}

Outcome reply_keys(Call& call, const std::vector<mvcc::ListedKey>& found) {
    call.reply().array(found.size());
    for (const mvcc::ListedKey& listed : found) {
        call.reply().bulk(listed.key);
    }
    return Outcome::kReplied;
}

Outcome keys_in_program(Call& call) {
    return reply_keys(call, list_in_program(call, {.pattern = call[1], .type = std::nullopt}));
}

// A cursor would not be valid on the client's node, so one step returns all keys.
Outcome scan_in_program(Call& call) {
    ScanOptions options;
    if (!parse_uint64(call[1])) {
        return call.fail("ERR invalid cursor");
    }
    if (const std::string_view error = take_scan_options(call.arguments(), options);
        !error.empty()) {
        return call.fail(error);
    }
    call.reply().array(2);
    call.reply().bulk("0");
    return reply_keys(call, list_in_program(call, options));
}

Outcome random_key_in_program(Call& call) {
    const std::vector<mvcc::ListedKey> found = list_in_program(call, {}, kRandomKeys);
    return found.empty()
               ? reply_null(call)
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
         "2.8.0", "Lists keys in key order, a page at a time; the cursor is valid on this node only", {}, scan_in_program},
    };
    // clang-format on
}

}  // namespace kvstore::resp
