#include "feeds/read/element_json.h"

#include <algorithm>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/coding.h"
#include "base/decimal/double_text.h"
#include "http/json.h"

namespace kvstore::feeds {
namespace {

using ElementAction = collection::ElementChange::Action;

// Small enough for the default limit of common web frameworks, 100 KB.
constexpr std::size_t kChangeListBytes = 32U << 10U;

// A field that is due stays until a later change removes it.
std::uint64_t ttl_ms_of(const collection::ElementChange& change, std::uint64_t now_ms) {
    return change.deadline_ms != 0 ? std::max(change.deadline_ms, now_ms + 1) - now_ms : 0;
}

std::uint64_t whole_seconds(std::uint64_t ms) {
    return (ms + 999) / 1000;
}

boost::json::object removed_item(mvcc::ValueKind kind, const collection::ElementChange& change) {
    boost::json::object item;
    if (kind == mvcc::ValueKind::kStream) {
        item["id"] = to_string(change.id);
    } else {
        http::put_bytes(item, "name", change.name);
    }
    return item;
}

}  // namespace

boost::json::object element_item(mvcc::ValueKind kind, const kv::OwnedElement& element) {
    using enum mvcc::ValueKind;
    boost::json::object item;
    if (kind != kList) {
        http::put_bytes(item, "name", element.name);
    }
    if (kind != kSet) {
        http::put_bytes(item, kind == kSortedSet ? "score" : "value", element.value);
    }
    if (element.ttl_ms != 0) {
        item["ttl_seconds"] = whole_seconds(element.ttl_ms);
    }
    return item;
}

boost::json::object entry_item(const collection::StreamEntry& entry) {
    boost::json::object item{{"kind", "entry"}, {"id", to_string(entry.id)}};
    boost::json::array& fields = item["fields"].emplace_array();
    for (std::size_t i = 0; i + 1 < entry.fields.size(); i += 2) {
        boost::json::object& field = fields.emplace_back(boost::json::object()).as_object();
        http::put_bytes(field, "name", entry.fields[i]);
        http::put_bytes(field, "value", entry.fields[i + 1]);
    }
    return item;
}

boost::json::object added_item(mvcc::ValueKind kind,
                               const collection::ElementChange& change,
                               std::uint64_t now_ms) {
    if (kind == mvcc::ValueKind::kStream) {
        collection::StreamEntry entry{.id = change.id};
        for (Decoder fields(change.value); fields.ok() && !fields.at_end();) {
            entry.fields.emplace_back(fields.length_prefixed());
        }
        return entry_item(entry);
    }
    kv::OwnedElement element{.name = Bytes(change.name),
                             .value = Bytes(change.value),
                             .ttl_ms = ttl_ms_of(change, now_ms)};
    if (kind == mvcc::ValueKind::kSortedSet) {
        DoubleText room;
        element.value = format_double(change.score == 0 ? 0.0 : change.score, room);
    }
    boost::json::object item = element_item(kind, element);
    if (change.deadline_ms != 0) {
        item["expires_at_ms"] = change.deadline_ms;
    }
    return item;
}

void ChangeList::close_items() {
    if (std::exchange(open_, std::nullopt)) {
        text_ += "]}";
    }
}

void ChangeList::begin(const collection::ElementChange& change) {
    close_items();
    text_ += text_.empty() ? R"({"op":)" : R"(,{"op":)";
    const std::string index = R"(,"index":)" + std::to_string(change.rank);
    switch (change.action) {
        case ElementAction::kReset: text_ += R"("reset"})"; return;
        case ElementAction::kTrim:
            text_ += R"("trim","id":")" + to_string(change.id) + "\"}";
            return;
        case ElementAction::kRemoveRange:
            text_ += R"("remove_range")" + index + R"(,"count":)" + std::to_string(change.count);
            text_ += '}';
            return;
        case ElementAction::kPut: text_ += R"("put")"; break;
        case ElementAction::kRemove: text_ += R"("remove")"; break;
        case ElementAction::kInsert: text_ += R"("insert")" + index; break;
        case ElementAction::kReplace: text_ += R"("put")" + index; break;
    }
    text_ += R"(,"items":[)";
    open_ = change.action;
}

void ChangeList::add(const collection::ElementChange& change) {
    if (open_ == change.action && (kind_ != mvcc::ValueKind::kList || change.rank == next_rank_)) {
        text_ += ',';
    } else {
        begin(change);
    }
    if (!open_) {
        return;
    }
    next_rank_ = change.rank + 1;
    text_ += boost::json::serialize(change.action == ElementAction::kRemove
                                        ? removed_item(kind_, change)
                                        : added_item(kind_, change, now_ms_));
    if (change.deadline_ms != 0) {
        ttl_digits_ += std::to_string(whole_seconds(ttl_ms_of(change, now_ms_))).size();
    }
}

bool ChangeList::is_full() const {
    return text_.size() >= kChangeListBytes + ttl_digits_;
}

std::string ChangeList::take() {
    close_items();
    ttl_digits_ = 0;
    return '[' + std::exchange(text_, {}) + ']';
}

}  // namespace kvstore::feeds
