// The families of commands on strings, and on keys of any type.
#pragma once

#include "redis/command_rows.h"

namespace kvstore::redis {

CommandRows string_commands();
CommandRows lcs_commands();
CommandRows bitmap_commands();
CommandRows hyperloglog_commands();
CommandRows generic_commands();
CommandRows expire_commands();

}  // namespace kvstore::redis
