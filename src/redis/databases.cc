#include "redis/databases.h"

#include <chrono>
#include <string>
#include <utility>

#include "redis/executor.h"

namespace kvstore::redis {
namespace {

bool has_keyspace(const access::Access& access, unsigned database) {
    return access.find_keyspace(access.database_name(database)) != nullptr;
}

}  // namespace

bool is_usable_database(Executor& executor, std::int64_t database) {
    return database >= 0 && database <= kv::kDatabaseMax &&
           (database < executor.settings().databases ||
            has_keyspace(executor.access(), static_cast<unsigned>(database)));
}

async::Task<Result<kv::KeyspaceHandle>> ensure_database(Executor* executor,
                                                        kv::CallContext context,
                                                        unsigned database,
                                                        security::Verb wanted) {
    access::Access& access = executor->access();
    if (!has_keyspace(access, database)) {
        // Another node may have created it, or given its number to a keyspace.
        const auto deadline =
            async::Deadline::after(executor->env().clock.now(), std::chrono::seconds(1));
        static_cast<void>(co_await access.refresh_keyspaces(deadline));
    }
    if (!is_usable_database(*executor, database)) {
        co_return Status(Code::kInvalidArgument,
                         std::string(kNoSuchDatabase.substr(kNoSuchDatabase.find(' ') + 1)));
    }
    co_return co_await access.ensure_keyspace(
        std::move(context), access.database_name(database), wanted);
}

bool is_database(const kv::KeyspaceInfo& keyspace) {
    return security::is_redis_database(keyspace.name) || keyspace.options.database != 0;
}

}  // namespace kvstore::redis
