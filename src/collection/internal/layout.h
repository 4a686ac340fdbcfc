// The trees that each type of collection has.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "collection/header.h"

namespace kvstore::collection {

inline constexpr std::size_t kTreesMax = 5;

enum class Order : std::uint8_t {
    kPosition,  // keys are empty
    kKey,       // as OrderedTree keeps it
    kHash,      // as HashedTree keeps it
};

struct Layout {
    // The size of the first tree is the collection's length.
    std::size_t tree_count = 1;
    std::array<Order, kTreesMax> orders{};
    // The first tree's root leaf may grow to NodeSizes::root_leaf_max, and not only to a page.
    bool has_large_root = false;
    // The collection exists even if its length is 0.
    bool may_be_empty = false;
};

// By Type, from 1 on.
inline constexpr auto kLayouts = std::to_array<Layout>({
    {.tree_count = 3, .orders = {Order::kHash, Order::kKey, Order::kHash}, .has_large_root = true},
    {.orders = {Order::kPosition}},
    {.tree_count = 2, .orders = {Order::kKey, Order::kHash}, .has_large_root = true},
    {.tree_count = 5,
     .orders = {Order::kKey, Order::kKey, Order::kKey, Order::kKey, Order::kKey},
     .may_be_empty = true},
});

[[nodiscard]] constexpr const Layout& layout_of(Type type) {
    return kLayouts[static_cast<std::size_t>(type) - 1];
}

}  // namespace kvstore::collection
