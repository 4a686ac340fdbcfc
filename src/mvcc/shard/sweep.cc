// The sweep: removes cleared records and compacted history in slices, while commands go on.
#include <algorithm>
#include <utility>

#include "mvcc/apply/internal/applier.h"
#include "mvcc/apply/internal/sweep_slice.h"
#include "mvcc/internal/entries.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc {
namespace {

using storage::Table;

Status plan_clearing(storage::View& view, SweepSlice& slice) {
    const auto cursor = view.cursor(Table::kCurrent);
    std::size_t count = 0;
    for (cursor->seek(slice.from); cursor->valid(); cursor->next()) {
        if (count++ == slice.count_max || slice.bytes >= SweepSlice::kBytesMax) {
            slice.next = cursor->key();
            break;
        }
        const auto record = decode_record(cursor->value());
        if (!record) {
            return internal::corruption("unreadable record of key", cursor->key());
        }
        if (record->mod_revision < slice.bound) {
            slice.bytes += cursor->key().size() + cursor->value().size();
            slice.cleared.push_back(
                {.key = Bytes(cursor->key()), .stored = Bytes(cursor->value())});
        }
    }
    return cursor->status();
}

void write_compaction(const SweepSlice& slice,
                      ByteView log_end,
                      const internal::RecordWriter& writer,
                      storage::Engine& engine) {
    for (const Bytes& index_key : slice.index_keys) {
        // A command that replaced the record since the plan has put its base here.
        if (!writer.was_replaced(index_key)) {
            engine.erase(Table::kIndex, index_key);
        }
    }
    for (const SweepSlice::Row& base : slice.bases) {
        engine.put(Table::kIndex, base.key, internal::kBaseHead, base.stored);
    }
    if (engine.view_blocks()) {
        // Such an engine would read the range again, on the core.
        for (const Bytes& log_key : slice.log_keys) {
            engine.erase(Table::kLog, log_key);
        }
    } else if (!slice.log_keys.empty()) {
        engine.erase_range(Table::kLog, slice.log_keys.front(), log_end);
    }
    engine.put(Table::kMeta, internal::kSweepKey, log_end);
}

}  // namespace

Revision Shard::cleared_below() const {
    return applier_->writer().clearings().cleared_below();
}

std::shared_ptr<SweepSlice> Shard::begin_sweep(std::size_t count_max) {
    KVSTORE_ASSERT(has_sweep_due());
    KVSTORE_ASSERT(!has_sweep_unwritten());
    const auto& clearings = applier_->writer().clearings().list();
    // The two kinds take turns. Compaction waits for a clearing whose changes it has to remove.
    is_sweeping_clearing_ =
        !clearings.empty() && (!is_sweeping_clearing_ || !has_compaction_due() ||
                               clearings.front().revision <= state_.compacted_revision);
    auto slice = std::make_shared<SweepSlice>();
    slice->is_of_clearing = is_sweeping_clearing_;
    slice->bound = is_sweeping_clearing_ ? cleared_below() : state_.compacted_revision;
    slice->from = is_sweeping_clearing_ ? clear_from_ : sweep_from_;
    slice->count_max = std::max<std::size_t>(count_max, 1);
    applier_->writer().begin_tracking();
    return slice;
}

Status Shard::plan_sweep(storage::View* view, SweepSlice* slice) {
    const Status planned = slice->is_of_clearing ? plan_clearing(*view, *slice)
                                                 : internal::plan_compaction(*view, *slice);
    slice->is_planned = planned.ok();
    return planned.ok() ? planned : planned.with_context("compaction");
}

void Shard::end_sweep(std::shared_ptr<SweepSlice> slice) {
    if (slice->is_planned) {
        unwritten_ = std::move(slice);
    } else {
        applier_->writer().end_tracking();
    }
}

Status Shard::write_sweep() {
    const std::shared_ptr<SweepSlice> slice = std::exchange(unwritten_, nullptr);
    internal::RecordWriter& writer = applier_->writer();
    if (!failure_.ok() || slice == nullptr || !writer.is_tracking()) {
        return failure_;
    }
    if (slice->is_of_clearing) {
        if (const Status removed = writer.remove_cleared(slice->cleared); !removed.ok()) {
            return fail(removed);
        }
        // After the last key the walk begins again: a later clearing has records before this place.
        clear_from_ = writer.clearings().empty() ? Bytes() : slice->next;
    } else {
        internal::make_log_key(slice->log_end, sweep_from_);
        write_compaction(*slice, sweep_from_, writer, engine_);
        swept_ = Revision(slice->log_end.revision.value() - 1);
    }
    writer.end_tracking();
    return {};
}

Status Shard::sweep_compacted(std::size_t count_max) {
    if (!failure_.ok() || !has_sweep_due()) {
        return failure_;
    }
    std::shared_ptr<SweepSlice> slice = begin_sweep(count_max);
    const Status planned = plan_sweep(engine_.view().get(), slice.get());
    end_sweep(std::move(slice));
    return planned.ok() ? write_sweep() : fail(planned);
}

}  // namespace kvstore::mvcc
