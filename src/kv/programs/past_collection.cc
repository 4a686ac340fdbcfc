#include "kv/programs/past_collection.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/coding.h"
#include "collection/restored_header.h"
#include "kv/shard/key_requests.h"
#include "kv/types/lineage.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"

namespace kvstore::kv {
namespace {

// Other writes of the shard wait behind one step.
constexpr std::size_t kCopiedPagesMax = 2'000;
constexpr std::size_t kCopiedPageBytes = 512U << 10U;
// Each step renews the marker for so long.
constexpr std::uint64_t kCopyTimeoutMs = 600'000;
// Its own, because the write's deadline may have passed.
constexpr Duration kDeleteStagesTimeout = std::chrono::seconds(1);

mvcc::Operation page_edit(ByteView key, ByteView value) {
    return {.kind = mvcc::OperationKind::kEdit,
            .key = key,
            .argument = value,
            .delta = mvcc::Edit{.kind = mvcc::ValueKind::kPage}.pack()};
}

Bytes page_key_of(ByteView owner, collection::PageAddress page) {
    Bytes key;
    mvcc::make_page_key(owner, page, key);
    return key;
}

mvcc::Condition has_mod_revision(Revision revision) {
    return {.kind = mvcc::ConditionKind::kModRevision, .revision = revision};
}

std::uint64_t pages_id_in(const mvcc::ScanRow& row) {
    mvcc::Record record = row.record;
    record.value = row.value;
    return mvcc::pages_id_of(record);
}

Status damaged_past_status() {
    return {Code::kCorruption, "a collection in the history is corrupt"};
}

Result<Bytes> restored_header_of(const mvcc::ScanRow& past, std::uint64_t id) {
    std::optional<Bytes> header = collection::restored_header(past.value, id);
    if (!header) {
        return damaged_past_status();
    }
    return *std::move(header);
}

Result<std::uint64_t> page_number_of(ByteView key) {
    const std::optional<mvcc::PageName> page = mvcc::parse_page_key(key);
    if (!page) {
        return damaged_past_status();
    }
    return page->address.number;
}

}  // namespace

bool is_same_collection(const mvcc::ScanRow& one, const mvcc::ScanRow& other) {
    return one.record.kind == other.record.kind &&
           collection::is_same_state(one.value, other.value);
}

Result<Bytes> restored_value(const mvcc::ScanRow& past) {
    KVSTORE_ASSERT(!has_pages(past));
    return restored_header_of(past, /*id=*/1);
}

// Only a put ties a key to a lease, so a collection has none.
mvcc::Operation restoring_edit(const mvcc::ScanRow& past, ByteView value) {
    const std::uint64_t end_ms = past.record.expires_at_ms;
    return {.kind = mvcc::OperationKind::kEdit,
            .expiry_mode = end_ms != 0 ? mvcc::ExpiryMode::kAt : mvcc::ExpiryMode::kClear,
            .key = past.key,
            .argument = value,
            .delta = mvcc::Edit{.kind = past.record.kind}.pack(),
            .expires_at_ms = end_ms};
}

mvcc::Operation copying_edit(const mvcc::ScanRow& past, ByteView value, const CopyTarget& target) {
    mvcc::Operation edit = restoring_edit(past, value);
    edit.key = target.key;
    edit.delta = mvcc::Edit{.kind = past.record.kind, .cause = target.cause}.pack();
    return edit;
}

Status source_changed_status() {
    return {Code::kLocked, "the key changed while it was copied; nothing was done, try again"};
}

bool has_pages(const mvcc::ScanRow& row) {
    return pages_id_in(row) != 0;
}

mvcc::Operation abandon_stages(ByteView marker, Revision mod_revision) {
    mvcc::Operation expire = page_edit(marker, {});
    expire.condition = has_mod_revision(mod_revision);
    expire.expires_at_ms = 1;
    return expire;
}

async::Task<void> delete_stages(
    ShardClient* reader, Writes* writes, KeyspaceHandle keyspace, Bytes marker, Revision revision) {
    const CallContext context{.deadline = reader->core().deadline_after(kDeleteStagesTimeout)};
    const mvcc::Command command{.operations = {abandon_stages(marker, revision)}};
    static_cast<void>(co_await writes->execute_in_keyspace(&context, keyspace, &command));
}

PastCollection::PastCollection(ShardClient& reader, Writes& writes, CallContext context, Goal goal)
    : reader_(reader),
      writes_(writes),
      context_(std::move(context)),
      goal_(std::move(goal)),
      target_(
          goal_.target.value_or(CopyTarget{.keyspace = goal_.keyspace, .key = goal_.past->key})),
      old_id_(pages_id_in(*goal_.past)),
      new_id_(reader.core().env().entropy.next() | 1U) {
    KVSTORE_ASSERT(old_id_ != 0);
    context_.loan = nullptr;  // no page stays until the response is sent
}

Bytes PastCollection::old_page_key(std::uint64_t number) const {
    return page_key_of(goal_.past->key, {.id = old_id_, .number = number});
}

Bytes PastCollection::new_page_key(std::uint64_t number) const {
    return page_key_of(target_.key, {.id = new_id_, .number = number});
}

Bytes PastCollection::marker_value(std::uint64_t next_page) const {
    Bytes value;
    put_fixed(value, next_page);
    put_fixed(value, old_id_);
    put_fixed(value, goal_.past->record.mod_revision.value());
    return value;
}

Bytes PastCollection::position() const {
    return new_page_key(next_page_);
}

// A position comes from a client, so only the marker says how far the copy has come.
async::Task<Status> PastCollection::resume(Bytes position) {
    const std::optional<mvcc::PageName> page = mvcc::parse_page_key(position);
    if (!page || page->owner != target_.key) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(target_.keyspace->check_not_dropped());

    const Bytes key = page_key_of(page->owner, {.id = page->address.id, .number = 0});
    const auto attempt = [&] {
        return reader_.read(context_, target_.keyspace->shard_of(page->owner), GetKey{.key = key});
    };
    KVSTORE_CO_TRY(
        const auto marker,
        co_await reader_.core().keyspaces().follow_moves(&context_, target_.keyspace, attempt));
    const auto next_page = Decoder(marker ? marker->value : ByteView()).fixed<std::uint64_t>();
    if (marker && marker->value == marker_value(next_page)) {
        new_id_ = page->address.id;
        next_page_ = next_page;
        marker_revision_ = marker->record.mod_revision;
    }
    co_return Status();
}

// A transaction over shards may count at a moment, and still be later than the moment's revision.
async::Task<Result<mvcc::ScanPage>> PastCollection::read_pages() {
    Revision as_of =
        goal_.as_of ? std::max(*goal_.as_of, goal_.past->record.mod_revision) : Revision();
    KVSTORE_CO_TRY(ShardHandle shard, shard_at_revision(*goal_.keyspace, goal_.past->key, &as_of));
    ScanRange page_read{{.from = old_page_key(next_page_),
                         .to = old_page_key(UINT64_MAX),
                         .limit = kCopiedPagesMax,
                         .bytes_max = kCopiedPageBytes,
                         .as_of = as_of,
                         .shows_pages = true}};
    co_return co_await reader_.read(context_, std::move(shard), std::move(page_read));
}

// Pages change only together with their header.
async::Task<Status> PastCollection::check_source_is_current() {
    KVSTORE_CO_TRY_OK(goal_.keyspace->check_not_dropped());
    GetKey lookup{.key = goal_.past->key};
    const ShardHandle shard = goal_.keyspace->shard_of(lookup.key);
    KVSTORE_CO_TRY(const auto now, co_await reader_.read(context_, shard, std::move(lookup)));
    if (now && now->record.mod_revision == goal_.past->record.mod_revision) {
        co_return Status();
    }
    co_return source_changed_status();
}

async::Task<Result<PastCollection::Progress>> PastCollection::step() {
    const auto attempt = [this] {
        return copy_some();
    };
    context_.moved_since = {};
    Result<Progress> progress =
        co_await reader_.core().keyspaces().follow_moves(&context_, goal_.keyspace, attempt);
    // An undo may be resumed, so its stages stay unless the keyspace is full.
    const bool is_given_up =
        !progress.ok() && (goal_.target || progress.status().code() == Code::kMemoryFull);
    if (is_given_up && marker_revision_ != Revision()) {
        Bytes marker = new_page_key(0);
        co_await delete_stages(
            &reader_, &writes_, target_.keyspace, std::move(marker), marker_revision_);
    }
    co_return progress;
}

async::Task<Result<PastCollection::Progress>> PastCollection::copy_some() {
    KVSTORE_CO_TRY_OK(goal_.keyspace->check_not_dropped());
    KVSTORE_CO_TRY_OK(reader_.proposer().admission().check_room(*target_.keyspace));
    KVSTORE_CO_TRY(mvcc::ScanPage old, co_await read_pages());
    mvcc::Command command;
    for (mvcc::ScanRow& page : old.rows) {
        KVSTORE_CO_TRY(const std::uint64_t number, page_number_of(page.key));
        page.key = new_page_key(number);
        command.operations.push_back(page_edit(page.key, page.value));
    }
    if (old.has_more) {
        KVSTORE_CO_TRY(next_page_, page_number_of(old.next));
    } else if (!goal_.as_of) {
        KVSTORE_CO_TRY_OK(co_await check_source_is_current());
    }
    co_return co_await write(std::move(command), !old.has_more);
}

async::Task<Result<PastCollection::Progress>> PastCollection::write(mvcc::Command command,
                                                                    bool is_last) {
    const Bytes marker = new_page_key(0);
    const bool is_staged = marker_revision_ != Revision();
    if (goal_.replaced) {
        command.conditions.push_back(
            {.key = target_.key, .condition = has_mod_revision(*goal_.replaced)});
    }
    if (is_staged) {
        command.conditions.push_back(
            {.key = marker, .condition = has_mod_revision(marker_revision_)});
        command.else_operations.push_back(abandon_stages(marker, marker_revision_));
    }
    KVSTORE_CO_TRY(const Bytes header, restored_header_of(*goal_.past, new_id_));
    const Bytes progress = marker_value(next_page_);
    mvcc::Operation mark = page_edit(marker, progress);
    mark.expiry_mode = mvcc::ExpiryMode::kAfter;
    mark.expires_at_ms = kCopyTimeoutMs;
    if (is_last && is_staged) {
        command.operations.push_back({.kind = mvcc::OperationKind::kEdit,
                                      .key = marker,
                                      .delta = mvcc::Edit{.is_erase = true}.pack()});
    }
    command.operations.push_back(is_last ? copying_edit(*goal_.past, header, target_) : mark);

    KVSTORE_CO_TRY(const CommandOutcome outcome,
                   co_await writes_.execute_in_keyspace(&context_, target_.keyspace, &command));
    if (outcome.conditions_held) {
        marker_revision_ = outcome.revision;
        co_return is_last ? Progress::kDone : Progress::kUnderWay;
    }
    if (is_staged && outcome.operations.front().code != Code::kOk) {
        co_return Status(Code::kUnavailable,
                         "copying a large collection was interrupted; try again");
    }
    co_return Progress::kKeyChanged;
}

}  // namespace kvstore::kv
