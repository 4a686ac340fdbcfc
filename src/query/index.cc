#include "query/index.h"

#include <algorithm>

#include "query/values/ordered.h"

namespace kvstore::query {
namespace {

void put_empty(Bytes& to, Tag container) {
    put_tag(to, container);
    put_tag(to, Tag::kEnd);
}

// As put_indexed(), without encoding the whole of a large value first.
void put_indexed_json(Bytes& to, std::optional<Json> value) {
    if (!value) {
        put_tag(to, Tag::kNull);
    } else if (value->is(Json::Type::kString)) {
        put_string(to, value->as_string().substr(0, kIndexedBytesMax));
    } else if (value->is(Json::Type::kArray) || value->is(Json::Type::kObject)) {
        put_empty(to, value->is(Json::Type::kArray) ? Tag::kArray : Tag::kObject);
    } else {
        put_json(to, *value);
    }
}

// Only strings, numbers and booleans can be looked up.
std::vector<Bytes> indexed_items(Json array, std::size_t count_max) {
    const std::vector<Json> items = array.items();
    if (items.size() > std::min(kIndexedItemsMax, count_max)) {
        return {overflow_item()};
    }
    std::vector<Bytes> indexed;
    for (const Json item : items) {
        if (item.type() > Json::Type::kNull && item.type() < Json::Type::kArray) {
            put_indexed_json(indexed.emplace_back(), item);
        }
    }
    return indexed;
}

bool is_unindexed(const Index& index, const Row& row) {
    const auto is_lost = [&row](const Field& field) {
        const std::optional<Json> value = field.find_in(row);
        return field.is_incomplete_in(row) && (!value || value->is(Json::Type::kNull));
    };
    return row.is_unread || (!row.altered.empty() && std::ranges::any_of(index.indexed, is_lost));
}

}  // namespace

Status check_index(const Index& index) {
    if (index.indexed.empty() || index.indexed.size() > kIndexFieldsMax) {
        return {Code::kInvalidArgument, "an index has 1 to 4 fields"};
    }
    for (const Field& field : index.indexed) {
        if (field.source != Field::Source::kValue || field.members.empty() || field.is_computed()) {
            return {Code::kInvalidArgument,
                    in_quotes(field.text()) + " cannot be indexed; name a member of the value"};
        }
        if (std::ranges::count(index.indexed, field) > 1) {
            return {Code::kInvalidArgument,
                    "the index names " + in_quotes(field.text()) + " twice"};
        }
    }
    return {};
}

std::vector<Bytes> entries_of(const Index& index, const Row& row, ByteView prefix) {
    constexpr std::size_t kUsualValueBytes = 24;
    std::vector<Bytes> entries(1);
    entries.front().reserve(prefix.size() + ((index.indexed.size() + 1) * kUsualValueBytes) +
                            row.key.size());
    if (is_unindexed(index, row)) {
        put_string(entries.front().append(prefix) += kUnindexedVariant, row.key);
        return entries;
    }
    entries.front().append(prefix) += '\0';
    struct ArrayPlace {
        std::size_t number;
        std::size_t offset;
        Json array;
    };
    std::vector<ArrayPlace> arrays;
    for (std::size_t i = 0; i < index.indexed.size(); ++i) {
        const std::optional<Json> value = index.indexed[i].find_in(row);
        if (value && value->is(Json::Type::kArray)) {
            arrays.push_back({.number = i + 1, .offset = entries.front().size(), .array = *value});
        }
        put_indexed_json(entries.front(), value);
    }
    put_string(entries.front(), row.key);
    // Every entry repeats the other fields and the key, and a shard stores the key once more with it.
    constexpr std::size_t kRepeatedBytesMax = 32U << 10U;
    const std::size_t count_max = kRepeatedBytesMax / (entries.front().size() + row.key.size());
    for (const ArrayPlace& place : arrays) {
        const std::size_t left = count_max - std::min(count_max, entries.size() - 1);
        for (const Bytes& item : indexed_items(place.array, left)) {
            Bytes entry = entries.front();
            entry[prefix.size()] = static_cast<char>(place.number);
            entry.replace(place.offset, 2, item);
            entries.push_back(std::move(entry));
        }
    }
    std::ranges::sort(entries);
    entries.erase(std::ranges::unique(entries).begin(), entries.end());
    return entries;
}

Bytes null_entry_prefix(const Index& index) {
    return '\0' + Bytes(index.indexed.size(), static_cast<char>(Tag::kNull));
}

void put_indexed(Bytes& to, ByteView ordered) {
    if (tag_of(ordered) > Tag::kString) {
        put_empty(to, tag_of(ordered));
    } else if (is_shortened(ordered)) {
        put_string(to, string_of(ordered).substr(0, kIndexedBytesMax));
    } else {
        to += ordered;
    }
}

bool is_shortened(ByteView ordered) {
    return tag_of(ordered) > Tag::kString ||
           (ordered.size() > kIndexedBytesMax && string_of(ordered).size() >= kIndexedBytesMax);
}

Bytes overflow_item() {
    Bytes item;
    put_empty(item, Tag::kObject);
    return item;
}

}  // namespace kvstore::query
