// What a feed delivers, and its form in JSON.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mvcc/link/link_stamp.h"
#include "mvcc/record.h"
#include "security/permissions.h"

namespace kvstore::feeds {

struct PageChange {
    std::uint64_t number = 0;
    ByteView node{};  // empty: it is deleted
};

// Views its delivery.
struct Event {
    enum class Type : std::uint8_t { kPut, kDelete, kExpire, kClear, kCopy, kCopied };

    [[nodiscard]] bool has_value() const { return type == Type::kPut || type == Type::kCopy; }

    Type type = Type::kPut;
    bool is_last_of_batch = false;
    bool are_items_omitted = false;
    ShardId shard{};
    ByteView key{};
    ByteView end{};         // of kClear: exclusive; empty: to the last key
    mvcc::Record record{};  // without a value, only its version and revision are set
    // Of a linked key. A link also gets tombstones that have replaced nothing, as kDelete.
    std::optional<mvcc::LinkStamp> stamp{};
    // Of a collection, as a JSON array: its changes if `part` is set, or else its elements.
    std::string items{};
    std::optional<std::uint64_t> part{};  // set by a feed of element changes
    bool is_incomplete = false;
    // For an ordered link: the pages that its batch has changed. Nullopt: they are not known, or
    // not all that the copy lacks.
    std::optional<std::vector<PageChange>> pages{};
};

// A delivery ends with the batch that reaches either. A batch is never divided.
struct DeliverySize {
    std::size_t events = 2000;
    std::size_t bytes = 1U << 20U;
};

// Whole batches. A batch is a transaction, or a piece of a copy or of a very large command.
struct Delivery {
    std::vector<Event> events;
    std::size_t bytes = 0;                     // of keys, values and items
    std::optional<security::KeyRange> copied;  // the events are all keys of this range
    Revision copied_at;  // with `copied`: the revision at which its shard was read
    // Everything that was acknowledged when the reader started has been delivered with this.
    bool has_caught_up = false;
    // Everything that was acknowledged before this date has been delivered. 0: it tells no date.
    std::uint64_t complete_ms = 0;
    std::vector<std::shared_ptr<const void>> kept;
};

// Appends the event of the HTTP watch API, with the further members of a feed.
// `site` is the name of this site, or empty.
void append_json(std::string& to, const Event& event, std::string_view site, std::uint64_t now_ms);
// The site that made the change. Empty in a copy.
[[nodiscard]] std::string_view site_of(const Event& event, std::string_view own_site);

}  // namespace kvstore::feeds
