// A hash or a set: names with values. The values of a set are empty.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/collection.h"
#include "collection/internal/hashed_tree.h"

namespace kvstore::collection {

// internal/hashed_tree.h has the contracts of its functions.
class Table final : public Collection {
public:
    Table(ByteView header, Pages& pages, NodeSizes sizes = {})
        : Collection(Type::kTable, header, pages, sizes), elements_(tree(0)) {}

    [[nodiscard]] std::optional<ByteView> find(ByteView name) { return elements_.find(name); }
    [[nodiscard]] Element at(std::uint64_t rank) { return elements_.at(rank); }
    void visit(Callback<bool(Element element)> visitor) { elements_.visit(std::move(visitor)); }
    std::uint64_t scan(std::uint64_t cursor, std::size_t count, Callback<void(Element)> visitor) {
        return elements_.scan(cursor, count, std::move(visitor));
    }

    bool put(ByteView name, ByteView value) { return elements_.put(name, value); }
    bool erase(ByteView name) { return elements_.erase(name); }

private:
    HashedTree elements_;
};

}  // namespace kvstore::collection
