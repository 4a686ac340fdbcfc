// Reads all elements of collections as they were at a revision, for the events of feeds.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "collection/header.h"
#include "feeds/base/feed_position.h"
#include "feeds/read/event.h"
#include "kv/kv.h"

namespace kvstore::feeds {

// Requires: it is a collection.
[[nodiscard]] collection::Type type_of_kind(mvcc::ValueKind kind);

// Runs on  The core of `kv`, for all of these.
// Errors   kCorruption. Those of read_keys().

// The array `items` of a put, for a feed of whole collections. Empty: it is too large.
async::Task<Result<std::string>> read_items(kv::Kv* kv, const Event* put, Revision revision);

// The events of `delivery` are the states of keys at `revision`. This replaces each collection with
// events that reset it and add its elements, and ends the delivery once it has `size`.
// `*rank` is the number of elements that were delivered of the first key, and then of the next.
// Returns: the key at which the next delivery begins; nullopt: all keys are complete.
async::Task<Result<std::optional<Bytes>>> expand_states(
    kv::Kv* kv, Revision revision, Delivery* delivery, DeliverySize size, std::uint64_t* rank);

// RevisionEvents::replaced of a difference's revision, for all keys of a feed's range, with the
// bytes that they view.
struct ReplacedCollections {
    std::vector<mvcc::Change> changes;
    std::vector<Event> events;
};
async::Task<Result<std::shared_ptr<const ReplacedCollections>>> read_replaced(
    kv::Kv* kv, kv::ShardHandle shard, const Difference* difference, security::KeyRange range);

}  // namespace kvstore::feeds
