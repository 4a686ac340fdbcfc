// A list: elements that are found by their position.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/collection.h"
#include "collection/range.h"

namespace kvstore::collection {

// Requires of all functions: ranks are within size(), unless the list has failed.
class List final : public Collection {
public:
    List(ByteView header, Pages& pages, NodeSizes sizes = {})
        : Collection(Type::kList, header, pages, sizes) {}

    [[nodiscard]] ByteView at(std::uint64_t rank);
    // Until `visitor` returns false.
    void visit(Range range, Direction direction, Callback<bool(ByteView element)> visitor);

    // The element gets this rank, which may also be size().
    void insert(std::uint64_t rank, ByteView element);
    void replace(std::uint64_t rank, ByteView element);
    void erase(Range range);
};

}  // namespace kvstore::collection
