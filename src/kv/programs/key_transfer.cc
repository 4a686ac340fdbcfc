#include "kv/programs/key_transfer.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/programs/past_collection.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/internal/read_place.h"
#include "kv/shard/key_requests.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"

namespace kvstore::kv {
namespace {

// Each attempt may copy a large collection.
constexpr std::uint32_t kTransferAttemptsMax = 5;

Status half_moved_status(const Status& why) {
    return {why.code(),
            Effect::kUnknown,
            "the key was copied, and may now be in both keyspaces; check them: " +
                std::string(why.message())};
}

class Transfer {
public:
    Transfer(ShardClient& reader, Writes& writes, CallContext context, const KeyTransfer& order)
        : reader_(reader),
          writes_(writes),
          context_(std::move(context)),
          order_(order),
          is_move_(order.mode == KeyTransfer::Mode::kMove),
          target_{
              .keyspace = order.target_keyspace,
              .key = order.target_key,
              .cause = is_move_ ? mvcc::Change::Cause::kMovedIn : mvcc::Change::Cause::kCopiedTo},
          retry_(reader.proposer(), context_.deadline) {
        context_.consistency = Consistency::kLinearizable;
        context_.loan = nullptr;
    }

    async::Task<Result<bool>> run() {
        for (;;) {
            Result<bool> done = co_await attempt();
            const Status why = done.status();
            if (why.code() == Code::kMoved) {
                KVSTORE_CO_TRY_OK(co_await reader_.core().keyspaces().wait_for_move(
                    &context_, order_.source_keyspace, why));
                continue;
            }
            if (why.code() != Code::kLocked || why.effect() != Effect::kNone ||
                retry_.count() + 1 == kTransferAttemptsMax) {
                co_return done;
            }
            KVSTORE_CO_TRY_OK(co_await retry_.pause(why));
        }
    }

private:
    async::Task<Result<bool>> attempt() {
        KVSTORE_CO_TRY_OK(order_.source_keyspace->check_not_dropped());
        const ShardHandle shard = order_.source_keyspace->shard_of(order_.source_key);
        const std::vector<Bytes> keys{order_.source_key};
        std::optional<ReadLock> read_lock;
        if (retry_.count() > 0) {
            read_lock.emplace(reader_.proposer(), retry_, context_.deadline);
            read_lock->add(shard->id(), read_claims(keys));
            static_cast<void>(co_await read_lock->wait());  // the conditions decide either way
        }
        KVSTORE_CO_TRY(const mvcc::ScanPage found, co_await read_source(shard));
        if (found.rows.empty()) {
            co_return false;
        }
        const mvcc::ScanRow* const source = &found.rows.front();
        KVSTORE_CO_TRY_OK(check(source->record));
        auto copying =
            has_pages(*source) ? copy_pages(source, found.revision) : copy_record(source);
        KVSTORE_CO_TRY(const Revision copied, co_await std::move(copying));
        if (copied == Revision() || !is_move_) {
            co_return copied != Revision();
        }
        CallContext deleting = context_;
        deleting.follows_read_lock = read_lock.has_value();
        read_lock.reset();
        KVSTORE_CO_TRY_OK(co_await finish_move(&deleting, source->record.mod_revision, copied));
        co_return true;
    }

    // Returns: at most one row; a revision only if that has pages.
    async::Task<Result<mvcc::ScanPage>> read_source(ShardHandle shard) {
        // Unlike a scan, this waits for writes that renew the key or one of its fields.
        GetKey lookup{.key = order_.source_key};
        KVSTORE_CO_TRY(auto record, co_await reader_.read(context_, shard, std::move(lookup)));
        mvcc::ScanPage found;
        if (record) {
            found.rows.push_back({.key = order_.source_key,
                                  .value = std::move(record->value),
                                  .record = record->record});
        }
        if (!record || !has_pages(found.rows.front())) {
            co_return found;
        }
        ScanRange scan{{.from = order_.source_key, .to = order_.source_key + '\0'}};
        KVSTORE_CO_TRY(found, co_await reader_.read(context_, shard, std::move(scan)));
        if (found.rows.empty()) {
            co_return source_changed_status();
        }
        co_return found;
    }

    [[nodiscard]] Status check(const mvcc::Record& source) const {
        if (is_move_ && mvcc::is_lease(source.lease)) {
            return {Code::kInvalidArgument,
                    "the key has a lease, which belongs to its keyspace; copy the key instead"};
        }
        if (mvcc::is_collection(source.kind) && target_.key.size() > mvcc::kCollectionKeyBytesMax) {
            return {Code::kTooLarge,
                    "the key of a collection has at most " +
                        std::to_string(mvcc::kCollectionKeyBytesMax) + " bytes; use a shorter key"};
        }
        KVSTORE_TRY_OK(target_.keyspace->check_not_dropped());
        return reader_.proposer().admission().check_room(*target_.keyspace);
    }

