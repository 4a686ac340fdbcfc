#include "kv/data/kept_write.h"

#include "base/coding.h"
#include "replication/calls.h"

namespace kvstore::kv {

void KeptWrite::keep(const mvcc::Operation& operation) {
    replication::put_operation(bytes_, operation);
    is_operation_ = true;
}

void KeptWrite::keep(const mvcc::Command& command) {
    replication::put_command(bytes_, command);
    is_operation_ = false;
}

mvcc::Command KeptWrite::command() const {
    Decoder from(bytes_);
    mvcc::Command command;
    if (is_operation_) {
        command.operations.push_back(replication::take_operation(from));
    } else {
        replication::take_command(from, command);
    }
    return command;
}

void KeptWrite::release() {
    constexpr std::size_t kReusedBytesMax = 512;
    recycle(bytes_, kReusedBytesMax);
}

}  // namespace kvstore::kv
