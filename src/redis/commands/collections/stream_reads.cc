// XREAD and XREADGROUP, which read several streams and can wait for entries.
#include <algorithm>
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
using collection::StreamId;

// ---- arguments ----

// The first half of the arguments after STREAMS. A group or consumer may also have that name.
KeyRun find_stream_keys(Arguments arguments) {
    for (std::size_t at = 1; at < arguments.size(); ++at) {
        if (equals_ignoring_case(arguments[at], "streams")) {
            const std::size_t rest = arguments.size() - at - 1;
            return {.first = at + 1, .count = rest % 2 == 0 ? rest / 2 : 0};
        }
        at += equals_ignoring_case(arguments[at], "group") ? 2U : 0U;
    }
    return {};
}

struct StreamRead {
    bool is_of_group = false;
    KeyRun keys{};  // their ids follow them
    std::uint64_t count_max = collection::kStreamCountMax;
    std::optional<Duration> timeout{};
    std::optional<ByteView> group{};
    ByteView consumer{};
    bool is_acknowledged = false;  // NOACK
};

Duration parse_block_timeout(CollectionCall& call, ByteView text) {
    const std::optional<std::int64_t> ms = parse_int64(text);
    if (!ms || *ms < 0) {
        call.fail(ms ? "ERR timeout is negative" : "ERR timeout is not an integer or out of range");
        return {};
    }
    return wait_timeout_of(static_cast<std::uint64_t>(*ms));
}

void check_group_option(CollectionCall& call, const StreamRead& read, std::string_view option) {
    if (!read.is_of_group) {
        call.fail("ERR The " + std::string(option) +
                  " option is only supported by XREADGROUP. You called XREAD instead.");
    }
}

StreamRead parse_stream_read(CollectionCall& call, bool is_of_group) {
    StreamRead read{.is_of_group = is_of_group, .keys = find_stream_keys(call.arguments())};
    std::size_t at = 1;
    for (; at < call.size() && !call.is_option(at, "streams", 1); ++at) {
        if (call.is_option(at, "block", 1)) {
            read.timeout = parse_block_timeout(call, call[++at]);
        } else if (call.is_option(at, "count", 1)) {
            const std::uint64_t count = parse_amount(call, ++at);
            read.count_max = count > 0 ? count : collection::kStreamCountMax;
        } else if (call.is_option(at, "group", 2)) {
            check_group_option(call, read, "GROUP");
            read.group = call[++at];
            read.consumer = call[++at];
        } else if (call.is_option(at, "noack")) {
            check_group_option(call, read, "NOACK");
            read.is_acknowledged = true;
        } else {
            call.fail(kSyntaxError);
        }
    }
    if (at == call.size()) {
        call.fail(kSyntaxError);
    } else if (read.keys.count == 0) {
        call.fail("ERR Unbalanced '" + std::string(call.name()) +
                  "' list of streams: for each stream key an ID" +
                  (is_of_group ? " or '>'" : ", '+', or '$'") + " must be specified.");
    } else if (is_of_group && !read.group) {
        call.fail("ERR Missing GROUP option for XREADGROUP");
    }
    return read;
}

// Returns: as CollectionCall::declare_wait().
bool declare_stream_wait(CollectionCall& call, const StreamRead& read) {
    if (!read.timeout) {
        return call.declare_wait(std::nullopt);
    }
    return call.declare_wait(WaitRule{.first_key = read.keys.first,
                                      .key_count = read.keys.count,
                                      .kind = mvcc::ValueKind::kStream,
                                      .timeout = *read.timeout,
                                      .group = read.group.value_or(""),
                                      .only_reads = !read.is_of_group});
}

// ---- the reply ----

// Each stream that has a result, with its entries.
class StreamsReply {
public:
    explicit StreamsReply(CollectionCall& call)
        : call_(call), header_(call), is_map_(call.reply().protocol() == Protocol::kResp3) {}

    // The array of its entries must follow.
    void add(ByteView key) {
        if (!is_map_) {
            call_.reply().array(2);
        }
        call_.reply().bulk(key);
        ++count_;
    }
    void finish() {
        if (count_ == 0) {
            call_.reply().null_array();
        } else {
            header_.insert(
                [this](ReplyWriter& to) { is_map_ ? to.map(count_) : to.array(count_); });
        }
    }

private:
    CollectionCall& call_;
    LateHeader header_;
    bool is_map_;
    std::size_t count_ = 0;
};

// ---- XREAD ----

void xread(CollectionCall& call) {
    const StreamRead read = parse_stream_read(call, /*is_of_group=*/false);
    if (!declare_stream_wait(call, read)) {
        return;
    }
    StreamsReply reply(call);
    std::vector<std::string> ids;  // for later attempts, in which `$` would skip entries
    for (std::size_t i = 0; i < read.keys.count && call.keep_running() && call.is_ok(); ++i) {
        const ByteView key = call[read.keys.first + i];
        const ByteView text = call[read.keys.first + read.keys.count + i];
        const OpenStream stream(call.open_waited(key, Use::kRead, mvcc::ValueKind::kStream));
        if (text == ">") {
            call.fail(
                "ERR The > ID can be specified only when calling XREADGROUP using the GROUP "
                "<group> <consumer> option.");
        }
        const StreamId after =
            text == "$" || text == "+" ? stream->info().last_id : parse_id(call, text);
        collection::Range range = stream->range_after(after);
        if (text == "+" && stream->size() > 0) {
            range = {.first = stream->size() - 1, .count = 1};
        }
        range.count = std::min(range.count, read.count_max);
        if (range.count > 0) {
            reply.add(key);
            reply_entries(call, stream, range);
        } else if (read.timeout && !call.is_retry()) {
            ids.push_back(text == "$" ? to_string(after) : std::string(text));
        }
        call.close_keys();
    }
    if (ids.size() == read.keys.count) {
        std::vector<ByteView> arguments(call.arguments().begin(), call.arguments().end());
        std::ranges::copy_backward(ids, arguments.end());
        call.retry_with(arguments);
    }
    reply.finish();
}

