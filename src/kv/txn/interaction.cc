#include "kv/txn/interaction.h"

#include "async/all_of.h"
#include "base/hash.h"
#include "kv/planted_bugs.h"
#include "kv/shard/history_requests.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/transaction_requests.h"
#include "kv/txn/internal/coordinator.h"
#include "kv/txn/internal/divided_read.h"
#include "txn/range_sum.h"

namespace kvstore::kv {
namespace {

// With more keys, the changes since the last check are looked at first.
constexpr std::size_t kConfirmedAtOnceMax = 64;
// The commit walks them all without a pause.
constexpr std::size_t kScannedRowsMax = 100'000;

Status read_has_changed() {
    return {
        Code::kConflict,
        "something that the transaction read has changed; nothing was done, retry the transaction"};
}

// Views `key`. No revision is less than 0.
mvcc::Command never_holding(ByteView key) {
    return {
        .conditions = {{.key = key, .condition = {.kind = mvcc::ConditionKind::kModRevisionLess}}}};
}

// Another attempt may name other keys, so only the id can choose where they meet.
ShardHandle shard_of_request(const Keyspace& keyspace, const CallContext& context) {
    Bytes named;
    put_big_endian64(named, mix64(context.request.low));
    return keyspace.shard_of(named);
}

}  // namespace

Status Interaction::check_can_run(const Inside& inside) const {
    KVSTORE_TRY_OK(inside.status());
    KVSTORE_TRY_OK(core_.check_level());
    return keyspace_->require(Capability::kTransactions, "a transaction");
}

Status Interaction::count(std::size_t bytes) {
    constexpr std::size_t kOverhead = 96;
    bytes_ += kOverhead + bytes;
    if (++count_ > core_.limits().batch_items_max || bytes_ > kBytesMax) {
        return {Code::kTooLarge,
                "a transaction reads and writes at most " +
                    std::to_string(core_.limits().batch_items_max) +
                    " keys and ranges (limits.batch_items_max), and writes at most 28 MiB"};
    }
    return {};
}

Interaction::Seen& Interaction::seen_in(const ShardHandle& shard, Revision revision) {
    Seen& seen = seen_[shard->id()];
    seen.shard = shard;
    seen.revision = revision;
    return seen;
}

bool Interaction::Seen::is_affected_by(const mvcc::Change& change) const {
    using enum mvcc::Change::Kind;
    if (change.kind == kMark) {
        return false;
    }
    const auto contains_key = [&change](const Range& range) {
        return change.key >= range.from && (range.to.empty() || change.key < range.to);
    };
    return change.kind == kClear || change.kind == kTooMany || keys.contains(change.key) ||
           std::ranges::any_of(ranges, contains_key);
}

// Whether the history shows that no change up to `last` affects what was read. False also where it
// is missing, or is more work to read than checking every key.
async::Task<bool> Interaction::is_untouched_until(const Seen* seen,
                                                  Revision last,
                                                  async::Deadline deadline) {
    if (last == seen->revision) {
        co_return true;
    }
    if (keyspace_->info().options.history == Duration() ||
        last > seen->revision.plus(seen->keys.size() + seen->ranges.size())) {
        co_return false;
    }
    const ReadChanges since{.after = seen->revision,
                            .strings = only_strings(reader_.core().level())};
    const auto found =
        co_await reader_.read(internal_call(deadline, Consistency::kEventual), seen->shard, since);
    if (!found.ok() || found->empty()) {
        co_return false;
    }
    const std::vector<mvcc::Change>& changes = *found;
    if (changes.front().revision != seen->revision.next() || changes.back().revision < last) {
        co_return false;
    }
    co_return std::ranges::none_of(
        changes, [seen](const mvcc::Change& change) { return seen->is_affected_by(change); });
}

// Returns: a revision at which all that was read in the shard still stood.
async::Task<Result<Revision>> Interaction::confirm_in(const Seen* seen,
                                                      Look look,
                                                      async::Deadline deadline) {
    // Its children do not know which keys it has deleted since.
    if (seen->shard->resharding().is_closed() ||
        seen->shard->check_not_gone().code() == Code::kMoved) {
        co_return read_has_changed();
    }
    CheckUnchanged request{.since = seen->revision, .expiring = seen->ending.keys()};
    const std::size_t read_count = seen->keys.size() + seen->ranges.size();
    if (read_count > kConfirmedAtOnceMax) {
        KVSTORE_CO_TRY(const auto now,
                       co_await reader_.read(internal_call(deadline), seen->shard, request));
        KVSTORE_CO_TRY_OK(now.is_unchanged ? Status() : read_has_changed());
        if (!now.has_write_locks) {
            const bool is_untouched = co_await is_untouched_until(seen, now.revision, deadline);
            if (is_untouched) {
                co_return now.revision;
            }
        }
    }
    request.checks_deletes = look == Look::kAfterRead && !seen->ranges.empty();
    for (const auto& [key, revision] : seen->keys) {
        request.keys.push_back(key);
    }
    request.ranges = seen->ranges;
    recheck_count_ += read_count;
    KVSTORE_CO_TRY(const auto found,
                   co_await reader_.read(internal_call(deadline), seen->shard, std::move(request)));
    KVSTORE_CO_TRY_OK(found.is_unchanged ? Status() : read_has_changed());
    co_return found.revision;
}

// What still stands now stood also when the newest read was made. For a range that holds only if it
// has lost no key meanwhile. Shards know few deleted keys, so ranges are confirmed before a read too.
async::Task<Status> Interaction::confirm(const CallContext* context, Look look) {
    std::vector<Seen*> checked;
    std::vector<async::Task<Result<Revision>>> asked;
    for (auto& [id, seen] : seen_) {
        if (look == Look::kAfterRead || !seen.ranges.empty()) {
            checked.push_back(&seen);
            asked.push_back(confirm_in(&seen, look, context->deadline));
        }
    }
    auto revisions = co_await all_of(&core_.env().scheduler, std::move(asked));
    for (std::size_t i = 0; i < checked.size(); ++i) {
        KVSTORE_CO_TRY(checked[i]->revision, std::move(revisions[i]));
    }
    co_return Status();
}

async::Task<Result<std::vector<std::optional<OwnedRecord>>>> Interaction::read(
    CallContext context, std::vector<Bytes> keys) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(check_can_run(inside));
    context.consistency = Consistency::kLinearizable;
    const auto attempt = [&] {
        return read_once(&context, &keys);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace_, attempt);
}

