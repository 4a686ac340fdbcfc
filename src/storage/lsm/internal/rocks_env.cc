#include "storage/lsm/internal/rocks_env.h"

namespace kvstore::storage::lsm {
namespace {

constexpr int kPauseMicroseconds = 1'000'000;
constexpr int kLookMicroseconds = 10'000;

bool& is_flush_thread() {
    thread_local bool is_one = false;
    return is_one;
}

}  // namespace

RocksEnv::RocksEnv() : rocksdb::EnvWrapper(rocksdb::Env::Default()) {
    // Only the clock leads through this class.
    file_system_ = target()->GetFileSystem();
}

void RocksEnv::note_flush_thread() {
    is_flush_thread() = true;
}

void RocksEnv::SleepForMicroseconds(int microseconds) {
    if (microseconds < kPauseMicroseconds) {
        target()->SleepForMicroseconds(microseconds);
        return;
    }
    for (int slept = 0; slept < microseconds && !is_flush_thread() && !has_ended_.load();
         slept += kLookMicroseconds) {
        target()->SleepForMicroseconds(kLookMicroseconds);
    }
}

}  // namespace kvstore::storage::lsm
