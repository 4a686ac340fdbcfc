// The elements of collections as JSON, for feeds and for /v1/elements.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <boost/json/object.hpp>

#include "collection/element_log.h"
#include "kv/types/elements.h"

namespace kvstore::feeds {

// Requires: `kind` is a collection other than a stream.
[[nodiscard]] boost::json::object element_item(mvcc::ValueKind kind,
                                               const kv::OwnedElement& element);
[[nodiscard]] boost::json::object entry_item(const collection::StreamEntry& entry);

// The element that a change adds, as an event has it.
[[nodiscard]] boost::json::object added_item(mvcc::ValueKind kind,
                                             const collection::ElementChange& change,
                                             std::uint64_t now_ms);

// Builds the array `changes` of an event. Consecutive changes of one sort share an object.
class ChangeList {
public:
    ChangeList(mvcc::ValueKind kind, std::uint64_t now_ms) : kind_(kind), now_ms_(now_ms) {}

    void add(const collection::ElementChange& change);
    // Whether further changes belong into another event. It does not depend on the time, so that a
    // repeat has the same events.
    [[nodiscard]] bool is_full() const;
    // The list is empty afterwards.
    [[nodiscard]] std::string take();
    [[nodiscard]] mvcc::ValueKind kind() const { return kind_; }

private:
    void begin(const collection::ElementChange& change);
    void close_items();

    mvcc::ValueKind kind_;
    std::uint64_t now_ms_;
    std::string text_;  // without the outer brackets
    std::size_t ttl_digits_ = 0;
    std::optional<collection::ElementChange::Action> open_;  // whose `items` text_ ends in
    std::uint64_t next_rank_ = 0;
};

}  // namespace kvstore::feeds
