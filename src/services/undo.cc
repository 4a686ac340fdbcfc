// Undo compares three states of a page of keys: before the mistake, after it, and now. Each write
// is on the condition that its key is still as it was read.
#include <algorithm>
#include <map>

#include "access/kv_handle.h"
#include "collection/header.h"
#include "kv/programs/past_collection.h"
#include "kv/shard/history_requests.h"
#include "kv/tables/past_hash.h"
#include "kv/types/lineage.h"
#include "mvcc/page_key.h"
#include "services/planted_bugs.h"
#include "services/point_in_time.h"

namespace kvstore::services {
namespace {

constexpr std::size_t kUndoPageRows = 5000;
constexpr std::size_t kUndoPageBytes = 4U << 20U;
// Other writes of a shard wait behind one batch.
constexpr std::size_t kUndoBatchRows = 500;
constexpr std::size_t kUndoBatchBytes = 512U << 10U;
// Of the commands that copy pages, so that a step ends long before its deadline.
constexpr std::size_t kUndoCopiesMax = 32;

// Of one key; none: absent.
struct KeyStates {
    using State = std::optional<mvcc::ScanRow>;

    State wanted;
    State wrong;
    State now;
};

Revision revision_of(const KeyStates::State& state) {
    return state ? state->record.mod_revision : Revision();
}

kv::LeaseId lease_in(const mvcc::ScanRow& row) {
    return mvcc::is_lease(row.record.lease) ? row.record.lease : 0;
}

bool has_same_value(const mvcc::ScanRow& one, const mvcc::ScanRow& other) {
    return mvcc::is_collection(one.record.kind)
               ? kv::is_same_collection(one, other)
               : one.record.kind == other.record.kind && one.value == other.value;
}

bool looks_alike(const KeyStates::State& one, const KeyStates::State& other) {
    return revision_of(one) == revision_of(other) ||
           (one && other && has_same_value(*one, *other) && lease_in(*one) == lease_in(*other) &&
            one->record.expires_at_ms == other->record.expires_at_ms);
}

// Views both arguments. It gives a wanted collection without pages the value to be written.
Result<mvcc::Operation> undoing_write(const Bytes& key, KeyStates& states) {
    mvcc::Operation write{.kind = mvcc::OperationKind::kDelete, .key = key};
    if (states.wanted && mvcc::is_collection(states.wanted->record.kind)) {
        if (!kv::has_pages(*states.wanted)) {
            KVSTORE_TRY(states.wanted->value, kv::restored_value(*states.wanted));
        }
        write = kv::restoring_edit(*states.wanted, states.wanted->value);
    } else if (states.wanted) {
        write.kind = mvcc::OperationKind::kPut;
        write.argument = states.wanted->value;
        write.lease = lease_in(*states.wanted);
        write.expires_at_ms = states.wanted->record.expires_at_ms;
        write.expiry_mode =
            write.expires_at_ms != 0 ? mvcc::ExpiryMode::kAt : mvcc::ExpiryMode::kClear;
    }
    write.condition = {.kind = mvcc::ConditionKind::kModRevision,
                       .revision = revision_of(states.now)};
    return write;
}

// One step.
class Undoing {
public:
    Undoing(access::Access& access,
            kv::Kv& kv,
            const kv::CallContext& context,
            kv::KeyspaceHandle keyspace,
            const PastCursor& cursor)
        : access_(access),
          kv_(kv),
          context_(context),
          keyspace_(std::move(keyspace)),
          shards_(keyspace_->all_shards()),
          cursor_(cursor) {}

    async::Task<Result<UndoStep>> run(UndoOrder order) {
        const mvcc::ScanRequest range{.from = std::max(order.prefix, mvcc::owner_of(cursor_.next)),
                                      .to = prefix_end(order.prefix),
                                      .limit = kUndoPageRows,
                                      .bytes_max = kUndoPageBytes};
        KVSTORE_CO_TRY_OK(co_await keep_history());
        KVSTORE_CO_TRY_OK(co_await read(range));
        KVSTORE_CO_TRY_OK(co_await skip_deleted_pages());
        for (const auto& [key, states] : keys_) {
            seen_.push_back(key);
        }
        std::erase_if(keys_,
                      [this](const auto& entry) { return stays(entry.first, entry.second); });
        KVSTORE_CO_TRY_OK(co_await leave_deleted_again());
        KVSTORE_CO_TRY_OK(co_await drop_ended());
        const Status written = co_await write_all(&order);
        if (!written.ok()) {
            co_return step_.back_count + step_.removed_count > 0 ? written.with_unknown_effect()
                                                                 : written;
        }
        count_keys();
        co_return std::move(step_);
    }

private:
    using Keys = std::map<Bytes, KeyStates>;