async::Task<Result<Records>> Interaction::read_once(const CallContext* context,
                                                    const std::vector<Bytes>* keys) {
    std::vector<Bytes> unwritten;
    for (const Bytes& key : *keys) {
        KVSTORE_CO_TRY_OK(check_limits(mvcc::Operation{.key = key}));
        if (!writes_.contains(key)) {
            unwritten.push_back(key);
        }
    }
    KVSTORE_CO_TRY_OK(co_await confirm(context, Look::kBeforeRead));
    KVSTORE_CO_TRY(std::vector<ShardLook> looks,
                   co_await look_at_keys(&reader_, context, keyspace_, &unwritten, kBytesMax));
    if (!looks.empty()) {
        KVSTORE_CO_TRY_OK(co_await confirm(context, Look::kAfterRead));
    }
    for (const ShardLook& look : looks) {
        Seen& seen = seen_in(look.shard, look.revision);
        for (std::size_t i = 0; i < look.keys.size(); ++i) {
            const Revision revision =
                look.records[i] ? look.records[i]->record.mod_revision : Revision();
            const auto [known, is_new] = seen.keys.try_emplace(look.keys[i], revision);
            KVSTORE_CO_TRY_OK(is_new ? count(look.keys[i].size()) : Status());
            KVSTORE_CO_TRY_OK(known->second == revision ? Status() : read_has_changed());
            seen.ending.add(look.keys[i],
                            look.records[i] ? look.records[i]->record.expires_at_ms : 0);
        }
    }
    Records found = take_records(looks, unwritten.size());
    Records records;
    auto next = found.begin();
    std::size_t own_bytes = 0;
    for (const Bytes& key : *keys) {
        const auto written = writes_.find(key);
        auto& record =
            records.emplace_back(written == writes_.end() ? std::move(*next++) : std::nullopt);
        if (written != writes_.end() && written->second.value) {
            own_bytes += written->second.value->size();
            KVSTORE_CO_TRY_OK(own_bytes > kBytesMax ? too_many_values(kBytesMax) : Status());
            record.emplace().value = *written->second.value;
        }
    }
    co_return records;
}

