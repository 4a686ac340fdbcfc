#include "posix/outside_disk.h"

#include <filesystem>
#include <system_error>

#include "posix/internal/disk/pool_file_io.h"
#include "posix/internal/disk/posix_disk.h"
#include "posix/internal/errors.h"

namespace kvstore::posix {

struct OutsideDisk::State {
    static constexpr unsigned kThreadsMax = 4;

    explicit State(async::Scheduler& scheduler) : pool(scheduler, threads) {}

    BlockingThreads threads{kThreadsMax};
    BlockingPool pool;
    PoolFileIo io{pool};
    PosixDisk disk{"/", pool, io};
};

OutsideDisk::OutsideDisk(async::Scheduler& scheduler)
    : state_(std::make_unique<State>(scheduler)) {}

OutsideDisk::~OutsideDisk() {
    state_->threads.finish();
}

env::Disk& OutsideDisk::disk() {
    return state_->disk;
}

Result<std::string> resolve_path(const std::string& path) {
    std::error_code error;
    std::filesystem::path whole = std::filesystem::absolute(path, error);
    if (!error) {
        whole = std::filesystem::weakly_canonical(whole, error);
    }
    if (error) {
        return file_error(error.value(), "cannot inspect " + path);
    }
    return whole.string();
}

}  // namespace kvstore::posix
