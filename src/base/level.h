// A level names the formats that all nodes of a cluster understand: the commands, records,
// messages and data directories that may be used.
//
// A program understands every level up to its newest. A cluster stands at a level that all of its
// members understand, and rises when an operator finalizes an upgrade; its shards follow, each through
// its own log. A level's formats are used only after that, so members of an older version never
// meet it, and may be started again until then. docs/internals/levels.md has the whole way.
//
// A new level: raise kNewestLevel, and name what it brings in docs/internals/levels.md.
#pragma once

#include <cstdint>

#include "base/id.h"

namespace kvstore {

using Level = StrongId<struct LevelTag, std::uint32_t>;

inline constexpr Level kFirstLevel{1};
inline constexpr Level kNewestLevel{4};

}  // namespace kvstore