async::Task<Result<mvcc::ScanPage>> Interaction::scan(CallContext context,
                                                      Bytes from,
                                                      Bytes to,
                                                      std::size_t limit) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(check_can_run(inside));
    KVSTORE_CO_TRY_OK(keyspace_->check_not_dropped());
    KVSTORE_CO_TRY_OK(check_limits(
        mvcc::Operation{.kind = mvcc::OperationKind::kDeleteRange, .key = from, .argument = to}));
    if (!to.empty() && from >= to) {
        co_return mvcc::ScanPage();
    }
    context.consistency = Consistency::kLinearizable;
    const auto attempt = [&] {
        return scan_once(&context, from, to, limit);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace_, attempt);
}

async::Task<Result<mvcc::ScanPage>> Interaction::scan_once(const CallContext* context,
                                                           Bytes from,
                                                           Bytes to,
                                                           std::size_t limit) {
    constexpr std::size_t kPageBytes = 1U << 20U;
    const ShardHandle shard = keyspace_->shard_of(from);
    Range range{.from = std::move(from), .to = Bytes(shard->end_of(to))};
    const mvcc::ScanRequest request{
        .from = range.from,
        .to = range.to,
        .limit = std::min(limit != 0 ? limit : SIZE_MAX, txn::RangeSum::kRowsMax),
        .bytes_max = kPageBytes};
    KVSTORE_CO_TRY_OK(co_await confirm(context, Look::kBeforeRead));
    ScanRange page_read{request};
    KVSTORE_CO_TRY(mvcc::ScanPage page,
                   co_await reader_.read(*context, shard, std::move(page_read)));
    KVSTORE_CO_TRY_OK(co_await confirm(context, Look::kAfterRead));
    range.to = page.has_more ? page.next : range.to;
    page.has_more = range.to != to;
    page.next = page.has_more ? range.to : Bytes();
    txn::RangeSum sum;
    Seen& seen = seen_in(shard, page.revision);
    for (const mvcc::ScanRow& row : page.rows) {
        seen.ending.add(row.key, row.record.expires_at_ms);
        sum.add(row.key, row.record.mod_revision);
        scanned_bytes_ += std::max(row.key.size(), kBytesMax / kScannedRowsMax);
    }
    if (scanned_bytes_ > kBytesMax) {
        co_return Status(
            Code::kTooLarge,
            "a transaction scans at most 100000 keys, or 28 MiB of them; read a snapshot");
    }
    range.sum = sum.value();
    KVSTORE_CO_TRY_OK(count(range.from.size() + range.to.size()));
    show_own_writes(range, page);
    seen.ranges.push_back(std::move(range));
    co_return page;
}

void Interaction::show_own_writes(const Range& range, mvcc::ScanPage& page) const {
    std::erase_if(page.rows,
                  [this](const mvcc::ScanRow& row) { return writes_.contains(row.key); });
    for (auto at = writes_.lower_bound(range.from);
         at != writes_.end() && (range.to.empty() || at->first < range.to);
         ++at) {
        if (at->second.value) {
            page.rows.push_back({.key = at->first, .value = *at->second.value, .record = {}});
        }
    }
    std::ranges::sort(page.rows, {}, &mvcc::ScanRow::key);
    page.count = page.rows.size();
}

Status Interaction::write(Bytes key, Write write) {
    const ByteView value = write.value ? ByteView(*write.value) : ByteView();
    KVSTORE_TRY_OK(check_limits(
        mvcc::Operation{.kind = mvcc::OperationKind::kPut, .key = key, .argument = value}));
    KVSTORE_TRY_OK(count(key.size() + value.size()));
    writes_.insert_or_assign(std::move(key), std::move(write));
    return {};
}

