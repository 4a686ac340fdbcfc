#include "kv/shard/backup_requests.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "kv/shard/local_read.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/packed_rows.h"
#include "mvcc/programs/element_records.h"

namespace kvstore::kv {
namespace {

constexpr std::uint64_t kBackupPageBytesMax = 4U << 20U;

ShardPoint point_of(const replication::ReplicaFacts& facts) {
    return {.revision = facts.revision,
            .digest = facts.digest,
            .clock_ahead_ms = facts.clock_ahead_ms,
            .has_history = facts.history_ms != 0};
}

void pack_change(Bytes& to, const mvcc::Change& change) {
    using Kind = mvcc::PackedRow::Kind;
    if (mvcc::is_elements_key(change.key)) {
        return;  // it is not part of the shard's state
    }
    mvcc::PackedRow row{.revision = change.revision, .key = change.key};
    switch (change.kind) {
        case mvcc::Change::Kind::kPut: row.record = change.stored_record; break;
        case mvcc::Change::Kind::kDelete:
        case mvcc::Change::Kind::kExpire: row.kind = Kind::kDelete; break;
        case mvcc::Change::Kind::kClear: row.kind = Kind::kClear; break;
        case mvcc::Change::Kind::kMark:
        case mvcc::Change::Kind::kStamp:
        case mvcc::Change::Kind::kPagePut:
        case mvcc::Change::Kind::kPageDelete:
        case mvcc::Change::Kind::kElements:
        case mvcc::Change::Kind::kStampsOmitted:
        case mvcc::Change::Kind::kTooMany: return;
    }
    mvcc::pack_row(to, row);
}

Status pack_changes(const std::vector<mvcc::Change>& changes,
                    const ExportChanges& request,
                    ExportChanges::Response& page) {
    page.through = request.after;
    std::size_t last_begins = 0;
    bool is_too_large = false;
    for (const mvcc::Change& change : changes) {
        // A mark may precede kTooMany, so it does not show that its revision can be read.
        if (change.kind == mvcc::Change::Kind::kMark) {
            continue;
        }
        is_too_large = change.kind == mvcc::Change::Kind::kTooMany;
        if (change.revision > std::min(request.through, page.through.next()) || is_too_large) {
            break;
        }
        if (std::exchange(page.through, change.revision) != change.revision) {
            last_begins = page.rows.size();
        }
        pack_change(page.rows, change);
    }
    page.last_hash = hash64(ByteView(page.rows).substr(last_begins));
    if (page.through != request.after) {
        return {};
    }
    return {Code::kCompacted,
            is_too_large ? "one command changed more than 48 MiB" : "the history lacks a revision"};
}

}  // namespace

async::Task<Status> GetShardPoint::run(LocalRead* here, Response* response) {
    const replication::ReplicaFacts facts = here->replica().facts();
    response->point = point_of(facts);
    response->is_unsettled =
        facts.is_in_command || here->replica().ledger()->parts.locks().has_writes();
    co_return Status();
}

async::Task<Status> ExportRecords::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY_OK(co_await GetShardPoint::run(here, response));
    const std::uint64_t bytes_max = std::min(bytes, kBackupPageBytesMax);
    replication::ViewWork pack = [&](storage::View* view,
                                     const replication::ReplicaFacts& facts) -> Status {
        response->point = point_of(facts);
        response->rows.clear();
        KVSTORE_TRY(
            response->next,
            mvcc::pack_records(*view, facts.cleared_below, from, bytes_max, response->rows));
        return {};
    };
    co_return co_await here->replica().read(std::move(pack));
}

async::Task<Status> ExportChanges::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY_OK(co_await GetShardPoint::run(here, response));
    const std::uint64_t bytes_max = std::min(bytes, kBackupPageBytesMax);
    KVSTORE_CO_TRY(const auto changes,
                   co_await here->replica().changes(
                       after.next(), bytes_max, mvcc::Previous::kOmit, /*strings=*/nullptr));
    co_return pack_changes(changes, *this, *response);
}

}  // namespace kvstore::kv
