#include "frontend/etcd/internal/keys.h"

#include <iterator>
#include <utility>

namespace kvstore::etcd {
namespace {

bool is_before_end(ByteView key, ByteView end) {
    return end.empty() || key < end;
}

}  // namespace

KeyRange range_of(ByteView key, ByteView end) {
    if (end.empty()) {
        return {.from = Bytes(key), .to = Bytes(key) + '\0'};
    }
    return {.from = Bytes(key), .to = end == ByteView("\0", 1) ? Bytes() : Bytes(end)};
}

std::optional<Bytes> prefix_of(ByteView key, ByteView end) {
    const KeyRange range = range_of(key, end);
    if (range.to.empty() && key <= ByteView("\0", 1)) {
        return Bytes();
    }
    return !end.empty() && range.to == prefix_end(key) ? std::optional(Bytes(key)) : std::nullopt;
}

void put_record(Bytes key, Bytes value, const mvcc::Record& record, mvccpb::KeyValue& to) {
    to.set_key(std::move(key));
    if (!value.empty() && !mvcc::is_collection(record.kind)) {
        to.set_value(std::move(value));
    }
    to.set_create_revision(number_of(record.create_revision));
    to.set_mod_revision(number_of(record.mod_revision));
    to.set_version(static_cast<std::int64_t>(record.version_count));
    to.set_lease(etcd_id_of(record.lease));
}

void KeyRanges::add(KeyRange range) {
    if (is_empty(range)) {
        return;
    }
    auto next = ends_.upper_bound(range.from);
    if (next != ends_.begin() && is_before_end(range.from, std::prev(next)->second)) {
        range.from = (--next)->first;
    }
    for (; next != ends_.end() && is_before_end(next->first, range.to); next = ends_.erase(next)) {
        if (!range.to.empty() && is_before_end(range.to, next->second)) {
            range.to = next->second;
        }
    }
    ends_.emplace(std::move(range.from), std::move(range.to));
}

void KeyRanges::add_all(const KeyRanges& other) {
    for (const auto& [from, to] : other.ends_) {
        add({.from = from, .to = to});
    }
}

bool KeyRanges::contains(ByteView key) const {
    const auto next = ends_.upper_bound(key);
    return next != ends_.begin() && is_before_end(key, std::prev(next)->second);
}

bool KeyRanges::overlaps(const KeyRange& range) const {
    const auto next = ends_.upper_bound(range.from);
    return !is_empty(range) &&
           (contains(range.from) || (next != ends_.end() && is_before_end(next->first, range.to)));
}

}  // namespace kvstore::etcd
