// Commands that add, remove and list the entries of a stream.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/stream_call.h"
#include "redis/programs/collection_reads.h"

namespace kvstore::redis {
namespace {

using collection::Direction;
using collection::Event;
using collection::Range;
using collection::StreamId;

// ---- trimming ----

struct StreamTrim {
    std::optional<std::uint64_t> length_max;
    std::optional<StreamId> id_min;
    bool is_approximate = false;
    std::optional<std::uint64_t> limit;  // 0: none

    [[nodiscard]] bool has_threshold() const { return length_max || id_min; }
};

std::uint64_t parse_unsigned(CollectionCall& call, std::size_t at, std::string_view error) {
    const std::int64_t count = call.integer_at(at).value_or(0);
    if (count < 0) {
        call.fail(error);
    }
    return static_cast<std::uint64_t>(count);
}

// Returns: whether a trim option begins at `at`, which then is its last argument.
bool take_trim_option(CollectionCall& call, std::size_t& at, StreamTrim& trim) {
    if (call.is_option(at, "limit", 1)) {
        trim.limit = parse_unsigned(call, ++at, "ERR The LIMIT argument must be >= 0.");
        return true;
    }
    const bool is_by_length = call.is_option(at, "maxlen", 1);
    if (!is_by_length && !call.is_option(at, "minid", 1)) {
        return false;
    }
    if (trim.has_threshold()) {
        call.fail("ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    }
    trim.is_approximate = call.is_option(++at, "~", 1);
    at += trim.is_approximate || call.is_option(at, "=", 1) ? 1U : 0U;
    if (is_by_length) {
        trim.length_max = parse_unsigned(call, at, "ERR The MAXLEN argument must be >= 0.");
    } else {
        trim.id_min = parse_id(call, call[at]);
    }
    return true;
}

void check_trim(CollectionCall& call, const StreamTrim& trim, bool needs_threshold) {
    if (!trim.has_threshold() && trim.limit.value_or(0) != 0) {
        call.fail("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
    } else if (!trim.has_threshold() && needs_threshold) {
        call.fail("ERR syntax error, XTRIM must be called with a trimming strategy");
    } else if (trim.limit && !trim.is_approximate) {
        call.fail("ERR syntax error, LIMIT cannot be used without the special ~ option");
    }
}

// Returns: the number of entries that it has removed.
std::uint64_t trim_stream(CollectionCall& call, OpenStream stream, const StreamTrim& trim) {
    // Without LIMIT, an approximate trim removes at most so many blocks of at most so many entries.
    constexpr std::uint64_t kBlocksMax = 100;
    constexpr std::uint64_t kBlockEntriesMax = 100;
    const std::uint64_t size = stream->size();
    const std::uint64_t kept =
        trim.id_min ? stream->range_of(*trim.id_min).count : trim.length_max.value_or(size);
    std::uint64_t count = size - std::min(kept, size);
    if (count > 0 && trim.is_approximate) {
        const collection::TrimBlock block = call.stream_block();
        const std::uint64_t limit = trim.limit.value_or(
            kBlocksMax * (block.entries_max == 0 ? kBlockEntriesMax
                                                 : std::min(block.entries_max, kBlockEntriesMax)));
        count = stream->round_to_blocks(limit == 0 ? count : std::min(count, limit), block);
    }
    stream->trim(count);
    return count;
}

void xtrim(CollectionCall& call) {
    StreamTrim trim;
    for (std::size_t at = 2; at < call.size(); ++at) {
        if (!take_trim_option(call, at, trim)) {
            call.fail(kSyntaxError);
        }
    }
    check_trim(call, trim, /*needs_threshold=*/true);
    const OpenStream stream = call.open_stream(call[1], Use::kWrite);
    const std::uint64_t count = trim_stream(call, stream, trim);
    if (count > 0) {
        call.store(stream, Event::kXtrim);
    }
    call.integer(count);
}

// ---- adding ----

// The parts of an id that XADD was given. The server chooses the others.
struct WantedId {
    std::optional<std::uint64_t> ms{};
    std::optional<std::uint64_t> sequence{};
};

WantedId parse_wanted_id(CollectionCall& call, ByteView text) {
    if (text == "*") {
        return {};
    }
    if (text.ends_with("-*") && text.find('-') == text.size() - 2) {
        return {.ms = parse_id(call, text.substr(0, text.size() - 2)).ms};
    }
    const StreamId id = parse_id(call, text);
    return {.ms = id.ms, .sequence = id.sequence};
}

// Nullopt: no such id follows `last`, and the error is the reply.
std::optional<StreamId> choose_id(CollectionCall& call, WantedId wanted, StreamId last) {
    const std::optional<StreamId> next = last.next();
    if (!next) {
        call.fail("ERR The stream has exhausted the last possible ID, unable to add more items");
        return std::nullopt;
    }
    const StreamId earliest{.ms = wanted.ms ? *wanted.ms : call.now_ms(),
                            .sequence = wanted.sequence.value_or(0)};
    const StreamId id = std::max(earliest, *next);
    if (wanted.ms.value_or(id.ms) != id.ms ||
        wanted.sequence.value_or(id.sequence) != id.sequence) {
        call.fail(
            "ERR The ID specified in XADD is equal or smaller than the target stream top item");
        return std::nullopt;
    }
    return id;
}

void xadd(CollectionCall& call) {
    StreamTrim trim;
    bool may_create = true;
    std::size_t at = 2;
    for (; at < call.size(); ++at) {
        if (call.is_option(at, "nomkstream")) {
            may_create = false;
        } else if (!take_trim_option(call, at, trim)) {
            break;
        }
    }
    const WantedId wanted = at < call.size() ? parse_wanted_id(call, call[at]) : WantedId();
    check_trim(call, trim, /*needs_threshold=*/false);
    const collection::StreamFields fields = call.arguments().subspan(std::min(at + 1, call.size()));
    if (fields.empty() || fields.size() % 2 != 0) {
        call.fail(wrong_arity_text(call.name()));
    } else if (wanted.ms == 0U && wanted.sequence == 0U) {
        call.fail("ERR The ID specified in XADD must be greater than 0-0");
    }
    if (!call.is_ok() || !call.check_size(fields)) {
        return;
    }
    const OpenStream stream = call.open_stream(call[1], Use::kWrite);
    if (!may_create && !stream->exists()) {
        call.reply().null();
    } else if (const std::optional<StreamId> id = choose_id(call, wanted, stream->info().last_id)) {
        stream->put(*id, fields);
        const bool has_trimmed = trim_stream(call, stream, trim) > 0;
        call.store(stream, has_trimmed ? Event::kXaddAndXtrim : Event::kXadd);
        reply_id(call, *id);
    }
}

// ---- other commands ----

void xdel(CollectionCall& call) {
    const OpenStream stream = call.open_stream(call[1], Use::kWrite);
    for (std::size_t at = 2; stream->exists() && at < call.size(); ++at) {
        parse_id(call, call[at]);
    }
    std::uint64_t count = 0;
    if (stream->exists() && call.is_ok()) {
        for (std::size_t at = 2; at < call.size() && call.keep_running(); ++at) {
            count += stream->erase(parse_id(call, call[at])) ? 1U : 0U;
        }
    }
    if (count > 0) {
        call.store(stream, Event::kXdel);
    }
    call.integer(count);
}

void xsetid(CollectionCall& call) {
    const StreamId id = parse_id(call, call[2]);
    std::optional<std::uint64_t> added;
    StreamId deleted;
    for (std::size_t at = 3; at < call.size(); at += 2) {
        if (call.is_option(at, "entriesadded", 1)) {
            added = parse_unsigned(call, at + 1, "ERR entries_added must be positive");
        } else if (!call.is_option(at, "maxdeletedid", 1)) {
            call.fail(kSyntaxError);
        } else if (deleted = parse_id(call, call[at + 1]); id < deleted) {
            call.fail(
                "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
        }
    }
    const OpenStream stream = call.open_stream(call[1], Use::kWrite);
    const collection::StreamInfo old = stream->info();
    if (!stream->exists()) {
        call.fail("ERR no such key");
    } else if (id < old.max_deleted_id) {
        call.fail("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
    } else if (id < stream->last_entry_id()) {
        call.fail("ERR The ID specified in XSETID is smaller than the target stream top item");
    } else if (added && *added < stream->size()) {
        call.fail(
            "ERR The entries_added specified in XSETID is smaller than the target stream length");
    } else if (call.is_ok()) {
        stream->set_info({.last_id = id,
                          .max_deleted_id = deleted != StreamId() ? deleted : old.max_deleted_id,
                          .entries_added = added.value_or(old.entries_added)});
        call.store(stream, Event::kXsetid);
        call.reply().ok();
    }
}

template <Direction Order>
void xrange(CollectionCall& call) {
    constexpr bool kIsForward = Order == Direction::kForward;
    const StreamId start = parse_start_id(call, call[kIsForward ? 2 : 3]);
    const StreamId end = parse_end_id(call, call[kIsForward ? 3 : 2]);
    std::uint64_t count_max = collection::kStreamCountMax;
    for (std::size_t at = 4; at < call.size(); at += 2) {
        if (call.is_option(at, "count", 1)) {
            count_max = parse_amount(call, at + 1);
        } else {
            call.fail(kSyntaxError);
        }
    }
    const OpenStream stream = call.open_stream(call[1], Use::kRead);
    if (count_max == 0 && stream->exists()) {
        call.reply().null_array();
        return;
    }
    const Range all = stream->range_of(start, end);
    const std::uint64_t count = std::min(all.count, count_max);
    reply_entries(call,
                  stream,
                  {.first = all.first + (kIsForward ? 0 : all.count - count), .count = count},
                  Order);
}

}  // namespace

CommandRows stream_commands() {
    using enum Direction;
    // clang-format off
    return {
        {"xadd", -5, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<xadd>,
         "5.0.0", "Adds an entry at the end of a stream, optionally trims it, and returns the entry's id"},
        {"xdel", -3, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<xdel>,
         "5.0.0", "Deletes entries of a stream by id, and counts those that existed"},
        {"xlen", 2, kRead, kFastRead, kOneKey, Permission::kKeys, on_collections<count_elements<mvcc::ValueKind::kStream>>,
         "5.0.0", "Counts the entries of a stream"},
        {"xrange", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<xrange<kForward>>,
         "5.0.0", "Reads the entries of a stream between two ids, oldest first"},
        {"xrevrange", -4, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<xrange<kBackward>>,
         "5.0.0", "Reads the entries of a stream between two ids, newest first"},
        {"xsetid", -3, kWrite, kFastAdd, kOneKey, Permission::kKeys, on_collections<xsetid>,
         "5.0.0", "Sets the last id of a stream, and optionally its counters"},
        {"xtrim", -4, kWrite, kSlowChange, kOneKey, Permission::kKeys, on_collections<xtrim>,
         "5.0.0", "Deletes the oldest entries of a stream, down to a length or up to an id"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