// ---- XREADGROUP ----

// One stream of the command.
struct GroupSource {
    OpenStream stream;
    std::optional<ConsumerGroup> group{};  // nullopt: the call has failed
    // The consumer's pending entries after this id are read again. Nullopt: new entries are read.
    std::optional<StreamId> history_after{};
};

GroupSource open_group_source(CollectionCall& call, const StreamRead& read, std::size_t number) {
    GroupSource source{.stream = call.open_stream(call[read.keys.first + number], Use::kReadWrite)};
    const bool is_gone = call.is_retry() && !source.stream->exists();
    source.group = require_group(call,
                                 source.stream,
                                 read.group.value_or(""),
                                 is_gone ? " in XREADGROUP: the stream key no longer exists"
                                         : " in XREADGROUP with GROUP option");
    if (const ByteView text = call[read.keys.first + read.keys.count + number];
        text == "$" || text == "+") {
        call.fail("ERR The " + Bytes(text) +
                  " ID is meaningless in the context of XREADGROUP: you want to read the "
                  "history of this consumer by specifying a proper ID, or use the > ID to get new "
                  "messages. The " +
                  Bytes(text) + " ID would just return an empty result set.");
    } else if (text != ">") {
        source.history_after = parse_id(call, text);
    }
    return source;
}

// An entry that the stream no longer has is shown without fields, and stays pending.
void reply_history(CollectionCall& call,
                   const StreamRead& read,
                   GroupSource& source,
                   ConsumerAttempt& attempt) {
    ConsumerGroup& group = *source.group;
    LateHeader header(call);
    std::size_t count = 0;
    for (auto entry = group.find_pending_from(source.history_after->next(), read.consumer);
         entry && count < read.count_max && call.keep_running();
         ++count, entry = group.find_pending_from(entry->id.next(), read.consumer)) {
        if (const std::optional<collection::StreamFields> fields = source.stream->find(entry->id)) {
            reply_entry(call, entry->id, *fields);
            entry->delivered_at_ms = call.now_ms();
            ++entry->delivery_count;
            group.put_pending(*entry);
            attempt.note_change();
        } else {
            call.reply().array(2);
            reply_id(call, entry->id);
            call.reply().null_array();
        }
    }
    header.array(count);
}

void read_for_group(CollectionCall& call,
                    const StreamRead& read,
                    GroupSource& source,
                    StreamsReply& reply) {
    ConsumerGroup& group = *source.group;
    const std::uint64_t new_count =
        source.history_after ? 0
                             : source.stream->range_after(group.position().last_delivered_id).count;
    // A retry that finds nothing writes nothing, or the waiting consumers would keep waking each other.
    if (new_count == 0 && call.is_retry()) {
        return;
    }
    ConsumerAttempt attempt(call, group, read.consumer);
    const ByteView key = static_cast<OpenKey&>(source.stream).key();
    if (source.history_after) {
        reply.add(key);
        reply_history(call, read, source, attempt);
    } else if (new_count > 0) {
        reply.add(key);
        call.reply().array(std::min(new_count, read.count_max));
        group.deliver(
            {.count_max = read.count_max,
             .consumer = read.is_acknowledged ? std::nullopt : std::optional(read.consumer),
             .now_ms = call.now_ms()},
            [&call](StreamId id, collection::StreamFields fields) {
                return reply_entry(call, id, fields);
            });
        read.is_acknowledged ? attempt.note_change() : attempt.note_success();
    }
    attempt.store(source.stream);
}

void xreadgroup(CollectionCall& call) {
    const StreamRead read = parse_stream_read(call, /*is_of_group=*/true);
    if (!check_name(call, read.consumer) || !declare_stream_wait(call, read)) {
        return;
    }
    // An error must come before the first write. A key may be named twice, so each is opened again.
    for (std::size_t i = 0; read.keys.count > 1 && i < read.keys.count && call.is_ok(); ++i) {
        open_group_source(call, read, i);
        call.close_keys();
    }
    StreamsReply reply(call);
    for (std::size_t i = 0; i < read.keys.count && call.keep_running(); ++i) {
        GroupSource source = open_group_source(call, read, i);
        if (!call.is_ok()) {
            return;
        }
        read_for_group(call, read, source, reply);
        call.close_keys();
    }
    reply.finish();
}

}  // namespace

CommandRows stream_read_commands() {
    constexpr KeySpec kKeysAfterStreams{.find = find_stream_keys};
    // clang-format off
    return {
        {"xread", -4, kRead, kSlowRead | kFlagBlocks, kKeysAfterStreams, Permission::kKeys, on_collections<xread>,
         "5.0.0", "Reads the entries after an id from each of several streams; BLOCK waits for one"},
        {"xreadgroup", -7, kWrite, kSlowChange | kFlagBlocks, kKeysAfterStreams, Permission::kKeys, on_collections<xreadgroup>,
         "5.0.0", "Delivers new or pending entries to a consumer of a group; BLOCK waits for a new one"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