    // A step that ends early leaves the later keys to the next one.
    void count_keys() {
        if (step_.next) {
            const auto is_later = [end = mvcc::owner_of(*step_.next)](const Bytes& key) {
                return key >= end;
            };
            for (std::vector<Bytes>* const keys : {&seen_, &ended_, &step_.left_keys}) {
                std::erase_if(*keys, is_later);
            }
        }
        step_.seen_count = seen_.size();
        step_.ended_count = ended_.size();
        step_.left_count = step_.left_keys.size();
        step_.left_keys.resize(std::min(step_.left_keys.size(), UndoStep::kLeftKeysMax));
    }

    // The shard that held a key at a moment, and its revision then.
    [[nodiscard]] Result<kv::Position::Place> place_of_key(const kv::ReadPoint& moment,
                                                           const Bytes& key) {
        KVSTORE_TRY_OK(keyspace_->check_not_dropped());
        KVSTORE_TRY(const auto shards,
                    kv::shards_at(*keyspace_, moment.position, key, key + '\0', kv_.options()));
        return shards.at(0).place;
    }

    // Also of the shards that are done, for another run.
    async::Task<Status> keep_history() {
        for (const kv::ShardHandle& shard : shards_) {
            const auto place =
                cursor_.moment.position.place_of(*keyspace_, shard->id(), kv_.options());
            if (place.ok()) {
                const kv::KeepHistory keep{.revision = (*place)->revision};
                const auto kept = co_await kv_.shard_client().read(
                    kv::internal_call(context_.deadline), shard, keep);
                KVSTORE_CO_TRY_OK(kept.status());
            }
        }
        co_return Status();
    }

    // The step ends where the shortest page does.
    void take(mvcc::ScanPage page, KeyStates::State KeyStates::* state, mvcc::ScanRequest& range) {
        for (mvcc::ScanRow& row : page.rows) {
            KeyStates& states = keys_[row.key];
            step_.seen_bytes += row.key.size() + row.value.size();
            states.*state = std::move(row);
        }
        if (page.has_more) {
            keys_.erase(keys_.lower_bound(page.next), keys_.end());
            step_.next = range.to = page.next;
        }
    }

    async::Task<Status> read(mvcc::ScanRequest range) {
        PointInTime past(access_, context_, keyspace_);
        KVSTORE_CO_TRY(mvcc::ScanPage page, co_await past.scan(&cursor_.moment, range));
        take(std::move(page), &KeyStates::wanted, range);
        if (cursor_.until) {
            mvcc::ScanRequest names = range;
            names.keys_only = true;
            KVSTORE_CO_TRY(page, co_await past.scan(&*cursor_.until, names));
            take(std::move(page), &KeyStates::wrong, range);
        }
        KVSTORE_CO_TRY(page, co_await access_.scan(context_, keyspace_, range));
        take(std::move(page), &KeyStates::now, range);
        co_return Status();
    }

    // The leader writes a collection again while it deletes the pages that a large trim has dropped.
    // That is part of the mistake, and no later change.
    async::Task<Status> skip_deleted_pages() {
        PointInTime past(access_, context_, keyspace_);
        for (auto& [key, states] : keys_) {
            if (!states.wrong || !states.now || !kv::has_pages(*states.now) ||
                revision_of(states.wrong) == revision_of(states.wanted) ||
                revision_of(states.wrong) == revision_of(states.now)) {
                continue;
            }
            const mvcc::ScanRequest only{.from = key, .to = key + '\0'};
            KVSTORE_CO_TRY(const mvcc::ScanPage then, co_await past.scan(&*cursor_.until, only));
            if (!then.rows.empty() && collection::has_dropped_pages(then.rows.front().value) &&
                looks_alike(then.rows.front(), states.now)) {
                states.wrong->record = states.now->record;
            }
        }
        co_return Status();
    }

    [[nodiscard]] bool is_refused_by_schema(ByteView key, Code code) const {
        return code == Code::kInvalidArgument &&
               kv_.tables_of(*keyspace_)->find_with_schema(key) != nullptr;
    }

