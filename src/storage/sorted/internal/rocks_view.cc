#include "storage/sorted/internal/rocks_view.h"

#include <utility>

#include "base/assert.h"
#include "storage/sorted/internal/rocks_status.h"

namespace kvstore::storage::sorted {

GatePass::GatePass(async::Gate* gate, async::Scheduler* scheduler)
    : gate_(gate), scheduler_(scheduler) {
    const bool is_open = gate_->try_enter();
    KVSTORE_ASSERT(is_open);
}

GatePass::~GatePass() {
    if (async::Scheduler::current() == scheduler_) {
        gate_->leave();
        return;
    }
    scheduler_->post_from_any_thread([gate = gate_] { gate->leave(); });
}

// ---- RocksCursor ----

RocksCursor::RocksCursor(Database& database,
                         const rocksdb::Snapshot* snapshot,
                         std::uint8_t prefix,
                         Use use)
    : database_(database),
      use_(use),
      lower_(1, static_cast<char>(prefix)),
      upper_(prefix_end(lower_)),
      lower_bound_(to_slice(lower_)),
      upper_bound_(to_slice(upper_)) {
    rocksdb::ReadOptions options = Database::read_options();
    options.snapshot = snapshot;
    options.iterate_lower_bound = &lower_bound_;
    options.iterate_upper_bound = upper_.empty() ? nullptr : &upper_bound_;
    options.fill_cache = use == Use::kUsual;
    rows_.reset(database.raw().NewIterator(options));
}

// An error stays, also over a seek.
bool RocksCursor::may_seek() {
    if (status_.ok()) {
        status_ = database_.check();
    }
    is_valid_ = false;
    return status_.ok();
}

void RocksCursor::arrive() {
    is_valid_ = rows_->Valid();
    if (!is_valid_ && !rows_->status().ok()) {
        status_ = use_ == Use::kTrial ? to_status(rows_->status(), database_.path())
                                      : database_.report(rows_->status());
    }
}

void RocksCursor::seek(ByteView key) {
    if (may_seek()) {
        target_.assign(lower_).append(key);
        rows_->Seek(to_slice(target_));
        arrive();
    }
}

void RocksCursor::seek_before(ByteView key) {
    if (may_seek()) {
        target_.assign(lower_).append(key);
        rows_->SeekForPrev(to_slice(target_));
        if (rows_->Valid() && to_view(rows_->key()) == target_) {
            rows_->Prev();
        }
        arrive();
    }
}

void RocksCursor::seek_to_last() {
    if (may_seek()) {
        rows_->SeekToLast();
        arrive();
    }
}

void RocksCursor::next() {
    KVSTORE_ASSERT(is_valid_);
    rows_->Next();
    arrive();
}

void RocksCursor::previous() {
    KVSTORE_ASSERT(is_valid_);
    rows_->Prev();
    arrive();
}

ByteView RocksCursor::key() const {
    KVSTORE_ASSERT(is_valid_);
    return to_view(rows_->key()).substr(1);
}

ByteView RocksCursor::value() const {
    KVSTORE_ASSERT(is_valid_);
    return to_view(rows_->value());
}

// ---- RocksView ----

RocksView::RocksView(std::unique_ptr<GatePass> pass,
                     Database& database,
                     std::shared_ptr<const Prefixes> prefixes,
                     Use use)
    : pass_(std::move(pass)),
      database_(database),
      prefixes_(std::move(prefixes)),
      use_(use),
      snapshot_(database.raw().GetSnapshot()) {}

RocksView::~RocksView() {
    database_.raw().ReleaseSnapshot(snapshot_);
}

Result<bool> RocksView::find(Table table, ByteView key, ByteView* value) {
    KVSTORE_TRY_OK(database_.check());
    key_.assign(1, static_cast<char>((*prefixes_)[static_cast<std::size_t>(table)])).append(key);
    rocksdb::ReadOptions options = Database::read_options();
    options.snapshot = snapshot_;
    pinned_.Reset();
    rocksdb::DB& db = database_.raw();
    const rocksdb::Status status =
        db.Get(options, db.DefaultColumnFamily(), to_slice(key_), &pinned_);
    if (status.IsNotFound()) {
        return false;
    }
    KVSTORE_TRY_OK(database_.report(status));
    *value = to_view(pinned_);
    return true;
}

std::unique_ptr<Cursor> RocksView::cursor(Table table) const {
    return std::make_unique<RocksCursor>(
        database_, snapshot_, (*prefixes_)[static_cast<std::size_t>(table)], use_);
}

}  // namespace kvstore::storage::sorted
