// The arguments and replies that the commands on streams share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "collection/consumer_group.h"
#include "collection/stream.h"
#include "redis/programs/collection_call.h"

namespace kvstore::redis {

// ---- arguments ----
// If one is wrong, the error is the reply, and the result is of no use.

inline constexpr std::string_view kInvalidStreamId =
    "ERR Invalid stream ID specified as stream command argument";

collection::StreamId parse_id(CollectionCall& call, ByteView text);
// These two also read `-` and `+`, and exclude an id that follows `(`.
[[nodiscard]] collection::StreamId parse_start_id(CollectionCall& call, ByteView text);
[[nodiscard]] collection::StreamId parse_end_id(CollectionCall& call, ByteView text);
// A negative number counts as 0.
[[nodiscard]] std::uint64_t parse_amount(CollectionCall& call, std::size_t at);

void fail_subcommand_syntax(CollectionCall& call);

// ---- groups ----

// Nullopt: there is none, and the reply is NOGROUP, followed by `suffix`.
[[nodiscard]] std::optional<collection::ConsumerGroup> require_group(CollectionCall& call,
                                                                     OpenStream stream,
                                                                     ByteView name,
                                                                     std::string_view suffix = {});
// The same for a subcommand, whose third argument is the name. Its error has another text.
[[nodiscard]] std::optional<collection::ConsumerGroup> require_named_group(CollectionCall& call,
                                                                           OpenStream stream);
// Whether a group or consumer may have this name. If not, the error is the reply.
[[nodiscard]] bool check_name(CollectionCall& call, ByteView name);

// One command of a consumer that reads or claims entries. The constructor creates the consumer.
//
// Requires  check_name(). `group` outlives it.
class ConsumerAttempt {
public:
    ConsumerAttempt(CollectionCall& call, collection::ConsumerGroup& group, ByteView name);

    // It has changed the group or a pending entry.
    void note_change() { has_changed_ = true; }
    // An entry has become pending for the consumer.
    void note_success();
    // Updates the consumer's times, and stores the stream. An attempt without a change stores nothing
    // if the consumer was seen within the last second, so polling rarely writes to the log.
    void store(OpenStream stream);

private:
    CollectionCall& call_;
    collection::ConsumerGroup& group_;
    collection::Consumer consumer_;
    bool is_new_ = false;
    bool has_changed_ = false;
};

// 0 for a time in the future.
[[nodiscard]] std::uint64_t ms_since(CollectionCall& call, std::uint64_t time_ms);

// ---- replies ----

void reply_id(CollectionCall& call, collection::StreamId id);
// Returns: as CollectionCall::keep_running().
bool reply_entry(CollectionCall& call, collection::StreamId id, collection::StreamFields fields);
// An array of these entries.
void reply_entries(CollectionCall& call,
                   OpenStream stream,
                   collection::Range range,
                   collection::Direction direction = collection::Direction::kForward);

// An array or map whose length is known only after its elements were written.
class LateHeader {
public:
    explicit LateHeader(CollectionCall& call)
        : reply_(call.reply()), mark_(reply_.bytes().size()) {}

    // Inserts what `write` writes before the elements.
    template <typename Write>
    void insert(Write write) {
        Bytes header;
        ReplyWriter writer(header, reply_.protocol(), /*errors=*/nullptr);
        write(writer);
        reply_.bytes().insert(mark_, header);
    }
    void array(std::size_t count) {
        insert([count](ReplyWriter& header) { header.array(count); });
    }

private:
    ReplyWriter& reply_;
    std::size_t mark_;
};

}  // namespace kvstore::redis
