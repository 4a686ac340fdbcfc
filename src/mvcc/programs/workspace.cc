#include "mvcc/programs/workspace.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "base/planted_bug.h"
#include "collection/collection.h"
#include "collection/header.h"
#include "mvcc/internal/condition.h"
#include "mvcc/internal/key_operations.h"
#include "mvcc/programs/write_buffer.h"
#include "mvcc/programs/write_planner.h"

namespace kvstore::mvcc {
namespace {

// The steps of reading or writing one record.
std::uint64_t steps_of(std::size_t bytes) {
    constexpr std::size_t kRecordSteps = 50;
    constexpr std::size_t kBytesPerStep = 32;
    return kRecordSteps + (bytes / kBytesPerStep);
}

OwnedState page_state(ByteView node) {
    OwnedState state{.head = {}, .value = Bytes(node), .is_present = true};
    state.head.kind = ValueKind::kPage;
    return state;
}

void keep_expiry(const OwnedState& old, OwnedState& state) {
    if (old.is_present) {
        state.head.expires_at_ms = old.head.expires_at_ms;
        state.head.lease = old.head.lease;
    }
}

}  // namespace

Status RecordSource::make_room(std::size_t reply_bytes) {
    if (reply_bytes <= Workspace::kReplyBytesMax) {
        return {};
    }
    return {
        Code::kTooLarge,
        "the reply has more than " + std::to_string(Workspace::kReplyBytesMax) +
            " bytes; read less at once, for example with HSCAN, SSCAN, ZSCAN or a shorter range"};
}

class Workspace::Buffer final : public WriteBuffer, public internal::RecordStore {
public:
    Buffer(Workspace& workspace, RecordSource& its_source, Setting its_setting)
        : source(its_source), setting(its_setting), workspace_(workspace) {}
    virtual ~Buffer() = default;

    // Null: it has stopped.
    Entry* load(ByteView key) {
        Entry* entry = is_stopped ? nullptr : find(key);
        if (entry == nullptr && !is_stopped) {
            entry = has_erased_all() ? &add(key, /*base=*/nullptr, /*was_read=*/false) : read(key);
        } else if (entry != nullptr && !entry->was_read && !has_erased_all() &&
                   entry->last == nullptr) {
            // It was added behind a delete of all keys that was rolled back.
            entry = read(key, entry);
        }
        return entry;
    }

    [[nodiscard]] std::uint64_t now_ms() const override { return setting.now_ms; }
    Status look_up(ByteView key, internal::Found& found) override {
        const Entry* const entry = load(key);
        if (entry == nullptr) {
            return {Code::kUnavailable, "stopped"};
        }
        const OwnedState& state = state_of(*entry);
        found.record = state.is_present ? state.record() : Record();
        found.stored = found.record.value;
        found.exists = found.present = state.is_present;
        return {};
    }
    void put(ByteView key,
             const internal::Found& /*old*/,
             Record record,
             Change::Cause cause) override {
        OwnedState state;
        state.assign(record);
        store(key, std::move(state), cause, /*wants_merge=*/false);
    }
    void erase(ByteView key,
               const internal::Found& /*old*/,
               Change::Kind /*kind*/,
               Change::Cause cause) override {
        store(key, {}, cause, /*wants_merge=*/false);
    }
    bool copy_pages(ByteView from, ByteView to, Record& copy) override {
        WorkspacePages old_pages(workspace_, from);
        WorkspacePages new_pages(workspace_, to);
        std::optional<Bytes> header = collection::copy_pages(copy.value, old_pages, new_pages);
        copied_header_ = std::move(header).value_or(Bytes());
        copy.value = copied_header_;
        has_missing_page = has_missing_page || copied_header_.empty();
        return !copied_header_.empty();
    }

