// Bounds the work that Lua's core does without a hook or an allocation.
//
// The linker routes the core's calls of some internal functions through lua_core.cc, which is the
// only file that knows the layout of Lua's objects. cmake/KvstoreExternals.cmake lists them.
#pragma once

#include <cstddef>

namespace kvstore::script {

struct LuaTable;

// A chain is a list of table entries whose keys have the same position in the hash part.
struct Collisions {
    std::size_t pairs = 0;  // a rehash compares each pair of keys in a chain
    std::size_t chain_length_max = 0;
};

// Predicts the rehash of `table` into a new block of `size` bytes.
// Returns: zeros if the block is not a large hash part.
[[nodiscard]] Collisions predict_collisions(const LuaTable& table, std::size_t size);

// Removes all entries of the hash part, so that a rehash has nothing to do.
void clear_hash_part(LuaTable& table);

}  // namespace kvstore::script