    void note_left(ByteView key) { step_.left_keys.emplace_back(key); }

    // A TTL or lease that the mistake gave is part of it, also when it ends later. Only the history
    // shows whether the key expired, or a client deleted it first.
    [[nodiscard]] bool may_have_expired(const KeyStates& states) const {
        if (states.now || !states.wrong) {
            return false;
        }
        if (planted_bug(bugs::kKvUndoInfersExpiry)) {
            return states.wrong->record.has_expired(kv_.now_ms());
        }
        return states.wrong->record.expires_at_ms != 0 || lease_in(*states.wrong) != 0;
    }

    bool stays(const Bytes& key, const KeyStates& states) {
        const bool was_spared =
            cursor_.until && revision_of(states.wanted) == revision_of(states.wrong);
        if (was_spared || looks_alike(states.wanted, states.now)) {
            return true;
        }
        if (may_have_expired(states) || revision_of(states.now) == revision_of(states.wrong)) {
            return false;
        }
        note_left(key);
        return true;
    }

    // Requires: there is a moment `until`.
    Result<kv::FindTouchedKeys> request_for_absent(const kv::KeyspaceShard& shard) {
        kv::FindTouchedKeys request;
        for (const auto& [key, states] : keys_) {
            if (states.now || !shard.contains(key)) {
                continue;
            }
            KVSTORE_TRY(const kv::Position::Place then, place_of_key(*cursor_.until, key));
            if (shard.id() < then.shard) {
                continue;  // it was closed before
            }
            // All of a later shard's history is after the mistake.
            const bool is_later = shard.id() != then.shard;
            request.after = is_later ? shard.resharding().first_revision() : then.revision;
            request.maybe_written.push_back(key);
            if (is_later || (states.wrong && !planted_bug(bugs::kKvUndoInfersExpiry))) {
                request.maybe_deleted.push_back(key);
            }
        }
        return request;
    }

    // Leaves the absent keys that a client has written or deleted after the mistake.
    async::Task<Status> leave_deleted_again() {
        // Not shards_: the present may have been read from newer ones.
        for (const kv::ShardHandle& shard :
             cursor_.until ? keyspace_->all_shards() : std::vector<kv::ShardHandle>()) {
            KVSTORE_CO_TRY(const kv::FindTouchedKeys request, request_for_absent(*shard));
            if (request.maybe_written.empty()) {
                continue;
            }
            KVSTORE_CO_TRY(auto found,
                           co_await kv_.shard_client().read(
                               kv::internal_call(context_.deadline), shard, request));
            if (!found.has_checked_deletes) {  // an older node cannot tell an expiry from a delete
                found.keys.insert(
                    found.keys.end(), request.maybe_deleted.begin(), request.maybe_deleted.end());
            }
            for (const Bytes& key : found.keys) {
                if (keys_.erase(key) > 0) {
                    note_left(key);
                }
            }
        }
        co_return Status();
    }

    // Without the mistake, these keys would be gone by now.
    async::Task<Status> drop_ended() {
        std::map<kv::LeaseId, bool> alive{{0, true}};
        for (auto& [key, states] : keys_) {
            const kv::LeaseId lease = states.wanted ? lease_in(*states.wanted) : 0;
            if (!alive.contains(lease)) {
                const auto facts = co_await kv_.leases().describe(context_, keyspace_, lease);
                KVSTORE_CO_TRY_OK(facts.status().code() == Code::kNoLease ? Status()
                                                                          : facts.status());
                alive[lease] = facts.ok();
            }
            if (states.wanted &&
                (!alive[lease] || states.wanted->record.has_expired(kv_.now_ms()))) {
                states.wanted.reset();
            }
            if (!states.wanted && !states.now) {
                ended_.push_back(key);
            }
        }
        for (const Bytes& key : ended_) {
            keys_.erase(key);
        }
        co_return Status();
    }

    async::Task<Status> write_all(const UndoOrder* order) {
        for (auto next = keys_.begin(); next != keys_.end();) {
            if (needs_copy(*order, next->second)) {
                KVSTORE_CO_TRY(const bool has_ended, co_await copy_back(order, &next->second));
                next = has_ended ? std::next(next) : keys_.end();
            } else {
                KVSTORE_CO_TRY(const auto batch, take_batch(*order, next));
                KVSTORE_CO_TRY_OK(co_await write_batch(order, &batch));
            }
        }
        co_return Status();
    }

