// The families of commands on collections.
#pragma once

#include "redis/command_rows.h"

namespace kvstore::redis {

// The flags of their rows. A command that adds data is refused when the memory is full.
inline constexpr CommandFlags kFastRead = kReadsFast | kFlagProgram;
inline constexpr CommandFlags kSlowRead = kFlagReadonly | kFlagProgram;
inline constexpr CommandFlags kFastAdd = kGrowsFast | kFlagProgram;
inline constexpr CommandFlags kSlowAdd = kGrows | kFlagProgram;
inline constexpr CommandFlags kFastChange = kWritesFast | kFlagProgram;
inline constexpr CommandFlags kSlowChange = kFlagWrite | kFlagProgram;

CommandRows hash_commands();
CommandRows hash_deadline_commands();
CommandRows set_commands();
CommandRows list_commands();
CommandRows blocking_list_commands();
CommandRows sorted_set_commands();
CommandRows sorted_set_range_commands();
CommandRows sorted_set_combination_commands();
CommandRows blocking_sorted_set_commands();
CommandRows stream_commands();
CommandRows stream_read_commands();
CommandRows stream_group_commands();
CommandRows stream_info_commands();
CommandRows geo_commands();
CommandRows sort_commands();

}  // namespace kvstore::redis
