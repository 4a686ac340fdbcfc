// What SCRIPT shares with FUNCTION.
#pragma once

#include "frontend/resp/command.h"

namespace kvstore::resp {

// SCRIPT KILL and FUNCTION KILL.
async::Task<Status> kill_scripts(AwaitedCall* call);

}  // namespace kvstore::resp