    // These two return the revision of the copy; 0: the target exists.

    async::Task<Result<Revision>> copy_record(const mvcc::ScanRow* source) {
        // As a restored hash, the copy keeps its expired fields for a moment (see is_new_copy()).
        Bytes header;
        if (source->record.kind == mvcc::ValueKind::kHash) {
            KVSTORE_CO_TRY(header, restored_value(*source));
        }
        const ByteView value = header.empty() ? source->value : header;
        mvcc::Command command{.operations = {copying_edit(*source, value, target_)}};
        if (order_.mode != KeyTransfer::Mode::kCopyAndReplace) {
            command.conditions.push_back(
                {.key = target_.key, .condition = {.kind = mvcc::ConditionKind::kAbsent}});
        }
        KVSTORE_CO_TRY(const CommandOutcome outcome,
                       co_await writes_.execute_in_keyspace(&context_, target_.keyspace, &command));
        co_return outcome.conditions_held ? outcome.revision : Revision();
    }

    async::Task<Result<Revision>> copy_pages(const mvcc::ScanRow* source, Revision read_at) {
        using Progress = PastCollection::Progress;
        const bool has_history = order_.source_keyspace->info().options.history > Duration::zero();
        const bool replaces = order_.mode == KeyTransfer::Mode::kCopyAndReplace;
        PastCollection copy(reader_,
                            writes_,
                            context_,
                            {.keyspace = order_.source_keyspace,
                             .past = source,
                             .as_of = has_history ? std::optional(read_at) : std::nullopt,
                             .replaced = replaces ? std::nullopt : std::optional(Revision()),
                             .target = target_});
        Progress progress = Progress::kUnderWay;
        while (progress == Progress::kUnderWay) {
            KVSTORE_CO_TRY(progress, co_await copy.step());
        }
        co_return progress == Progress::kDone ? copy.revision() : Revision();
    }

    // Errors with effect none: the source was not deleted, and the copy is gone.
    async::Task<Status> finish_move(const CallContext* deleting, Revision read, Revision copied) {
        mvcc::Command removal;
        removal.conditions.push_back(
            {.key = order_.source_key,
             .condition = {.kind = mvcc::ConditionKind::kModRevision, .revision = read}});
        removal.operations.push_back(
            {.kind = mvcc::OperationKind::kEdit,
             .key = order_.source_key,
             .delta =
                 mvcc::Edit{.cause = mvcc::Change::Cause::kMovedOut, .is_erase = true}.pack()});
        const Result<CommandOutcome> removed =
            co_await writes_.execute_in_keyspace(deleting, order_.source_keyspace, &removal);
        if (removed.ok() && removed->conditions_held) {
            co_return Status();
        }
        const Status why = removed.ok() ? source_changed_status() : removed.status();
        if (why.effect() != Effect::kNone) {
            co_return half_moved_status(why);  // the copy may be all that is left
        }
        const Status undone = co_await delete_copy(copied);
        co_return undone.ok() ? why : half_moved_status(undone);
    }

    async::Task<Status> delete_copy(Revision copied) {
        mvcc::Command command;
        command.operations.push_back({.kind = mvcc::OperationKind::kDelete, .key = target_.key});
        command.operations.back().condition = {.kind = mvcc::ConditionKind::kModRevision,
                                               .revision = copied};
        KVSTORE_CO_TRY(const CommandOutcome outcome,
                       co_await writes_.execute_in_keyspace(&context_, target_.keyspace, &command));
        const OperationOutcome& deleted = outcome.operations.front();
        co_return deleted.code == Code::kOk || !deleted.had_previous
            ? Status()
            : Status(Code::kConflict, "both the key and its copy have changed");
    }

    ShardClient& reader_;
    Writes& writes_;
    CallContext context_;
    const KeyTransfer& order_;
    const bool is_move_;
    const CopyTarget target_;
    TransactionRetry retry_;
};

}  // namespace

async::Task<Result<bool>> transfer_key(ShardClient* reader,
                                       Writes* writes,
                                       CallContext context,
                                       const KeyTransfer* transfer) {
    const Inside inside = reader->core().enter();
    KVSTORE_CO_TRY_OK(inside.status());
    Transfer run(*reader, *writes, std::move(context), *transfer);
    co_return co_await run.run();
}

}  // namespace kvstore::kv
