// Commands that manage the consumer groups of a stream and their pending entries.
#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/collections/families.h"
#include "redis/commands/collections/stream_call.h"

namespace kvstore::redis {
namespace {

using collection::ConsumerGroup;
using collection::Event;
using collection::PendingEntry;
using collection::StreamId;

// ---- XGROUP ----

struct GroupOptions {
    std::optional<std::uint64_t> entries_read{};
    bool makes_stream = false;
};

GroupOptions parse_group_options(CollectionCall& call, bool may_make_stream) {
    GroupOptions options;
    for (std::size_t at = 5; at < call.size(); ++at) {
        if (may_make_stream && call.is_option(at, "mkstream")) {
            options.makes_stream = true;
        } else if (call.is_option(at, "entriesread", 1)) {
            const std::int64_t count = call.integer_at(++at).value_or(-1);
            if (count < -1) {
                call.fail("ERR value for ENTRIESREAD must be positive or -1");
            }
            options.entries_read =
                count < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(count));
        } else {
            fail_subcommand_syntax(call);
        }
    }
    return options;
}

OpenStream open_for_xgroup(CollectionCall& call, const GroupOptions& options = {}) {
    const OpenStream stream = call.open_stream(call[2], Use::kWrite);
    if (!stream->exists() && !options.makes_stream) {
        call.fail(
            "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
            "want to use the MKSTREAM option to create an empty stream automatically.");
    }
    return stream;
}

void xgroup_create(CollectionCall& call) {
    const GroupOptions options = parse_group_options(call, /*may_make_stream=*/true);
    const OpenStream stream = open_for_xgroup(call, options);
    const StreamId id = call[4] == "$" ? stream->info().last_id : parse_id(call, call[4]);
    if (ConsumerGroup::find(*stream, call[3])) {
        call.fail("BUSYGROUP Consumer Group name already exists");
    } else if (check_name(call, call[3]) && call.is_ok()) {
        ConsumerGroup::create(
            *stream, call[3], {.last_delivered_id = id, .entries_read = options.entries_read});
        call.store(stream, Event::kXgroupCreate);
        call.reply().ok();
    }
}

void xgroup_setid(CollectionCall& call) {
    const GroupOptions options = parse_group_options(call, /*may_make_stream=*/false);
    const OpenStream stream = open_for_xgroup(call);
    std::optional<ConsumerGroup> group = require_named_group(call, stream);
    const ByteView text = call[4];
    const StreamId id = text == "$"                  ? stream->info().last_id
                        : text == "-" || text == "+" ? parse_start_id(call, text)
                                                     : parse_id(call, text);
    if (group && call.is_ok()) {
        group->set_position({.last_delivered_id = id, .entries_read = options.entries_read});
        call.store(stream, Event::kXgroupSetid);
        call.reply().ok();
    }
}

void xgroup_destroy(CollectionCall& call) {
    const OpenStream stream = open_for_xgroup(call);
    std::optional<ConsumerGroup> group = ConsumerGroup::find(*stream, call[3]);
    if (group) {
        group->destroy();
        call.store(stream, Event::kXgroupDestroy);
    }
    call.integer(group ? 1 : 0);
}

void xgroup_createconsumer(CollectionCall& call) {
    const OpenStream stream = open_for_xgroup(call);
    std::optional<ConsumerGroup> group = require_named_group(call, stream);
    const bool is_new = group && check_name(call, call[4]) && !group->find_consumer(call[4]);
    if (is_new) {
        ConsumerAttempt(call, *group, call[4]).store(stream);
    }
    call.integer(is_new ? 1 : 0);
}

void xgroup_delconsumer(CollectionCall& call) {
    const OpenStream stream = open_for_xgroup(call);
    std::optional<ConsumerGroup> group = require_named_group(call, stream);
    // All pending entries of a group are one range, which is dropped at once.
    if (const std::uint64_t count = group ? group->pending_count(call[4]) : 0;
        count > 0 && count < group->pending_count()) {
        call.expect_changes(stream, count);
    }
    const std::optional<std::uint64_t> pending_count =
        group ? group->erase_consumer(call[4], [&call] { return call.keep_running(); })
              : std::nullopt;
    if (pending_count) {
        call.store(stream, Event::kXgroupDelconsumer);
    }
    call.integer(pending_count.value_or(0));
}

// clang-format off
constexpr auto kXgroupSubcommands = std::to_array<Subcommand>({
    {"create", -5, on_collections<xgroup_create>,
     "Creates a group that reads the entries after an id; MKSTREAM also creates the stream", {}, kFlagDenyOom},
    {"createconsumer", 5, on_collections<xgroup_createconsumer>,
     "Adds a consumer to a group, unless it exists", {}, kFlagDenyOom},
    {"delconsumer", 5, on_collections<xgroup_delconsumer>,
     "Deletes a consumer and its pending entries, and counts those"},
    {"destroy", 4, on_collections<xgroup_destroy>,
     "Deletes a group with its consumers and pending entries"},
    {"setid", -5, on_collections<xgroup_setid>, "Sets the id after which a group continues to read"},
    kHelp,
});
// clang-format on

// ---- XACK and XPENDING ----

void xack(CollectionCall& call) {
    const OpenStream stream = call.open_stream(call[1], Use::kWrite);
    std::optional<ConsumerGroup> group = ConsumerGroup::find(*stream, call[2]);
    for (std::size_t at = 3; group && at < call.size(); ++at) {
        parse_id(call, call[at]);
    }
    std::uint64_t count = 0;
    if (group && call.is_ok()) {
        for (std::size_t at = 3; at < call.size() && call.keep_running(); ++at) {
            count += group->erase_pending(parse_id(call, call[at])) ? 1U : 0U;
        }
    }
    if (count > 0) {
        call.store(stream, Event::kNone);
    }
    call.integer(count);
}

void reply_pending_summary(CollectionCall& call, ConsumerGroup& group) {
    call.reply().array(4);
    call.integer(group.pending_count());
    const std::optional<PendingEntry> first = group.find_pending_from(StreamId());
    if (!first) {
        call.reply().null();
        call.reply().null();
        call.reply().null_array();
        return;
    }
    reply_id(call, first->id);
    reply_id(call, group.last_pending_id());
    LateHeader header(call);
    std::size_t shown = 0;
    for (auto consumer = group.find_consumer_from({}); consumer && call.keep_running();
         consumer = group.find_consumer_from(collection::name_after(consumer->name))) {
        if (const std::uint64_t count = group.pending_count(consumer->name); count > 0) {
            call.reply().array(2);
            call.reply().bulk(consumer->name);
            call.reply().bulk(std::to_string(count));
            ++shown;
        }
    }
    header.array(shown);
}

struct PendingQuery {
    std::uint64_t idle_ms_min = 0;
    std::uint64_t count_max = 0;
    StreamId start{};
    StreamId end{};
    std::optional<ByteView> consumer{};
};

PendingQuery parse_pending_query(CollectionCall& call) {
    const bool has_idle = call.is_option(3, "idle", 2);
    const std::uint64_t idle_ms_min = has_idle ? parse_amount(call, 4) : 0;
    const std::size_t at = has_idle ? 5 : 3;
    if (call.size() != at + 3 && call.size() != at + 4) {
        call.fail(kSyntaxError);
        return {};
    }
    return {.idle_ms_min = idle_ms_min,
            .count_max = parse_amount(call, at + 2),
            .start = parse_start_id(call, call[at]),
            .end = parse_end_id(call, call[at + 1]),
            .consumer = call.size() == at + 4 ? std::optional(call[at + 3]) : std::nullopt};
}

void xpending(CollectionCall& call) {
    const bool is_summary = call.size() == 3;
    const PendingQuery query = is_summary ? PendingQuery() : parse_pending_query(call);
    auto group = require_group(call, call.open_stream(call[1], Use::kRead), call[2]);
    if (!group) {
        return;
    }
    if (is_summary) {
        reply_pending_summary(call, *group);
        return;
    }
    LateHeader header(call);
    std::size_t shown = 0;
    for (auto entry = group->find_pending_from(query.start, query.consumer);
         entry && entry->id <= query.end && shown < query.count_max && call.keep_running();
         entry = group->find_pending_from(entry->id.next(), query.consumer)) {
        if (const std::uint64_t idle_ms = ms_since(call, entry->delivered_at_ms);
            idle_ms >= query.idle_ms_min) {
            call.reply().array(4);
            reply_id(call, entry->id);
            call.reply().bulk(entry->consumer);
            call.integer(idle_ms);
            call.integer(entry->delivery_count);
            ++shown;
        }
    }
    header.array(shown);
}

// ---- XCLAIM and XAUTOCLAIM ----

struct ClaimOptions {
    std::uint64_t idle_ms_min = 0;
    std::uint64_t delivered_at_ms = 0;
    std::optional<std::uint64_t> delivery_count{};
    bool shows_only_ids = false;
    // Only XCLAIM has these.
    bool creates_entries = false;
    StreamId last_id{};
};

enum class Claimed : std::uint8_t { kNo, kYes, kDeleted };

// Gives pending entries to the consumer in argument 3, and writes them to the reply.
class Claimer {
public:
    Claimer(CollectionCall& call,
            OpenStream stream,
            ConsumerGroup& group,
            const ClaimOptions& options)
        : attempt(call, group, call[3]),
          call_(call),
          stream_(stream),
          group_(group),
          options_(options) {}

