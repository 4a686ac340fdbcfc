#include "server/start_hold.h"

#include <cstdint>
#include <string_view>
#include <utility>

namespace kvstore::server {
namespace {

constexpr std::string_view kHoldFile = "hold";
constexpr std::uint64_t kHoldBytesMax = 64U << 10U;

}  // namespace

async::Task<Status> place_hold(env::Disk* disk, std::string reason) {
    return env::write_file_atomically(disk, std::string(kHoldFile), std::move(reason));
}

async::Task<Status> lift_hold(env::Disk* disk) {
    KVSTORE_CO_TRY_OK(co_await disk->remove(std::string(kHoldFile)));
    co_return co_await disk->sync_directory("");
}

async::Task<Status> check_no_hold(env::Disk* disk) {
    const auto reason = co_await env::read_file(disk, std::string(kHoldFile), kHoldBytesMax);
    if (reason.ok()) {
        co_return Status(Code::kConflict, "the data directory is on hold: " + *reason);
    }
    co_return reason.status().code() == Code::kNotFound ? Status() : reason.status();
}

}  // namespace kvstore::server
