// The bugs that tests can plant in this module.
#pragma once

#include "base/planted_bug.h"

namespace kvstore::bugs {

// A causal read gives what nobody wrote.
inline constexpr PlantedBug kAnswerShowsGarbage{"answer-shows-garbage"};
// An eventual read never learns of anything.
inline constexpr PlantedBug kAnswerIsForeverOld{"answer-is-forever-old"};
// Some writes tell the revision of the one before.
inline constexpr PlantedBug kAnswerRepeatsRevision{"answer-repeats-revision"};
// Some writes are done, and answered as if nobody knew.
inline constexpr PlantedBug kAnswerIsUnknown{"answer-is-unknown"};
// Some writes are done and never answered.
inline constexpr PlantedBug kAnswerNeverComes{"answer-never-comes"};

}  // namespace kvstore::bugs
