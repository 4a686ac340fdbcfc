#include "access/query_log.h"

#include <algorithm>
#include <utility>

namespace kvstore::access {
namespace {

bool is_same(const QueryShape& one, const QueryShape& other) {
    return one.keyspace == other.keyspace && one.text == other.text && one.table == other.table;
}

bool is_same(const IndexUse& one, const IndexUse& other) {
    return one.keyspace == other.keyspace && one.id == other.id;
}

void add_counts(QueryShape& to, const QueryShape& from) {
    to.count += from.count;
    to.rows_read += from.rows_read;
    to.total_us += from.total_us;
    to.slowest_us = std::max(to.slowest_us, from.slowest_us);
}

void add_counts(IndexUse& to, const IndexUse& from) {
    to.count += from.count;
}

template <typename Item>
void add_as_newest(std::vector<Item>& items, Item item, std::size_t count_max) {
    const auto same = std::find_if(
        items.rbegin(), items.rend(), [&item](const Item& each) { return is_same(each, item); });
    if (same != items.rend()) {
        add_counts(item, *same);
        items.erase(std::prev(same.base()));
    } else if (items.size() >= count_max) {
        items.erase(items.begin());
    }
    items.push_back(std::move(item));
}

}  // namespace

void QueryLog::add(QueryShape shape) {
    add_as_newest(shapes, std::move(shape), kShapesMax);
}

void QueryLog::add(IndexUse use) {
    add_as_newest(uses, use, kIndexesMax);
}

void QueryLog::merge(const QueryLog& other) {
    for (const QueryShape& shape : other.shapes) {
        add_as_newest(shapes, shape, SIZE_MAX);
    }
    for (const IndexUse& use : other.uses) {
        add_as_newest(uses, use, SIZE_MAX);
    }
}

}  // namespace kvstore::access
