// Runs a MULTI of plain reads as one linearizable read of its keys, without a log entry.
#pragma once

#include "async/task.h"

namespace kvstore::resp {

class Hub;
class Slot;

// Gives the slot its outcome, or submits the transaction after all, for example if its values are
// large. Requires: the transaction is planned and kv::is_read_only(); the slot is the first of its
// connection, and holds up later writes.
async::Task<void> read_transaction(Hub* hub, Slot* slot);

}  // namespace kvstore::resp
