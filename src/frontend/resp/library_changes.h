// The subcommands of FUNCTION that change libraries, and their effect on a transaction.
#pragma once

#include "async/task.h"
#include "base/status.h"
#include "frontend/resp/command.h"

namespace kvstore::resp {

class Transaction;

// The error for an option of FUNCTION, which follows `text`.
Status bad_function_option(std::string_view text, ByteView option);

// The handler of FUNCTION LOAD, DELETE, FLUSH and RESTORE.
async::Task<Status> change_libraries(AwaitedCall* call);

// Whether an FCALL follows a command that changes libraries.
[[nodiscard]] bool calls_after_library_change(Transaction& transaction);

// Libraries change only after a transaction, because another shard stores them.
// Errors: kInvalidArgument: an FCALL would run code that an earlier command replaces or deletes.
//         Those of Functions::load().
async::Task<Status> check_function_calls(Hub* hub, Transaction* transaction);

}  // namespace kvstore::resp
