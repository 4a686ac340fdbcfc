#include "mvcc/shard_state.h"

#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {

bool ShardState::forgets_closing() noexcept {
    return planted_bug(bugs::kMvccForgetsClosing);
}

}  // namespace kvstore::mvcc