    Write* store(ByteView key, OwnedState state, Change::Cause cause, bool wants_merge) {
        Entry* const entry = load(key);
        if (entry == nullptr || !workspace_.keep_running(steps_of(state.value.size()))) {
            return nullptr;
        }
        return &write(*entry, std::move(state), cause, wants_merge);
    }
    // For a write that does not depend on what the page was.
    void store_page(OwnedState state, bool is_new) {
        if (workspace_.keep_running(steps_of(state.value.size()))) {
            Entry* const entry = find(page_key);
            write(entry != nullptr ? *entry : add(page_key, /*base=*/nullptr, /*was_read=*/is_new),
                  std::move(state),
                  Change::Cause::kNone,
                  /*wants_merge=*/true);
        }
    }

    RecordSource& source;
    const Setting setting;
    internal::KeyOperations operations{*this};
    Bytes page_key;
    std::uint64_t random_count = 0;
    bool is_stopped = false;
    bool is_cancelled = false;
    bool has_missing_page = false;

private:
    Entry* read(ByteView key, Entry* entry = nullptr) {
        Record record;
        const storage::Lookup found = source.find(key, record);
        if (found == storage::Lookup::kMustWait) {
            is_stopped = true;
            return nullptr;
        }
        const bool is_present = found == storage::Lookup::kFound &&
                                (setting.is_across_shards || !record.has_expired(setting.now_ms));
        if (entry == nullptr) {
            entry = &add(key, is_present ? &record : nullptr, /*was_read=*/true);
        } else if (entry->was_read = true; is_present) {
            entry->base.assign(record);
        }
        workspace_.keep_running(steps_of(entry->base.value.size()));
        return is_stopped ? nullptr : entry;
    }