    [[nodiscard]] bool is_hash_of_table(const mvcc::ScanRow& row) const {
        return row.record.kind == mvcc::ValueKind::kHash &&
               kv_.tables_of(*keyspace_)->find_by_key(row.key) != nullptr;
    }

    [[nodiscard]] bool needs_copy(const UndoOrder& order, const KeyStates& states) const {
        return states.wanted && kv::has_pages(*states.wanted) &&
               (!order.is_dry_run || is_hash_of_table(*states.wanted));
    }

    // Moves `next` behind the batch.
    Result<std::vector<mvcc::Operation>> take_batch(const UndoOrder& order, Keys::iterator& next) {
        std::vector<mvcc::Operation> batch;
        for (std::size_t bytes = 0; next != keys_.end() && batch.size() < kUndoBatchRows &&
                                    !needs_copy(order, next->second);
             ++next) {
            KVSTORE_TRY(const mvcc::Operation write, undoing_write(next->first, next->second));
            bytes += write.key.size() + write.argument.size();
            if (bytes > kUndoBatchBytes && !batch.empty()) {
                break;
            }
            if (write.kind == mvcc::OperationKind::kEdit && !order.is_dry_run) {
                KVSTORE_TRY_OK(kv_.admission().check_room(*keyspace_));
            }
            batch.push_back(write);
        }
        return batch;
    }

    // Returns: false: this step ends here, and the next one continues the copy.
    async::Task<Result<bool>> copy_back(const UndoOrder* order, const KeyStates* states) {
        using Progress = kv::PastCollection::Progress;
        const mvcc::ScanRow& wanted = *states->wanted;
        KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
        KVSTORE_CO_TRY_OK(access_.authorizer().authorize(
            context_, *keyspace_, Verb::kWrite, std::span(&wanted.key, 1)));
        KVSTORE_CO_TRY(const kv::Position::Place place, place_of_key(cursor_.moment, wanted.key));
        kv::PastCollection copy(kv_.shard_client(),
                                kv_.writes(),
                                context_,
                                {.keyspace = keyspace_,
                                 .past = &wanted,
                                 .as_of = place.revision,
                                 .replaced = revision_of(states->now)});
        KVSTORE_CO_TRY_OK(co_await copy.resume(cursor_.next));
        // A hash that is older than its table has pages, and the table needs it without them.
        if (is_hash_of_table(wanted) && copy_count_ < kUndoCopiesMax) {
            auto reading = kv::read_packed_hash(
                &kv_.shard_client(), context_, keyspace_, &wanted, place.revision);
            KVSTORE_CO_TRY(std::optional<Bytes> packed, co_await std::move(reading));
            if (packed || order->is_dry_run) {
                ++copy_count_;
                KeyStates whole = *states;
                whole.wanted->value = std::move(packed).value_or(wanted.value);
                KVSTORE_CO_TRY(const mvcc::Operation write, undoing_write(wanted.key, whole));
                KVSTORE_CO_TRY_OK(order->is_dry_run ? Status()
                                                    : kv_.admission().check_room(*keyspace_));
                const std::vector batch{write};
                KVSTORE_CO_TRY_OK(co_await write_batch(order, &batch));
                co_return true;
            }
        } else if (order->is_dry_run) {
            step_.next = copy.position();
            co_return false;
        }
        Progress progress = Progress::kUnderWay;
        for (; progress == Progress::kUnderWay && copy_count_ < kUndoCopiesMax; ++copy_count_) {
            const Result<Progress> stepped = co_await copy.step();
            if (is_refused_by_schema(wanted.key, stepped.status().code())) {
                ++step_.refused_count;
                co_return true;
            }
            KVSTORE_CO_TRY(progress, stepped);
        }
        switch (progress) {
            case Progress::kUnderWay: step_.next = copy.position(); break;
            case Progress::kDone: ++step_.back_count; break;
            case Progress::kKeyChanged: note_left(wanted.key); break;
        }
        co_return progress != Progress::kUnderWay;
    }

