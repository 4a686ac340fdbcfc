#include "replication/local_group.h"

#include <utility>

#include "replication/read_view.h"

namespace kvstore::replication {

ReplicaFacts LocalGroup::facts() {
    if (!has_replica()) {
        return {};
    }
    const mvcc::Shard& here = shard();
    return {here.state(), here.applied_index(), here.cleared_below(), here.expired_count()};
}

Revision LocalGroup::revision() {
    return has_replica() ? shard().state().revision : Revision();
}

void LocalGroup::hint(ByteView key) {
    if (has_replica()) {
        shard().engine().hint(storage::Table::kCurrent, key);
    }
}

storage::Lookup LocalGroup::find(ByteView key, std::uint64_t now_ms, mvcc::Record* record) {
    return gate().is_closing() ? storage::Lookup::kMustWait : shard().find(key, now_ms, record);
}

async::Task<Result<LoadedRecord>> LocalGroup::load(Bytes key, std::uint64_t now_ms, Bytes* stored) {
    const async::GateGuard guard(gate());
    if (!guard.is_inside()) {
        co_return Status(Code::kUnavailable, "the shard is closing");
    }
    mvcc::Shard& here = shard();
    const auto loaded = co_await here.load(std::move(key), now_ms, stored);
    if (loaded.status().code() == Code::kCorruption) {
        note_damage(loaded.status());
    }
    KVSTORE_CO_TRY_OK(loaded.status());
    co_return LoadedRecord{.record = *loaded, .revision = here.state().revision};
}

async::Task<Status> LocalGroup::read(ViewWork work) {
    auto run = [&work, now = facts()](storage::View* view) -> Result<bool> {
        KVSTORE_TRY_OK(work(view, now));
        return true;
    };
    const Result<bool> done = co_await read_view<bool>(&env_, this, run);
    co_return done.status();
}

Status LocalGroup::read_at_once(ViewWork work) {
    if (gate().is_closing() || shard().engine().view_blocks()) {
        return {Code::kUnavailable, "the shard cannot be read without waiting"};
    }
    const auto view = shard().view();
    return work(view.get(), facts());
}

}  // namespace kvstore::replication