mvcc::Command Interaction::command() const {
    using enum mvcc::ConditionKind;
    mvcc::Command command;
    for (const auto& [id, seen] : seen_) {
        for (const auto& [key, revision] : seen.keys) {
            const auto kind = planted_bug(bugs::kTxnCommitsStaleRead) ? kNone : kModRevision;
            command.conditions.push_back(
                {.key = key, .condition = {.kind = kind, .revision = revision}});
        }
        for (const Range& range : seen.ranges) {
            command.conditions.push_back(
                {.key = range.from,
                 .condition = {
                     .kind = kRange, .revision = Revision(range.sum), .value = range.to}});
        }
    }
    for (const auto& [key, write] : writes_) {
        command.operations.push_back(
            {.kind = write.value ? mvcc::OperationKind::kPut : mvcc::OperationKind::kDelete,
             .expiry_mode = write.ttl_ms != 0 ? mvcc::ExpiryMode::kAfter : mvcc::ExpiryMode::kClear,
             .key = key,
             .argument = write.value ? ByteView(*write.value) : ByteView(),
             .expires_at_ms = write.ttl_ms,
             .lease = write.lease});
    }
    return command;
}

async::Task<Result<CommandOutcome>> Interaction::commit(CallContext context) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(check_can_run(inside));
    // Its reads were of one moment. A sum alone does not show a key that came and went.
    const auto has_ranges = [](const auto& entry) {
        return !entry.second.ranges.empty();
    };
    if (writes_.empty() && !context.request.is_set() && std::ranges::none_of(seen_, has_ranges)) {
        co_return CommandOutcome();
    }
    const auto attempt = [&] {
        return commit_once(&context);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace_, attempt);
}

async::Task<Result<CommandOutcome>> Interaction::commit_once(const CallContext* context) {
    mvcc::Command all = command();
    KVSTORE_CO_TRY_OK(
        co_await transactions_.leases().check_puts(keyspace_, &all.operations, context->deadline));
    // The sum of a range says nothing about its part in a child. Revisions of keys stay valid.
    const auto has_moved_range = [](const auto& entry) {
        const Seen& seen = entry.second;
        return !seen.ranges.empty() &&
               (seen.shard->resharding().is_closed() || seen.shard->is_gone());
    };
    if (std::ranges::any_of(seen_, has_moved_range)) {
        all = never_holding(all.conditions.front().key);
    }
    Result<CommandOutcome> outcome = CommandOutcome();
    if (context->request.is_set() || !keyspace_->route(all).ok()) {
        const Sameness sameness{.deciding = context->request.is_set()
                                                ? shard_of_request(*keyspace_, *context)
                                                : first_shard_of(*keyspace_, all)};
        outcome = co_await execute_across(&transactions_, context, keyspace_, &all, sameness);
    } else {
        // Not Writes::execute(): revisions mean nothing in a keyspace that was recreated.
        KeyspaceShard& shard = **keyspace_->route(all);
        const ShardId id = shard.id();
        const Pending pending = reader_.proposer().propose(*context, *keyspace_, shard, all);
        outcome = co_await pending->done();
        if (outcome.ok()) {
            context->note_seen(id, outcome->revision);
        }
    }
    if (outcome.ok() && !outcome->conditions_held) {
        co_return read_has_changed();
    }
    co_return outcome;
}

async::Task<Result<CommandOutcome>> Interaction::commit_nothing(const CallContext* context) {
    const Sameness sameness{.deciding = shard_of_request(*keyspace_, *context)};
    const Bytes key = sameness.deciding->range_start();
    const mvcc::Command never = never_holding(key);
    co_return co_await execute_across(&transactions_, context, keyspace_, &never, sameness);
}

async::Task<Status> Interaction::give_up(CallContext context) {
    if (!context.request.is_set()) {
        co_return read_has_changed();
    }
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const auto attempt = [&] {
        return commit_nothing(&context);
    };
    KVSTORE_CO_TRY(const CommandOutcome outcome,
                   co_await core_.keyspaces().follow_moves(&context, keyspace_, attempt));
    co_return outcome.conditions_held ? Status(Code::kAlreadyExists,
                                               Effect::kUnknown,
                                               "an earlier attempt of the request has committed")
                                      : read_has_changed();
}

}  // namespace kvstore::kv
