// The operations of backups and restores. Each may be repeated, or come late, without harm.
#include "base/coding.h"
#include "mvcc/apply/internal/applier.h"

namespace kvstore::mvcc::internal {
namespace {

// From here on, a load can follow a source and end exactly at its revision.
constexpr Level kExactLoadLevel{3};

}  // namespace

Status Applier::tell_digest(const Operation& /*operation*/) {
    result_.number = static_cast<std::int64_t>(state_.digest);
    return {};
}

Status Applier::begin_load(const Operation& operation) {
    const Revision revision(static_cast<std::uint64_t>(operation.delta));
    if (!ledger_.is_loading()) {
        if (operation.delta <= 0 || revision <= state_.revision || state_.record_count() != 0 ||
            state_.is_closed()) {
            refuse(Code::kConflict);
            return {};
        }
        writer_.split().set(std::nullopt);
        writer_.keep_history(0);
        writer_.jump_to(revision);
        ledger_.loading_since = writer_.stamp();
        Bytes since;
        put_varint(since, writer_.stamp().raw());
        ledger_.rows.put(RowKind::kLoading, {}, since);
    } else if (state_.level >= kExactLoadLevel && operation.delta > 0 &&
               revision > state_.revision && !writer_.keeps_history()) {
        writer_.jump_to(revision);
    }
    result_.number = static_cast<std::int64_t>(ledger_.loading_since.raw());
    return {};
}

Status Applier::load(const Operation& operation) {
    const std::optional<Record> record = decode_record(operation.argument);
    const Revision newest =
        state_.level >= kExactLoadLevel ? state_.revision.next() : state_.revision;
    if (!ledger_.is_loading() || writer_.keeps_history()) {
        refuse(Code::kConflict);
    } else if (!record || (record->kind != ValueKind::kString && state_.level < kCollectionLevel) ||
               record->version > ledger_.loading_since || record->version_count == 0 ||
               record->mod_revision > newest ||
               record->mod_revision <= writer_.clearings().cleared_below()) {
        refuse(Code::kInvalidArgument);
    } else {
        KVSTORE_TRY_OK(writer_.look_up(operation.key, found_));
        if (!found_.exists) {
            writer_.load(operation.key, found_, *record);
        }
    }
    return {};
}

Status Applier::end_load(const Operation& operation) {
    if (!ledger_.is_loading() || state_.is_closed() || operation.delta < 0) {
        return {};
    }
    ledger_.loading_since = Version();
    ledger_.rows.erase(RowKind::kLoading, {});
    writer_.keep_history(0);
    writer_.jump_to(state_.revision.next());
    writer_.keep_history(static_cast<std::uint64_t>(operation.delta));
    return {};
}

Status Applier::reopen(const Operation& operation) {
    if (state_.is_closed() && operation.delta >= 0) {
        writer_.keep_history(static_cast<std::uint64_t>(operation.delta));
    }
    return {};
}

}  // namespace kvstore::mvcc::internal
