// XINFO.
#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "redis/commands/collections/families.h"
#include "redis/commands/collections/stream_call.h"

namespace kvstore::redis {
namespace {

using collection::Consumer;
using collection::ConsumerGroup;
using collection::StreamId;

// One pair of a map. Nullopt is null.
void reply_count_pair(CollectionCall& call,
                      std::string_view name,
                      std::optional<std::uint64_t> count) {
    call.reply().bulk(name);
    count ? call.integer(*count) : call.reply().null();
}

// These two write an array with what `write` writes for each.

void reply_groups(CollectionCall& call, OpenStream stream, Callback<void(ConsumerGroup&)> write) {
    call.reply().array(stream->group_count());
    for (auto group = ConsumerGroup::find_from(*stream, {}); group && call.keep_running();
         group = ConsumerGroup::find_from(*stream, collection::name_after(group->name()))) {
        write(*group);
    }
}

void reply_consumers(CollectionCall& call,
                     ConsumerGroup& group,
                     Callback<void(const Consumer&)> write) {
    call.reply().array(group.consumer_count());
    for (auto consumer = group.find_consumer_from({}); consumer && call.keep_running();
         consumer = group.find_consumer_from(collection::name_after(consumer->name))) {
        write(*consumer);
    }
}

OpenStream open_for_xinfo(CollectionCall& call) {
    const OpenStream stream = call.open_stream(call[2], Use::kRead);
    if (!stream->exists()) {
        call.fail("ERR no such key");
    }
    return stream;
}

// Three pairs.
void reply_position(CollectionCall& call, ConsumerGroup& group) {
    call.reply().pair("last-delivered-id", to_string(group.position().last_delivered_id));
    reply_count_pair(call, "entries-read", group.position().entries_read);
    reply_count_pair(call, "lag", group.lag());
}

void xinfo_groups(CollectionCall& call) {
    reply_groups(call, open_for_xinfo(call), [&call](ConsumerGroup& group) {
        call.reply().map(6);
        call.reply().pair("name", group.name());
        reply_count_pair(call, "consumers", group.consumer_count());
        reply_count_pair(call, "pending", group.pending_count());
        reply_position(call, group);
    });
}

void xinfo_consumers(CollectionCall& call) {
    std::optional<ConsumerGroup> group = require_named_group(call, open_for_xinfo(call));
    if (!group) {
        return;
    }
    reply_consumers(call, *group, [&](const Consumer& consumer) {
        const std::optional<std::uint64_t> active = consumer.active_at_ms;
        call.reply().map(4);
        call.reply().pair("name", consumer.name);
        reply_count_pair(call, "pending", group->pending_count(consumer.name));
        reply_count_pair(call, "idle", ms_since(call, consumer.seen_at_ms));
        call.reply().pair("inactive",
                          active ? static_cast<std::int64_t>(ms_since(call, *active)) : -1);
    });
}

// Two pairs: the number of pending entries, and the first of them.
void reply_pending_pairs(CollectionCall& call,
                         ConsumerGroup& group,
                         std::optional<ByteView> consumer,
                         std::uint64_t count_max) {
    reply_count_pair(call, "pel-count", group.pending_count(consumer));
    call.reply().bulk("pending");
    LateHeader header(call);
    std::size_t shown = 0;
    for (auto entry = group.find_pending_from(StreamId(), consumer);
         entry && shown < count_max && call.keep_running();
         ++shown, entry = group.find_pending_from(entry->id.next(), consumer)) {
        call.reply().array(consumer ? 3 : 4);
        reply_id(call, entry->id);
        if (!consumer) {
            call.reply().bulk(entry->consumer);
        }
        call.integer(entry->delivered_at_ms);
        call.integer(entry->delivery_count);
    }
    header.array(shown);
}

void reply_full_group(CollectionCall& call, ConsumerGroup& group, std::uint64_t count_max) {
    call.reply().map(7);
    call.reply().pair("name", group.name());
    reply_position(call, group);
    reply_pending_pairs(call, group, std::nullopt, count_max);
    call.reply().bulk("consumers");
    reply_consumers(call, group, [&](const Consumer& consumer) {
        const std::optional<std::uint64_t> active = consumer.active_at_ms;
        call.reply().map(5);
        call.reply().pair("name", consumer.name);
        reply_count_pair(call, "seen-time", consumer.seen_at_ms);
        call.reply().pair("active-time", active ? static_cast<std::int64_t>(*active) : -1);
        reply_pending_pairs(call, group, consumer.name, count_max);
    });
}

// Returns: the most entries that each list of FULL shows; nullopt: without FULL.
std::optional<std::uint64_t> parse_full_option(CollectionCall& call) {
    constexpr std::uint64_t kDefaultCount = 10;
    if (call.size() == 3) {
        return std::nullopt;
    }
    const bool has_count = call.size() == 6 && call.is_option(4, "count");
    if (!call.is_option(3, "full") || (call.size() != 4 && !has_count)) {
        fail_subcommand_syntax(call);
    }
    const std::int64_t count = has_count ? call.integer_at(5).value_or(-1) : -1;
    if (count == 0) {
        return collection::kStreamCountMax;
    }
    return count < 0 ? kDefaultCount : static_cast<std::uint64_t>(count);
}

void reply_entry_pair(CollectionCall& call, OpenStream stream, std::string_view name, StreamId id) {
    call.reply().bulk(name);
    if (const std::optional<collection::StreamFields> fields = stream->find(id)) {
        reply_entry(call, id, *fields);
    } else {
        call.reply().null();
    }
}

void xinfo_stream(CollectionCall& call) {
    // There is no radix tree. Its sizes are estimated from the default size of Redis' nodes.
    constexpr std::uint64_t kNodeEntries = 100;
    const OpenStream stream = open_for_xinfo(call);
    const std::optional<std::uint64_t> count_max = parse_full_option(call);
    const std::uint64_t node_count = (stream->size() + kNodeEntries - 1) / kNodeEntries;
    call.reply().map(count_max ? 9 : 10);
    reply_count_pair(call, "length", stream->size());
    reply_count_pair(call, "radix-tree-keys", node_count);
    reply_count_pair(call, "radix-tree-nodes", node_count + 1);
    call.reply().pair("last-generated-id", to_string(stream->info().last_id));
    call.reply().pair("max-deleted-entry-id", to_string(stream->info().max_deleted_id));
    reply_count_pair(call, "entries-added", stream->info().entries_added);
    call.reply().pair("recorded-first-entry-id", to_string(stream->first_entry_id()));
    if (!count_max) {
        reply_count_pair(call, "groups", stream->group_count());
        reply_entry_pair(call, stream, "first-entry", stream->first_entry_id());
        reply_entry_pair(call, stream, "last-entry", stream->last_entry_id());
        return;
    }
    call.reply().bulk("entries");
    reply_entries(call, stream, {.count = std::min(stream->size(), *count_max)});
    call.reply().bulk("groups");
    reply_groups(
        call, stream, [&](ConsumerGroup& group) { reply_full_group(call, group, *count_max); });
}

// clang-format off
constexpr auto kXinfoSubcommands = std::to_array<Subcommand>({
    {"consumers", 4, on_collections<xinfo_consumers>,
     "Lists the consumers of a group, with their numbers of pending entries and idle times"},
    {"groups", 3, on_collections<xinfo_groups>,
     "Lists the groups of a stream, with their positions and lags"},
    {"stream", -3, on_collections<xinfo_stream>,
     "Describes a stream; FULL adds its entries, groups and consumers"},
    kHelp,
});
// clang-format on

}  // namespace

CommandRows stream_info_commands() {
    // clang-format off
    return {
        {"xinfo", -2, kRead, kSlowRead, kKeyAfterSubcommand, Permission::kKeys, run_subcommand,
         "5.0.0", "Subcommands that describe a stream, its groups and their consumers", kXinfoSubcommands},
    };
    // clang-format on
}

}  // namespace kvstore::redis
