#include "redis/programs/collection_call.h"

#include <algorithm>
#include <string>

#include "base/parse.h"
#include "collection/element_size.h"
#include "mvcc/page_key.h"
#include "redis/arguments.h"
#include "redis/executor.h"
#include "redis/program_run.h"
#include "redis/text/large_replies.h"

namespace kvstore::redis {
namespace {

constexpr std::uint64_t kElementSteps = 20;
constexpr std::uint64_t kPageSteps = 50;
// A read with more runs as a program, which can yield.
constexpr std::uint64_t kDirectStepsMax = mvcc::RecordSource::kStepsMax / 4;
// A reply asks for memory in such steps.
constexpr std::size_t kReplyStepBytes = 256U << 10U;
// Each open key has copies of its nodes, and a short request can name one key many times.
constexpr std::size_t kOpenKeysBytesMax = 256U << 20U;

// A follower, another core or a queued read may have a header from before a field was renewed.
// Returns: false if only a program can tell which of `fields` have expired.
bool try_hide_expired_fields(KeyCall& call,
                             ByteView key,
                             collection::Table& table,
                             Arguments fields) {
    if (call.program() != nullptr) {
        table.hide_due(call.now_ms());
        return true;
    }
    const kv::KeyspaceShard& shard = *call.keyspace()->shard_of(key);
    const std::uint64_t now_ms = access::Access::date_ms(*call.keyspace(), key);
    const auto hides_any = [&table, fields, size = table.size()] {
        const auto is_hidden = [&table](ByteView name) {
            return table.is_hidden(name);
        };
        return table.size() < size && (fields.empty() || std::ranges::any_of(fields, is_hidden));
    };
    if (shard.is_far() || !shard.group().can_read_now() || call.client().has_queued_reads()) {
        // Without a replica, this node does not know the shard's date.
        table.hide_due(shard.group().readable_index() != kvstore::Index()
                           ? now_ms + access::Access::kLeaderAheadMsMax
                           : collection::Table::kDeadlineMsMax);
        if (hides_any()) {
            return false;
        }
    }
    table.hide_due(now_ms);
    const std::optional<std::uint64_t> renewed_ms =
        hides_any() ? access::Access::find_field_renewal(shard, key) : std::nullopt;
    if (renewed_ms) {
        table.hide_due(*renewed_ms);
    }
    return !renewed_ms || shard.group().is_in_outcome();
}

}  // namespace

// ---- one key ----

OpenKey::OpenKey(KeyCall& call,
                 ByteView key,
                 Use use,
                 const mvcc::Record& record,
                 CollectionCall* holder,
                 Arguments fields)
    : key_(key), use_(use), kind_(record.kind) {
    ByteView header = record.value;
    collection::Pages* pages = nullptr;
    collection::NodeSizes sizes;
    if (call.program() != nullptr) {
        pages = &workspace_pages_.emplace(call.program()->workspace(), key_);
        if (kind_ == mvcc::ValueKind::kHash && use != Use::kRead) {
            sizes = call.program()->workspace().node_sizes(key_, kind_);
        }
    } else {
        // Only a later lookup would end the view.
        const bool opens_one_key = call.spec().has(kFlagFast) && call.spec().keys.last == 1;
        KVSTORE_ASSERT(!opens_one_key || holder == nullptr);
        if (!opens_one_key || mvcc::pages_id_of(record) != 0) {
            header = header_.assign(header);
        }
        pages = &shard_pages_.emplace(call, key_, record.mod_revision);
    }
    if (holder != nullptr) {
        holder->hold(sizeof(OpenKey) + header_.size());
        pages = &counted_pages_.emplace(*pages, *holder);
    }
    collection_ = &make_structure(header, *pages, sizes);
    if (use != Use::kRead && call.program() != nullptr) {
        call.program()->workspace().prepare_write(key_, *collection_);
    }
    if (auto* const table = std::get_if<collection::Table>(&structure_);
        table != nullptr && table->has_deadlines()) {
        is_expiry_in_doubt_ = !try_hide_expired_fields(call, key_, *table, fields);
    }
}

collection::Collection& OpenKey::make_structure(ByteView header,
                                                collection::Pages& pages,
                                                collection::NodeSizes sizes) {
    switch (kind_) {
        case mvcc::ValueKind::kList: return structure_.emplace<collection::List>(header, pages);
        case mvcc::ValueKind::kSortedSet:
            return structure_.emplace<collection::SortedSet>(header, pages);
        case mvcc::ValueKind::kStream: return structure_.emplace<collection::Stream>(header, pages);
        default: return structure_.emplace<collection::Table>(header, pages, sizes);
    }
}

std::optional<ByteView> OpenKey::ShardPages::read(collection::PageAddress page, unsigned slot) {
    steps_ += kPageSteps;
    if (steps_ > kDirectStepsMax) {
        return std::nullopt;
    }
    const std::optional<ByteView> node =
        call_.access().find_page(*call_.keyspace(), owner_, revision_, page);
    return node ? std::optional(copies_.keep(slot, *node)) : std::nullopt;
}

std::optional<ByteView> OpenKey::CountedPages::read(collection::PageAddress page, unsigned slot) {
    if (holder_.holds_too_much() || !holder_.count_steps(kPageSteps)) {
        return std::nullopt;
    }
    const std::optional<ByteView> node = pages_.read(page, slot);
    if (node && node->size() > largest_bytes_) {
        holder_.hold(node->size() - largest_bytes_);
        largest_bytes_ = node->size();
    }
    return node;
}

// ---- a command ----

void CollectionCall::fail(std::string_view error) {
    if (is_ok()) {
        error_ = error;
    }
}

std::uint64_t CollectionCall::random() {
    return call_.program() != nullptr ? call_.program()->workspace().random()
                                      : call_.executor().random();
}

collection::TrimBlock CollectionCall::stream_block() {
    return call_.executor().stream_block();
}

std::optional<std::int64_t> CollectionCall::integer_at(std::size_t at) {
    const std::optional<std::int64_t> number = parse_int64(call_[at]);
    if (!number) {
        fail(kNotAnInteger);
    }
    return number;
}

bool CollectionCall::find_record(ByteView key, Use use, mvcc::Record& record) {
    kv::Lookup found = kv::Lookup::kAbsent;
    if (use == Use::kRead) {
        found = call_.find(open_count_, key, &record);
    } else {
        ProgramRun& program = *call_.program();
        if (const Status within =
                call_.access().check_limits(operation_on(mvcc::OperationKind::kDelete, key));
            !within.ok()) {
            program.refuse(within);
        } else if (key.size() > mvcc::kCollectionKeyBytesMax) {
            program.refuse(long_collection_key_status());
        } else if (use != Use::kReadWrite || program.permits(security::Verb::kRead, key)) {
            found = program.find(key, security::Verb::kWrite, &record);
        }
    }
    must_wait_ = found == kv::Lookup::kMustWait;
    return found == kv::Lookup::kFound;
}

OpenKey& CollectionCall::open(ByteView key,
                              Use use,
                              std::initializer_list<mvcc::ValueKind> kinds,
                              OtherKind other_kind) {
    mvcc::Record record;
    const bool has_old_value =
        !must_wait_ && error_.empty() && find_record(key, use, record) && use != Use::kReplace;
    const bool is_of_other_kind =
        has_old_value && std::ranges::find(kinds, record.kind) == kinds.end();
    if (is_of_other_kind && other_kind == OtherKind::kIsError) {
        error_ = kWrongType;
    }
    if (!has_old_value || is_of_other_kind) {
        record.kind = *kinds.begin();
        record.value = {};
    }
    return ++open_count_ == 1 ? first_.emplace(call_, key, use, record, nullptr, named_fields_)
                              : others_.emplace_front(call_, key, use, record, this);
}

// After a failure they stay, since end() asks them.
void CollectionCall::close_keys() {
    if (is_ok()) {
        first_.reset();
        others_.clear();
        held_bytes_ = 0;
    }
}

bool CollectionCall::holds_too_much() const {
    return held_bytes_ > kOpenKeysBytesMax;
}

void CollectionCall::announce_memory(std::size_t bytes) {
    if (ProgramRun* const program = call_.program()) {
        static_cast<void>(program->workspace().source().make_room(bytes));
    }
}

bool CollectionCall::count_steps(std::uint64_t steps) {
    steps_ += call_.program() == nullptr ? steps : 0;
    must_wait_ = must_wait_ || steps_ > kDirectStepsMax;
    return steps_ <= kDirectStepsMax;
}

void CollectionCall::hold(std::size_t bytes) {
    const bool has_failed = holds_too_much();
    held_bytes_ += bytes;
    if (has_failed || !holds_too_much()) {
        return;
    }
    fail_program("ERR the keys of the command need more than " + std::to_string(kOpenKeysBytesMax) +
                 " bytes of memory; nothing was done, name fewer keys");
}

void CollectionCall::fail_program(const std::string& error) {
    if (ProgramRun* const program = call_.program()) {
        program->fail(error);
    } else {
        fail(error);
    }
}

std::optional<Bytes> CollectionCall::find_value(ByteView key, std::optional<ByteView> field) {
    mvcc::Record record;
    if (!is_ok() || !find_record(key, Use::kRead, record) ||
        record.kind != (field ? mvcc::ValueKind::kHash : mvcc::ValueKind::kString)) {
        return std::nullopt;
    }
    if (!field) {
        return Bytes(record.value);
    }
    OpenKey hash(call_, key, Use::kRead, record);
    const std::optional<ByteView> value = OpenTable(hash)->find(*field);
    must_wait_ = hash.has_failed();
    return value ? std::optional(Bytes(*value)) : std::nullopt;
}

void CollectionCall::require_read_and_write(ByteView key) {
    ProgramRun& program = *call_.program();
    static_cast<void>(program.permits(security::Verb::kRead, key) &&
                      program.permits(security::Verb::kWrite, key));
}

bool CollectionCall::declare_wait(const std::optional<WaitRule>& rule) {
    const bool goes_on = is_ok();
    if (rule && call_.program() != nullptr) {
        call_.program()->note_wait();
    }
    if (!goes_on || call_.program() != nullptr) {
        return goes_on;
    }
    if (rule) {
        started_ = call_.run_as_waiter(*rule);
    } else if (call_.spec().kind == CommandKind::kWrite) {
        started_ = call_.run_as_program();
    } else if (call_.must_load_together()) {
        started_ = Outcome::kMustWait;
    }
    return !started_;
}

bool CollectionCall::is_retry() const {
    return call_.program() != nullptr && call_.program()->head().is_retry;
}

OpenKey& CollectionCall::open_waited(ByteView key, Use use, mvcc::ValueKind kind) {
    return open(key, use, {kind}, is_retry() ? OtherKind::kIsAbsent : OtherKind::kIsError);
}

void CollectionCall::retry_with(Arguments arguments) {
    if (call_.program() != nullptr) {
        call_.program()->retry_with(arguments);
    }
}

bool CollectionCall::check_size(std::span<const ByteView> parts) {
    const Status within =
        collection::check_element_size(parts, call_.access().limits().value_bytes_max);
    if (!within.ok()) {
        call_.program()->refuse(within);
    }
    return within.ok();
}

bool CollectionCall::is_ok() const {
    return !must_wait_ && error_.empty() && !(first_ && first_->has_failed()) &&
           std::ranges::none_of(others_, &OpenKey::has_failed) &&
           (call_.program() == nullptr || !call_.program()->is_over());
}

void CollectionCall::allow_stages(OpenKey& key, std::uint64_t count) {
    mvcc::Workspace& workspace = call_.program()->workspace();
    // Across shards, a source that streams fetches a page again for each lookup.
    if (!is_ok() || workspace.is_across_shards() || workspace.level() < Level(4)) {
        return;
    }
    const std::optional<mvcc::Record> stored =
        key.use_ != Use::kReplace ? workspace.find(key.key_) : std::nullopt;
    key.workspace_pages_->allow_stages(stored ? stored->value : ByteView(), count);
}

void CollectionCall::store(OpenKey& key, collection::Event event) {
    if (!is_ok()) {
        return;
    }
    using Header = mvcc::Workspace::Header;
    mvcc::Workspace& workspace = call_.program()->workspace();
    const bool is_empty = key->must_be_deleted();
    // An emptied collection is stored first, so that subscribers get its event before `del`.
    if (!is_empty || key.use_ != Use::kReplace) {
        // A write with other pages does not replace the last one, whose events would come twice.
        const bool has_other_pages = key.workspace_pages_->settle_id() || key.has_abandoned_pages_;
        const bool extends = !has_other_pages && workspace.can_extend(key.key_, event);
        Header how = extends ? Header::kExtends : Header::kUpdates;
        how = key.use_ == Use::kReplace ? Header::kReplaces : how;
        Bytes header = key->finish(event, how == Header::kExtends);
        if (key->has_failed()) {
            return;
        }
        std::optional<Bytes> stored = key.workspace_pages_->finish(std::move(header));
        if (!stored) {
            must_wait_ = true;  // end() tells a stop from damage
            return;
        }
        workspace.put_header(key.key_, key.kind_, *std::move(stored), how, key->log());
        if (const auto* const table = std::get_if<collection::Table>(&key.structure_);
            table != nullptr && table->first_renewed_ms() != 0) {
            workspace.note_renewal(key.key_, table->first_renewed_ms());
        }
    }
    if (is_empty && is_ok()) {
        workspace.apply(operation_on(mvcc::OperationKind::kDelete, key.key_));
    }
}

void CollectionCall::store_as_empty(OpenKey& key, collection::Event event) {
    key->abandon_pages();
    key.has_abandoned_pages_ = true;
    store(key, event);
}

bool CollectionCall::keep_running(std::size_t other_bytes) {
    ProgramRun* const program = call_.program();
    if (reply().bytes().size() > kReturnedBytesMin) [[unlikely]] {
        keep_spare_capacity(reply().bytes());
    }
    const std::size_t bytes = reply().bytes().size() - mark_ + other_bytes;
    if (bytes > allowed_bytes_ + kReplyStepBytes) {
        allowed_bytes_ = bytes;
        const Status room = call_.try_make_room(bytes);
        if (!room.ok() && program != nullptr) {
            program->fail(error_text(room));
        } else if (!room.ok()) {
            fail(error_text(room));
        }
    }
    // After an error nothing is stored, so pages that a handler wrote would have no header.
    return error_.empty() && !must_wait_ &&
           (program == nullptr
                ? count_steps(kElementSteps)
                : program->workspace().keep_running(kElementSteps) && !program->is_over());
}

Outcome CollectionCall::end() {
    if (started_) {
        return *started_;
    }
    if (is_ok()) {
        return Outcome::kReplied;
    }
    reply().bytes().resize(mark_);
    if (!error_.empty()) {
        return call_.fail(error_);
    }
    // Outside a program, the page is on the disk or on another node, or has just changed.
    // Or the read is long.
    if (ProgramRun* const program = call_.program(); program != nullptr && !program->is_over()) {
        program->note_damage();
    }
    return Outcome::kMustWait;
}

Outcome run_on_collections(KeyCall& call, CollectionHandler handler) {
    if (call.program() == nullptr) {
        // declare_wait() does the same for the others.
        const bool never_waits = !call.spec().has(kFlagBlocks);
        if (never_waits && call.spec().kind == CommandKind::kWrite) {
            return call.run_as_program();
        }
        if (const Status supported = call.check_programs(); !supported.ok()) {
            return call.fail(error_text(supported));
        }
        if (call.spec().has(kFlagOtherKeys) || (never_waits && call.must_load_together())) {
            return Outcome::kMustWait;
        }
    }
    CollectionCall collections(call);
    handler(collections);
    return collections.end();
}

}  // namespace kvstore::redis
