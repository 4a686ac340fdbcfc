#include "redis/commands/collections/stream_call.h"

#include <algorithm>
#include <utility>

#include "collection/stream_transfer.h"
#include "redis/command_rows.h"

namespace kvstore::redis {
namespace {

using collection::ConsumerGroup;
using collection::StreamId;

constexpr std::uint64_t kSeenTimeStepMs = 1000;
// Of an argument in an error.
constexpr std::size_t kQuotedNameBytesMax = 128;

std::string quoted_name(ByteView name) {
    return "'" + std::string(name.substr(0, kQuotedNameBytesMax)) + "'";
}

StreamId parse_interval_id(CollectionCall& call, ByteView text, bool is_start) {
    if (text == "-" || text == "+") {
        return text == "-" ? StreamId() : collection::kStreamIdMax;
    }
    const bool is_excluded = text.starts_with('(');
    std::optional<StreamId> id = collection::parse_stream_id(
        text.substr(is_excluded ? 1 : 0), is_start ? 0 : collection::kStreamIdMax.sequence);
    if (!id) {
        call.fail(kInvalidStreamId);
    } else if (is_excluded) {
        id = is_start ? id->next() : id->previous();
    }
    if (!id) {
        call.fail(is_start ? "ERR invalid start ID for the interval"
                           : "ERR invalid end ID for the interval");
    }
    return id.value_or(StreamId());
}

}  // namespace

// ---- arguments ----

StreamId parse_id(CollectionCall& call, ByteView text) {
    const std::optional<StreamId> id = collection::parse_stream_id(text);
    if (!id) {
        call.fail(kInvalidStreamId);
    }
    return id.value_or(StreamId());
}

StreamId parse_start_id(CollectionCall& call, ByteView text) {
    return parse_interval_id(call, text, /*is_start=*/true);
}

StreamId parse_end_id(CollectionCall& call, ByteView text) {
    return parse_interval_id(call, text, /*is_start=*/false);
}

std::uint64_t parse_amount(CollectionCall& call, std::size_t at) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(call.integer_at(at).value_or(0), 0));
}

void fail_subcommand_syntax(CollectionCall& call) {
    call.fail("ERR unknown subcommand or wrong number of arguments for " + quoted_name(call[1]) +
              ". Try " + upper_case(call.name()) + " HELP.");
}

// ---- groups ----

std::optional<ConsumerGroup> require_group(CollectionCall& call,
                                           OpenStream stream,
                                           ByteView name,
                                           std::string_view suffix) {
    std::optional<ConsumerGroup> group = ConsumerGroup::find(*stream, name);
    if (!group) {
        call.fail("NOGROUP No such key " + quoted_name(static_cast<OpenKey&>(stream).key()) +
                  " or consumer group " + quoted_name(name) + std::string(suffix));
    }
    return group;
}

std::optional<ConsumerGroup> require_named_group(CollectionCall& call, OpenStream stream) {
    std::optional<ConsumerGroup> group = ConsumerGroup::find(*stream, call[3]);
    if (!group) {
        call.fail("NOGROUP No such consumer group " + quoted_name(call[3]) + " for key name " +
                  quoted_name(call[2]));
    }
    return group;
}

bool check_name(CollectionCall& call, ByteView name) {
    const Status status = collection::check_stream_name(name);
    if (!status.ok()) {
        call.fail(error_text(status));
    }
    return status.ok();
}

ConsumerAttempt::ConsumerAttempt(CollectionCall& call, ConsumerGroup& group, ByteView name)
    : call_(call), group_(group) {
    if (std::optional<collection::Consumer> known = group.find_consumer(name)) {
        consumer_ = *std::move(known);
    } else {
        consumer_.name = name;
        is_new_ = group.put_consumer(consumer_);
    }
}

void ConsumerAttempt::note_success() {
    has_changed_ = true;
    consumer_.active_at_ms = call_.now_ms();
}

void ConsumerAttempt::store(OpenStream stream) {
    if (is_new_ || has_changed_ || ms_since(call_, consumer_.seen_at_ms) >= kSeenTimeStepMs) {
        consumer_.seen_at_ms = call_.now_ms();
        group_.put_consumer(consumer_);
        call_.store(stream,
                    is_new_ ? collection::Event::kXgroupCreateconsumer : collection::Event::kNone);
    }
}

std::uint64_t ms_since(CollectionCall& call, std::uint64_t time_ms) {
    return std::max(call.now_ms() - call.read_age_ms(), time_ms) - time_ms;
}

// ---- replies ----

void reply_id(CollectionCall& call, StreamId id) {
    call.reply().bulk(to_string(id));
}

bool reply_entry(CollectionCall& call, StreamId id, collection::StreamFields fields) {
    call.reply().array(2);
    reply_id(call, id);
    reply_texts(call.reply(), fields);
    return call.keep_running();
}

void reply_entries(CollectionCall& call,
                   OpenStream stream,
                   collection::Range range,
                   collection::Direction direction) {
    call.reply().array(range.count);
    stream->visit(range, direction, [&call](StreamId id, collection::StreamFields fields) {
        return reply_entry(call, id, fields);
    });
}

}  // namespace kvstore::redis
