#include "server/encryption/set_back_watch.h"

#include <utility>

#include "base/fields.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::server {

async::Task<bool> SetBackWatch::look() {
    if (!has_compared_) {
        const auto row = co_await kv_.metadata().load_row(row_key());
        if (!row.ok()) {
            co_return false;
        }
        has_compared_ = true;
        Decoder from(row->has_value() ? ByteView(**row) : ByteView());
        LogMark noted;
        take_field(from, noted);
        if (from.ok() && noted.cluster == mark_.cluster && noted.store == mark_.store &&
            noted.sequence > mark_.sequence) {
            co_return true;
        }
    }
    // Not the system shard, or each mark would call for the next.
    std::uint64_t applied = 0;
    for (const replication::ShardStatistics& shard : kv_.host().statistics()) {
        applied += shard.description.id == kv::kSystemShard ? 0 : shard.applied.value();
    }
    const storage::WalStatistics log = kv_.host().wal_statistics();
    if (std::exchange(applied_, applied) != applied) {
        written_ = log.last_sequence;
    }
    if (mark_.sequence < written_ && mark_.sequence < log.synced_sequence) {
        mark_.sequence = log.synced_sequence;
        is_mark_due_ = true;
    }
    if (is_mark_due_) {
        const Status written = co_await accept();
        is_mark_due_ = !written.ok();
    }
    co_return false;
}

async::Task<Status> SetBackWatch::accept() {
    return kv_.metadata().write_own_row(row_key(), encode_fields(mark_));
}

}  // namespace kvstore::server