    Workspace& workspace_;
    Bytes copied_header_;
};

Workspace::Workspace(RecordSource& source, Setting setting)
    : buffer_(std::make_unique<Buffer>(*this, source, setting)) {}

Workspace::~Workspace() = default;

// ---- time and limits ----

RecordSource& Workspace::source() const {
    return buffer_->source;
}

std::uint64_t Workspace::date_ms() const {
    return buffer_->setting.now_ms - static_cast<std::uint64_t>(buffer_->setting.ahead_ms);
}

std::uint64_t Workspace::age_ms(const Record& record) const {
    const std::uint64_t written_ms = record.version.milliseconds();
    return written_ms == 0 ? 0 : std::max(buffer_->setting.now_ms, written_ms) - written_ms;
}

std::uint64_t Workspace::random() {
    constexpr std::uint64_t kOddStep = 0x9e3779b97f4a7c15ULL;
    return mix64(buffer_->setting.seed + (++buffer_->random_count * kOddStep));
}

bool Workspace::has_stopped() const {
    return buffer_->is_stopped;
}

void Workspace::stop() {
    buffer_->is_stopped = true;
}

void Workspace::cancel() {
    buffer_->is_cancelled = true;
}

bool Workspace::is_cancelled() const {
    return buffer_->is_cancelled;
}

bool Workspace::is_too_large() const {
    return buffer_->read_bytes() + buffer_->written_bytes() > kBytesMax;
}

bool Workspace::has_missing_page() const {
    return buffer_->has_missing_page;
}

bool Workspace::keep_running(std::uint64_t steps) {
    buffer_->is_stopped = buffer_->is_stopped || !buffer_->source.keep_running(steps);
    return !buffer_->is_stopped && !is_too_large();
}

// ---- reads ----

std::optional<Record> Workspace::find(ByteView key) {
    internal::Found found;
    if (!buffer_->look_up(key, found).ok() || !found.present) {
        return std::nullopt;
    }
    Record& record = found.record;
    if (const std::int64_t ahead_ms = buffer_->setting.ahead_ms;
        ahead_ms != 0 && record.expires_at_ms != 0) {
        const std::uint64_t named = wall_time_of(record.lease);
        record.expires_at_ms =
            named != 0 ? named : record.expires_at_ms - static_cast<std::uint64_t>(ahead_ms);
    }
    return record;
}

bool Workspace::is_unchanged(ByteView key, Revision mod_revision) {
    WriteBuffer::Entry* const entry = buffer_->load(key);
    if (entry == nullptr || entry->last != nullptr || buffer_->has_erased_all()) {
        return false;
    }
    if (!entry->base.is_present) {
        return mod_revision == Revision();
    }
    if (entry->base.head.mod_revision == Revision()) {
        source().ask_for_applied_state();
        stop();
        return false;
    }
    entry->is_watched = true;
    return entry->base.head.mod_revision == mod_revision;
}

bool Workspace::holds(const KeyCondition& condition) {
    internal::Found found;
    return buffer_->look_up(condition.key, found).ok() &&
           internal::holds(condition.condition, found);
}

std::vector<ListedKey> Workspace::list(ByteView from, ByteView to, std::size_t count_max) {
    std::vector<ListedKey> keys;
    if (!has_stopped() && !has_erased_all()) {
        // Some of them may have been deleted here.
        const std::size_t spare = std::min(buffer_->writes().size(), SIZE_MAX - count_max);
        std::optional<std::vector<ListedKey>> stored = source().list(from, to, count_max + spare);
        buffer_->is_stopped = !stored;
        keys = std::move(stored).value_or(std::vector<ListedKey>());
    }
    std::erase_if(keys, [this](const ListedKey& listed) {
        const WriteBuffer::Entry* const entry = buffer_->find(listed.key);
        return entry != nullptr && entry->last != nullptr;
    });
    for (const WriteBuffer::Entry& entry : buffer_->entries()) {
        const WriteBuffer::Write* const last = buffer_->last_write(entry);
        if (last != nullptr && last->state.is_present && !is_page_key(entry.key) &&
            entry.key >= from && (to.empty() || entry.key < to)) {
            keys.push_back({.key = entry.key, .kind = last->state.head.kind});
        }
    }
    std::ranges::sort(keys, {}, &ListedKey::key);
    keep_running(steps_of(0) * (keys.size() + buffer_->entries().size()));
    keys.resize(std::min(keys.size(), count_max));
    return keys;
}

std::uint64_t Workspace::count_keys() {
    std::optional<std::uint64_t> count = 0;
    if (!has_stopped() && !has_erased_all()) {
        count = source().count_keys();
        buffer_->is_stopped = !count;
    }
    std::uint64_t keys = count.value_or(0);
    for (const WriteBuffer::Entry& entry : buffer_->entries()) {
        const WriteBuffer::Write* const last = buffer_->last_write(entry);
        if (last != nullptr && !is_page_key(entry.key)) {
            keys += last->state.is_present ? 1U : 0U;
            keys -= entry.base.is_present && !has_erased_all() ? 1U : 0U;
        }
    }
    keep_running(buffer_->entries().size());
    return keys;
}

// ---- writes ----

const OperationResult& Workspace::apply(Operation operation) {
    source().settle_end(operation);
    // It fails only by a stop, after which the result does not count.
    static_cast<void>(buffer_->operations.evaluate(operation));
    return buffer_->operations.result();
}

void Workspace::erase_all() {
    KVSTORE_ASSERT(source().is_whole_keyspace());
    if (keep_running(steps_of(0))) {
        buffer_->erase_all();
    }
}

void Workspace::update_string(ByteView key, Bytes value, Change::Cause cause) {
    if (const WriteBuffer::Entry* const entry = buffer_->load(key)) {
        OwnedState state{.head = {}, .value = std::move(value), .is_present = true};
        keep_expiry(buffer_->state_of(*entry), state);
        buffer_->store(key, std::move(state), cause, /*wants_merge=*/false);
    }
}

bool Workspace::can_extend(ByteView key, collection::Event event) {
    const WriteBuffer::Entry* const entry = buffer_->find(key);
    const WriteBuffer::Write* const last = entry != nullptr ? buffer_->last_write(*entry) : nullptr;
    return last != nullptr && last->is_header &&
           collection::has_room_for_event(last->state.value, event);
}

void Workspace::put_header(ByteView key, ValueKind kind, Bytes header, Header how) {
    const WriteBuffer::Entry* const entry = buffer_->load(key);
    if (entry == nullptr) {
        return;
    }
    OwnedState state{.head = {}, .value = std::move(header), .is_present = true};
    state.head.kind = kind;
    if (how != Header::kReplaces) {
        keep_expiry(buffer_->state_of(*entry), state);
    }
    if (WriteBuffer::Write* const write =
            buffer_->store(key, std::move(state), Change::Cause::kNone, how == Header::kExtends)) {
        write->is_header = true;
    }
}

// ---- pages ----

// Pages that are only read are not kept, since their header has the condition for all of them.
std::optional<ByteView> Workspace::read_page(ByteView owner, collection::PageAddress page) {
    if (!keep_running(steps_of(0))) {
        return std::nullopt;
    }
    make_page_key(owner, page, buffer_->page_key);
    const WriteBuffer::Entry* const entry = buffer_->find(buffer_->page_key);
    if (entry != nullptr && (entry->was_read || entry->last != nullptr)) {
        const OwnedState& state = buffer_->state_of(*entry);
        return state.is_present ? std::optional<ByteView>(state.value) : std::nullopt;
    }
    Record record;
    const storage::Lookup found = source().find(buffer_->page_key, record);
    buffer_->is_stopped = found == storage::Lookup::kMustWait;
    return found == storage::Lookup::kFound ? std::optional(record.value) : std::nullopt;
}

void Workspace::write_page(ByteView owner, collection::PageAddress page, ByteView node) {
    make_page_key(owner, page, buffer_->page_key);
    buffer_->store(buffer_->page_key, page_state(node), Change::Cause::kNone, /*wants_merge=*/true);
}

void Workspace::add_page(ByteView owner, collection::PageAddress page, ByteView node) {
    make_page_key(owner, page, buffer_->page_key);
    buffer_->store_page(page_state(node), /*is_new=*/true);
}

void Workspace::erase_page(ByteView owner, collection::PageAddress page) {
    make_page_key(owner, page, buffer_->page_key);
    buffer_->store_page({}, /*is_new=*/false);
}

std::optional<ByteView> WorkspacePages::read(collection::PageAddress page, unsigned slot) {
    has_read_ = true;
    const std::optional<ByteView> node = workspace_.read_page(owner_, page);
    return node ? std::optional(copies_.keep(slot, *node)) : std::nullopt;
}

std::uint64_t WorkspacePages::random() {
    constexpr std::uint64_t kFixedTag = 1;
    return has_read_ && planted_bug(PlantedBug::kPagesKeepChangeTag) ? kFixedTag
                                                                     : workspace_.random();
}

// ---- for whoever runs programs ----

void Workspace::begin_program() {
    buffer_->begin_program();
    buffer_->has_missing_page = false;
}

void Workspace::roll_back() {
    buffer_->roll_back();
    buffer_->is_stopped = false;
}

bool Workspace::has_writes() const {
    return !buffer_->writes().empty();
}

bool Workspace::has_erased_all() const {
    return buffer_->has_erased_all();
}

std::size_t Workspace::written_bytes() const {
    return buffer_->written_bytes();
}

std::vector<Bytes> Workspace::read_keys() const {
    std::vector<Bytes> keys;
    for (const WriteBuffer::Entry& entry : std::as_const(*buffer_).entries()) {
        if (entry.was_read && !is_page_key(entry.key)) {
            keys.push_back(entry.key);
        }
    }
    return keys;
}

const OwnedState* Workspace::find_written(ByteView key) const {
    const WriteBuffer::Entry* const entry = buffer_->find(key);
    return entry != nullptr && entry->last != nullptr ? &entry->last->state : nullptr;
}

void Workspace::take_writes(Callback<void(ByteView key, OwnedState state)> take) {
    for (WriteBuffer::Entry& entry : buffer_->entries()) {
        if (entry.last != nullptr) {
            take(entry.key, std::move(entry.last->state));
        }
    }
}

CommitPlan Workspace::plan(Stages stages) const {
    return plan_writes(*buffer_, buffer_->setting, stages);
}

}  // namespace kvstore::mvcc
