#include "server/lease_mark.h"

#include <string>

namespace kvstore::server {

async::Task<Status> update_lease_mark(env::Env* env, replication::RaftTiming timing) {
    const std::string path = "leases";
    KVSTORE_CO_TRY(const bool had_leases, co_await env->disk.exists(path));
    if (had_leases == timing.has_leases) {
        co_return Status();
    }
    if (timing.has_leases) {
        co_return co_await env::write_file_atomically(&env->disk, path, Bytes());
    }
    co_await env->clock.sleep(timing.tick * timing.election_ticks);
    co_return co_await env->disk.remove(path);
}

}  // namespace kvstore::server