    // A pending entry that the stream no longer has is erased. `old` is nullopt if it is not pending.
    Claimed claim(StreamId id, const std::optional<PendingEntry>& old) {
        const std::optional<collection::StreamFields> fields = stream_->find(id);
        if (!fields && old) {
            group_.erase_pending(id);
            attempt.note_change();
            return Claimed::kDeleted;
        }
        if (!fields || (old ? ms_since(call_, old->delivered_at_ms) < options_.idle_ms_min
                            : !options_.creates_entries)) {
            return Claimed::kNo;
        }
        if (options_.shows_only_ids) {
            reply_id(call_, id);
        } else {
            reply_entry(call_, id, *fields);
        }
        const std::uint64_t count =
            (old ? old->delivery_count : 1) + (options_.shows_only_ids ? 0 : 1);
        group_.put_pending({.id = id,
                            .consumer = Bytes(call_[3]),
                            .delivered_at_ms = options_.delivered_at_ms,
                            .delivery_count = options_.delivery_count.value_or(count)});
        attempt.note_success();
        return Claimed::kYes;
    }

    ConsumerAttempt attempt;

private:
    CollectionCall& call_;
    OpenStream stream_;
    ConsumerGroup& group_;
    const ClaimOptions& options_;
};

std::int64_t parse_claim_number(CollectionCall& call, std::size_t at, std::string_view what) {
    const std::optional<std::int64_t> number = parse_int64(call[at]);
    if (!number) {
        call.fail("ERR Invalid " + std::string(what) + " argument for " + upper_case(call.name()));
    }
    return number.value_or(0);
}

ClaimOptions parse_idle_time(CollectionCall& call) {
    const std::int64_t idle_ms = parse_claim_number(call, 4, "min-idle-time");
    return {.idle_ms_min = static_cast<std::uint64_t>(std::max<std::int64_t>(idle_ms, 0)),
            .delivered_at_ms = call.now_ms()};
}

// A time that is negative or in the future counts as now, since the client's clock may be ahead.
void take_xclaim_options(CollectionCall& call, std::size_t at, ClaimOptions& options) {
    constexpr std::size_t kQuotedBytesMax = 128;
    const std::uint64_t now_ms = call.now_ms();
    const auto take_number = [&](std::string_view what) {
        return static_cast<std::uint64_t>(parse_claim_number(call, ++at, what));
    };
    for (; at < call.size(); ++at) {
        if (call.is_option(at, "force")) {
            options.creates_entries = true;
        } else if (call.is_option(at, "justid")) {
            options.shows_only_ids = true;
        } else if (call.is_option(at, "idle", 1)) {
            options.delivered_at_ms = std::min(now_ms - take_number("IDLE option"), now_ms);
        } else if (call.is_option(at, "time", 1)) {
            options.delivered_at_ms = std::min(take_number("TIME option"), now_ms);
        } else if (call.is_option(at, "retrycount", 1)) {
            const std::uint64_t count = take_number("RETRYCOUNT option");
            options.delivery_count =
                count <= collection::kStreamCountMax ? std::optional(count) : std::nullopt;
        } else if (call.is_option(at, "lastid", 1)) {
            options.last_id = parse_id(call, call[++at]);
        } else {
            call.fail("ERR Unrecognized XCLAIM option '" +
                      std::string(call[at].substr(0, kQuotedBytesMax)) + "'");
            return;
        }
    }
}

void xclaim(CollectionCall& call) {
    constexpr std::size_t kFirstId = 5;
    const OpenStream stream = call.open_stream(call[1], Use::kReadWrite);
    std::optional<ConsumerGroup> group = require_group(call, stream, call[2]);
    ClaimOptions options = parse_idle_time(call);
    std::size_t ids_end = kFirstId;
    while (ids_end < call.size() && collection::parse_stream_id(call[ids_end])) {
        ++ids_end;
    }
    take_xclaim_options(call, ids_end, options);
    if (!group || !check_name(call, call[3]) || !call.is_ok()) {
        return;
    }
    Claimer claimer(call, stream, *group, options);
    if (options.last_id > group->position().last_delivered_id) {
        group->set_position(
            {.last_delivered_id = options.last_id, .entries_read = group->position().entries_read});
        claimer.attempt.note_change();
    }
    LateHeader header(call);
    std::size_t count = 0;
    for (std::size_t at = kFirstId; at < ids_end && call.keep_running(); ++at) {
        const StreamId id = parse_id(call, call[at]);
        count += claimer.claim(id, group->find_pending(id)) == Claimed::kYes ? 1U : 0U;
    }
    header.array(count);
    claimer.attempt.store(stream);
}

// Returns: the COUNT.
std::size_t take_xautoclaim_options(CollectionCall& call, ClaimOptions& options) {
    constexpr std::int64_t kDefaultCount = 100;
    constexpr std::int64_t kCountMax = INT64_MAX / 16;
    std::int64_t count = kDefaultCount;
    for (std::size_t at = 6; at < call.size(); ++at) {
        if (call.is_option(at, "justid")) {
            options.shows_only_ids = true;
        } else if (!call.is_option(at, "count", 1)) {
            call.fail(kSyntaxError);
        } else if (count = parse_int64(call[++at]).value_or(0); count < 1 || count > kCountMax) {
            call.fail("ERR COUNT must be > 0");
        }
    }
    return static_cast<std::size_t>(count);
}

void xautoclaim(CollectionCall& call) {
    constexpr std::size_t kExaminedPerCount = 10;
    ClaimOptions options = parse_idle_time(call);
    const StreamId start = parse_start_id(call, call[5]);
    const std::size_t count_max = take_xautoclaim_options(call, options);
    const OpenStream stream = call.open_stream(call[1], Use::kReadWrite);
    std::optional<ConsumerGroup> group = require_group(call, stream, call[2]);
    if (!group || !check_name(call, call[3])) {
        return;
    }
    Claimer claimer(call, stream, *group, options);
    LateHeader header(call);
    std::size_t count = 0;
    std::vector<StreamId> deleted;
    std::optional<PendingEntry> entry = group->find_pending_from(start);
    for (std::size_t left = count_max * kExaminedPerCount;
         entry && left > 0 && count + deleted.size() < count_max && call.keep_running();
         --left, entry = group->find_pending_from(entry->id.next())) {
        const Claimed claimed = claimer.claim(entry->id, entry);
        count += claimed == Claimed::kYes ? 1U : 0U;
        if (claimed == Claimed::kDeleted) {
            deleted.push_back(entry->id);
        }
    }
    header.insert([&](ReplyWriter& reply) {
        reply.array(3);
        reply.bulk(to_string(entry ? entry->id : StreamId()));
        reply.array(count);
    });
    call.reply().array(deleted.size());
    for (const StreamId id : deleted) {
        reply_id(call, id);
    }
    claimer.attempt.store(stream);
}

}  // namespace

CommandRows stream_group_commands() {
    // clang-format off
    return {
        {"xack", -4, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<xack>,
         "5.0.0", "Acknowledges entries for a group, and counts those that were pending"},
        {"xautoclaim", -6, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<xautoclaim>,
         "6.2.0", "Scans the pending entries of a group, and gives idle ones to a consumer"},
        {"xclaim", -6, kWrite, kFastChange, kOneKey, Permission::kKeys, on_collections<xclaim>,
         "5.0.0", "Gives the named pending entries to a consumer if they are idle"},
        {"xgroup", -2, kWrite, kSlowChange, kKeyAfterSubcommand, Permission::kKeys, run_subcommand,
         "5.0.0", "Subcommands that manage the consumer groups of a stream", kXgroupSubcommands},
        {"xpending", -3, kRead, kSlowRead, kOneKey, Permission::kKeys, on_collections<xpending>,
         "5.0.0", "Summarizes or lists the entries that a group has read and not acknowledged"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