    // No client may send an edit, so the one that restores a collection is authorized as a put.
    async::Task<Result<kv::BatchOutcome>> execute(const std::vector<mvcc::Operation>* batch) {
        const auto is_edit = [](const mvcc::Operation& write) {
            return write.kind == mvcc::OperationKind::kEdit;
        };
        if (!access_.is_guarded() || std::ranges::none_of(*batch, is_edit)) {
            co_return co_await access_.execute_batch(context_, keyspace_, batch);
        }
        mvcc::Command as_puts{.operations = *batch};
        for (mvcc::Operation& write : as_puts.operations) {
            if (is_edit(write)) {
                write = {.kind = mvcc::OperationKind::kPut, .key = write.key};
            }
        }
        KVSTORE_CO_TRY_OK(co_await access_.leases().authorize(&context_, keyspace_, &as_puts));
        co_return co_await kv_.writes().execute_batch(context_, keyspace_, batch);
    }

    async::Task<Status> write_batch(const UndoOrder* order,
                                    const std::vector<mvcc::Operation>* batch) {
        kv::BatchOutcome outcome;
        if (order->is_dry_run) {
            for (const Status& verdict : kv_.writes().check_schemas(*keyspace_, *batch)) {
                using Outcome = Result<kv::OperationOutcome>;
                outcome.operations.push_back(verdict.ok() ? Outcome(kv::OperationOutcome())
                                                          : Outcome(verdict));
            }
        } else {
            KVSTORE_CO_TRY(outcome, co_await execute(batch));
        }
        for (std::size_t i = 0; i < batch->size(); ++i) {
            const Result<kv::OperationOutcome>& done = outcome.operations[i];
            const Code code = done.ok() ? done->code : done.status().code();
            if (code == Code::kOk) {
                ++((*batch)[i].kind == mvcc::OperationKind::kDelete ? step_.removed_count
                                                                    : step_.back_count);
            } else if (code == Code::kConflict) {
                note_left((*batch)[i].key);
            } else if (is_refused_by_schema((*batch)[i].key, code)) {
                ++step_.refused_count;
            } else if (code == Code::kNoLease) {
                ended_.emplace_back((*batch)[i].key);
            } else {
                co_return (done.ok() ? Status(code, "a key was refused") : done.status())
                    .with_unknown_effect();
            }
        }
        co_return Status();
    }

    access::Access& access_;
    kv::Kv& kv_;
    const kv::CallContext& context_;
    const kv::KeyspaceHandle keyspace_;
    const std::vector<kv::ShardHandle> shards_;
    const PastCursor& cursor_;
    Keys keys_;
    std::vector<Bytes> seen_;
    std::vector<Bytes> ended_;
    std::size_t copy_count_ = 0;
    UndoStep step_;
};

}  // namespace

Result<access::KvHandle> PointInTime::authorize_undo(ByteView prefix) {
    const security::KeyRange range{.from = Bytes(prefix), .to = prefix_end(prefix)};
    KVSTORE_TRY_OK(access_.authorizer().authorize(context_, *keyspace_, Verb::kRead, range));
    KVSTORE_TRY(const auto handle, access_.authorize_kv(context_, *keyspace_, Verb::kWrite, range));
    KVSTORE_TRY_OK(keyspace_->check_not_dropped());
    KVSTORE_TRY_OK(keyspace_->require(kv::Capability::kHistory, "undo"));
    return handle;
}

async::Task<Result<PastCursor>> PointInTime::begin_undo(UndoOrder order) {
    KVSTORE_CO_TRY_OK(authorize_undo(order.prefix).status());
    if (order.until_ms != 0 && order.until_ms <= order.to_ms) {
        co_return Status(Code::kInvalidArgument, "'until' must be later than 'to'");
    }
    const Bytes end = prefix_end(order.prefix);
    PastCursor cursor;
    KVSTORE_CO_TRY(cursor.moment, co_await find_read_point(order.prefix, end, order.to_ms));
    if (order.until_ms != 0) {
        KVSTORE_CO_TRY(cursor.until, co_await find_read_point(order.prefix, end, order.until_ms));
    }
    co_return cursor;
}

async::Task<Result<UndoStep>> PointInTime::undo(UndoOrder order, const PastCursor* cursor) {
    KVSTORE_CO_TRY(const auto handle, authorize_undo(order.prefix));
    const kv::Inside inside = handle.kv->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(handle.kv->check_level());
    kv::CallContext context = context_;
    context.consistency = kv::Consistency::kLinearizable;
    context.request = {};  // one id cannot name several batches
    Undoing undoing(access_, *handle.kv, context, keyspace_, *cursor);
    co_return co_await undoing.run(std::move(order));
}

}  // namespace kvstore::services
