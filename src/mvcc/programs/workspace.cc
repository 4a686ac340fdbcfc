#include "mvcc/programs/workspace.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "collection/header.h"
#include "collection/table.h"
#include "mvcc/edit.h"
#include "mvcc/internal/condition.h"
#include "mvcc/internal/key_operations.h"
#include "mvcc/internal/keys.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/element_records.h"
#include "mvcc/programs/field_timers.h"
#include "mvcc/programs/staged_pages.h"
#include "mvcc/programs/write_buffer.h"
#include "mvcc/programs/write_planner.h"
#include "mvcc/record_reader.h"
#include "mvcc/table/page_sources.h"
#include "mvcc/table/row_reader.h"

namespace kvstore::mvcc {
namespace {

// The steps of reading or writing one record.
std::uint64_t steps_of(std::size_t bytes) {
    constexpr std::size_t kRecordSteps = 50;
    constexpr std::size_t kBytesPerStep = 32;
    return kRecordSteps + (bytes / kBytesPerStep);
}

// Up to this size, a workspace keeps the pages that it reads. The programs of a batch then share
// the upper levels of a tree, and a page that is written need not be read again.
constexpr std::size_t kKeptPagesBytesMax = 2U << 20U;

// Whether make_page_key() would make this key. It may be false for an owner that needs escaping.
bool is_key_of_page(ByteView key, ByteView owner, collection::PageAddress page) {
    const std::size_t address_at =
        kPagePrefix.size() + owner.size() + internal::kIndexTerminator.size();
    return key.size() == address_at + sizeof(page.id) + sizeof(page.number) &&
           load_big_endian64(&key[address_at + sizeof(page.id)]) == page.number &&
           load_big_endian64(&key[address_at]) == page.id &&
           are_equal(key.substr(kPagePrefix.size(), owner.size()), owner) && !owner.contains('\0');
}

// A hash must not vanish from queries unnoticed. One that they did not see before may be written.
Status check_hash(const TableDefinition& table,
                  const WriteBuffer::Entry& entry,
                  const Record& record) {
    if (!is_opaque_hash(record) || (entry.base && is_opaque_hash(*entry.base))) {
        return {};
    }
    const std::string start = "key " + query::in_quotes(entry.key) + " is in table '" + table.name;
    if (collection::next_deadline_of(record.value) != 0) {
        return {Code::kInvalidArgument,
                start + "', where the fields of a hash cannot expire; nothing was done"};
    }
    return {Code::kTooLarge, start + "', where a hash has at most 256 KiB; nothing was done"};
}

// All of a record but its value. It has the expiry and the lease of `old`, unless that is null.
Record head_of(ValueKind kind, const Record* old) {
    Record head;
    head.kind = kind;
    if (old != nullptr) {
        head.expires_at_ms = old->expires_at_ms;
        head.lease = old->lease;
    }
    return head;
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
        : WriteBuffer(its_setting.expected_keys),
          source(its_source),
          setting(its_setting),
          workspace_(workspace) {}
    virtual ~Buffer() = default;

    // Null: neither read nor written. A command uses its key several times in a row.
    Entry* find_entry(ByteView key) {
        if (recent_ != nullptr && are_equal(recent_->key, key)) {
            return recent_;
        }
        missing_ = HashedKey(key);
        return recent_ = find(*missing_);
    }
    // Requires: find_entry() has just missed the key.
    Entry& add_entry() { return *(recent_ = &add(*missing_)); }

    // As find_entry(). A page that was used lately needs no key and no hash.
    Entry* find_page(ByteView owner, collection::PageAddress page) {
        Entry*& recent = recent_page(page);
        if (recent == nullptr || !is_key_of_page(recent->key, owner, page)) {
            make_page_key(owner, page, page_key);
            recent = find(missing_.emplace(page_key));
        }
        return recent;
    }
    // Requires: find_page() has just missed it.
    Entry& add_page(collection::PageAddress page) { return *(recent_page(page) = &add(*missing_)); }

    // Null: it has stopped.
    Entry* load(ByteView key) { return is_stopped ? nullptr : load(key, find_entry(key)); }
    Entry* load_page(ByteView owner, collection::PageAddress page) {
        Entry* const entry = is_stopped ? nullptr : find_page(owner, page);
        return is_stopped ? nullptr : load(entry != nullptr ? entry->key : page_key, entry);
    }
    // `entry` is null if the key was just missed.
    Entry* load(ByteView key, Entry* entry) {
        if (has_erased_all()) {
            return entry != nullptr ? entry : &add_entry();
        }
        // It may have been added behind a delete of all keys that was rolled back.
        return entry != nullptr && is_known(*entry) ? entry : read(key, entry);
    }
    [[nodiscard]] static bool is_known(const Entry& entry) {
        return entry.was_read || entry.last != nullptr;
    }

    [[nodiscard]] std::uint64_t now_ms() const override { return setting.now_ms; }
    Status look_up(ByteView key, internal::Found& found) override {
        const Entry* const entry = load(key);
        if (entry == nullptr) {
            return {Code::kUnavailable, "stopped"};
        }
        const Record* const record = record_of(*entry);
        found.record = record != nullptr ? *record : Record();
        found.stored = found.record.value;
        found.exists = found.present = record != nullptr;
        return {};
    }
    void put(ByteView key,
             const internal::Found& /*old*/,
             Record record,
             Change::Cause cause) override {
        const bool was_taken = taken_.has_value();
        Bytes value = taken_ ? *std::move(taken_) : Bytes(record.value);
        taken_.reset();
        const Write* const stored = store(load(key),
                                          &record,
                                          std::move(value),
                                          is_amending ? Change::Cause::kNone : cause,
                                          is_amending || was_taken);
        if (is_collection(record.kind) && stored != nullptr && workspace_.is_recorded(key)) {
            const bool keeps_elements = cause == Change::Cause::kSetExpiry;
            add_record(*stored, keeps_elements ? std::optional(ByteView()) : std::nullopt);
        }
    }
    bool put_spliced(ByteView key,
                     const internal::Found& old,
                     const Record& record,
                     storage::Splices splices,
                     Change::Cause cause) override {
        // An older replica, or the part of a transaction, would store a whole value for each edit.
        if (setting.level < kPatchLevel || setting.is_across_shards || is_amending ||
            record.kind != ValueKind::kString) {
            return false;
        }
        const storage::Splice nothing{.offset = old.record.value.size(), .bytes = {}};
        splices = splices.empty() ? storage::Splices(&nothing, 1) : splices;
        Entry* const entry = load(key);
        if (entry == nullptr) {
            return true;
        }
        const Write* const last = last_write(*entry);
        const bool copies = last == nullptr || last->patch == nullptr;
        std::size_t bytes = copies ? old.record.value.size() : 0;
        for (const storage::Splice& splice : splices) {
            bytes += sizeof(splice) + splice.bytes.size();
        }
        return !workspace_.keep_running(steps_of(bytes)) || patch(*entry, record, splices, cause);
    }
    Bytes* find_buffer(ByteView key) override {
        Entry* const entry = workspace_.is_too_large() ? nullptr : load(key);
        taken_ = entry != nullptr ? take_replaceable_string(*entry) : std::nullopt;
        return taken_ ? &*taken_ : nullptr;
    }
    void erase(ByteView key,
               const internal::Found& /*old*/,
               Change::Kind /*kind*/,
               Change::Cause cause) override {
        store(load(key), /*head=*/nullptr, {}, cause, /*wants_merge=*/false);
    }
    // Nullopt: it has deadlines, is too large for a table, or cannot be read now.
    std::optional<Bytes> repacked(ByteView key, ByteView header) {
        WorkspacePages pages(workspace_, key);
        return pack_hash(header, pages);
    }

    [[nodiscard]] bool is_in_table(ByteView key) const {
        const TableDefinitions* const tables = source.tables();
        return tables != nullptr && !tables->all.empty() && tables->find_by_key(key) != nullptr;
    }

    bool copy_pages(ByteView from, ByteView to, Record& copy) override {
        if (copy.kind == ValueKind::kHash && is_in_table(to)) {
            if (std::optional<Bytes> whole = repacked(from, copy.value)) {
                copy.value = copied_header_ = *std::move(whole);
                return true;
            }
        }
        WorkspacePages old_pages(workspace_, from);
        StagedPages new_pages(workspace_, to);
        new_pages.allow_stages({});
        std::optional<Bytes> header = collection::copy_pages(copy.value, old_pages, new_pages);
        header = header ? new_pages.finish(*std::move(header)) : std::nullopt;
        copied_header_ = std::move(header).value_or(Bytes());
        copy.value = copied_header_;
        has_missing_page = has_missing_page || copied_header_.empty();
        return !copied_header_.empty();
    }

    // `entry` is null if it has stopped. Returns: null if it has stopped, or is too large.
    Write* store(
        Entry* entry, const Record* head, Bytes&& value, Change::Cause cause, bool wants_merge) {
        if (entry == nullptr || !workspace_.keep_running(steps_of(value.size()))) {
            return nullptr;
        }
        return &write(*entry, head, std::move(value), cause, wants_merge);
    }
    // As ElementRecords::add().
    void add_record(const Write& header, std::optional<ByteView> log) {
        if (records == nullptr) {
            records = std::make_unique<ElementRecords>();
        }
        records->add(header.number, header.record.value_or(Record()).kind, log);
    }
    // Nullopt: it is erased.
    void store_page(Entry* entry, std::optional<ByteView> node) {
        const Record head = head_of(ValueKind::kPage, /*old=*/nullptr);
        store(entry,
              node ? &head : nullptr,
              Bytes(node.value_or(ByteView())),
              Change::Cause::kNone,
              /*wants_merge=*/true);
    }
    // For a write that does not depend on what the page was. Null: it has stopped.
    Entry* find_or_add_page(ByteView owner, collection::PageAddress page, bool is_new) {
        Entry* entry = is_stopped ? nullptr : find_page(owner, page);
        if (entry == nullptr && !is_stopped) {
            entry = &add_page(page);
            entry->was_read = is_new;
        }
        return entry;
    }

    // Appends the first `count_max` keys of a range that were written here, and exist.
    void list_written(ByteView from,
                      ByteView to,
                      std::size_t count_max,
                      std::vector<ListedKey>& keys) {
        for (; sorted_count_ < entries().size() && workspace_.keep_running(steps_of(0));
             ++sorted_count_) {
            if (const Entry& entry = entries()[sorted_count_]; !is_page_key(entry.key)) {
                sorted_.emplace(entry.key, &entry);
            }
        }
        for (auto at = sorted_.lower_bound(from);
             at != sorted_.end() && (to.empty() || at->first < to) && count_max > 0 &&
             workspace_.keep_running(steps_of(0));
             ++at) {
            if (const Write* const last = last_write(*at->second);
                last != nullptr && last->record) {
                keys.push_back({.key = Bytes(at->first), .kind = last->record->kind});
                --count_max;
            }
        }
    }

    RecordSource& source;
    const Setting setting;
    internal::KeyOperations operations{*this};
    Bytes page_key;
    RowReader reader;
    std::vector<KeyCondition> missing_keys;
    std::unique_ptr<ElementRecords> records;  // null until the first
    std::uint64_t random_count = 0;
    bool is_stopped = false;
    bool is_cancelled = false;
    bool is_amending = false;
    bool has_missing_page = false;
    Status table_refusal;  // of this program

private:
    // Enough for the upper levels of a large tree.
    static constexpr std::size_t kRecentPageCount = 128;

    Entry*& recent_page(collection::PageAddress page) {
        return recent_pages_[(page.id + page.number) % kRecentPageCount];
    }

    // `entry` is null if find_entry() has just missed the key.
    Entry* read(ByteView key, Entry* entry) {
        Record record;
        const storage::Lookup found = source.find(key, record);
        if (found == storage::Lookup::kMustWait) {
            is_stopped = true;
            return nullptr;
        }
        const bool is_present = found == storage::Lookup::kFound &&
                                (setting.is_across_shards || !record.has_expired(setting.now_ms));
        entry = entry != nullptr ? entry : &add_entry();
        set_base(*entry, is_present ? &record : nullptr);
        workspace_.keep_running(steps_of(is_present ? record.value.size() : 0));
        return is_stopped ? nullptr : entry;
    }

    Workspace& workspace_;
    // The first `sorted_count_` entries, without pages. Only a program that lists keys fills it.
    std::map<ByteView, const Entry*> sorted_;
    std::size_t sorted_count_ = 0;
    Entry* recent_ = nullptr;
    std::array<Entry*, kRecentPageCount> recent_pages_{};
    std::optional<HashedKey> missing_;
    Bytes copied_header_;
    std::optional<Bytes> taken_;  // between find_buffer() and put()
};

Workspace::Workspace(RecordSource& source, Setting setting)
    : recorded_(setting.recorded != nullptr && !setting.recorded->empty() ? setting.recorded
                                                                          : nullptr),
      buffer_(std::make_unique<Buffer>(*this, source, setting)) {}

Workspace::~Workspace() = default;

// ---- time and limits ----

RecordSource& Workspace::source() const {
    return buffer_->source;
}

bool Workspace::is_across_shards() const {
    return buffer_->setting.is_across_shards;
}

Level Workspace::level() const {
    return buffer_->setting.level;
}

std::uint64_t Workspace::date_ms() const {
    return buffer_->setting.date_of(buffer_->setting.now_ms);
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

std::size_t Workspace::bytes_max() const {
    return std::min(buffer_->setting.bytes_max, kBytesMax);
}

bool Workspace::is_too_large() const {
    // What is read stays on this node, and is not copied again.
    const std::size_t cost = (buffer_->read_bytes() / 2) + buffer_->written_bytes();
    return cost > bytes_max() || byte_count() > kBytesMax;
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
    const WriteBuffer::Entry* const entry = buffer_->load(key);
    const Record* const found = entry != nullptr ? buffer_->record_of(*entry) : nullptr;
    if (found == nullptr) {
        return std::nullopt;
    }
    Record record = *found;
    record.expires_at_ms = expiry_date_ms(record, buffer_->setting.ahead_ms);
    return record;
}

bool Workspace::is_unchanged(ByteView key, Revision mod_revision) {
    WriteBuffer::Entry* const entry = buffer_->load(key);
    if (entry == nullptr || entry->last != nullptr || buffer_->has_erased_all()) {
        return false;
    }
    if (!entry->base) {
        return mod_revision == Revision();
    }
    if (entry->base->mod_revision == Revision()) {
        source().ask_for_applied_state();
        stop();
        return false;
    }
    entry->is_watched = true;
    return entry->base->mod_revision == mod_revision;
}

bool Workspace::is_missing_since(ByteView key, Revision revision) {
    const WriteBuffer::Entry* const entry = buffer_->load(key);
    if (entry == nullptr || entry->last != nullptr || entry->base ||
        !source().may_be_missing_since(key, revision)) {
        return false;
    }
    buffer_->missing_keys.push_back(
        {.key = entry->key,
         .condition = {.kind = ConditionKind::kMissingSince, .revision = revision}});
    return true;
}

bool Workspace::holds(const KeyCondition& condition) {
    internal::Found found;
    return buffer_->look_up(condition.key, found).ok() &&
           internal::holds(condition.condition, found);
}

std::vector<ListedKey> Workspace::list(ByteView from, ByteView to, std::size_t count_max) {
    std::vector<ListedKey> keys;
    Bytes next(from);
    bool has_more = !has_erased_all();
    // Stored keys may have been deleted here, so one request may not be enough.
    for (std::size_t wanted = count_max; has_more && keys.size() < count_max; wanted *= 2) {
        std::optional<std::vector<ListedKey>> stored =
            has_stopped() ? std::nullopt : source().list(next, to, wanted);
        if (!stored) {
            stop();
            return {};
        }
        has_more = stored->size() >= wanted;
        next = has_more ? stored->back().key + '\0' : Bytes();
        for (ListedKey& listed : *stored) {
            const WriteBuffer::Entry* const entry = buffer_->find_entry(listed.key);
            if (entry == nullptr || entry->last == nullptr) {
                keys.push_back(std::move(listed));
            } else if (const std::optional<Record>& record = entry->last->record) {
                keys.push_back({.key = std::move(listed.key), .kind = record->kind});
            }
        }
        keep_running(steps_of(0) * stored->size());
    }
    buffer_->list_written(from, has_more ? ByteView(next) : to, count_max, keys);
    std::ranges::sort(keys, {}, &ListedKey::key);
    keys.erase(std::ranges::unique(keys, {}, &ListedKey::key).begin(), keys.end());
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
            keys += last->record ? 1U : 0U;
            keys -= entry.base && !has_erased_all() ? 1U : 0U;
        }
    }
    keep_running(buffer_->entries().size());
    return keys;
}

// ---- writes ----

const OperationResult& Workspace::apply(Operation operation) {
    if (operation.kind == OperationKind::kAppend || operation.kind == OperationKind::kSetRange) {
        const TableDefinitions* const tables = source().tables();
        if (const auto* const table = tables ? tables->find_with_schema(operation.key) : nullptr) {
            buffer_->table_refusal = refuse_partial_write(*table, operation.key);
        }
    }
    source().settle_end(operation);
    // It fails only by a stop, after which the result does not count.
    static_cast<void>(buffer_->operations.evaluate(operation));
    return buffer_->operations.result();
}

void Workspace::amend_expiry(const Operation& operation) {
    buffer_->is_amending = true;
    apply(operation);
    buffer_->is_amending = false;
}

void Workspace::erase_all() {
    KVSTORE_ASSERT(source().is_whole_keyspace());
    if (keep_running(steps_of(0))) {
        buffer_->erase_all();
    }
}

void Workspace::update_string(ByteView key, Bytes value, Change::Cause cause) {
    if (WriteBuffer::Entry* const entry = buffer_->load(key)) {
        const Record head = head_of(ValueKind::kString, buffer_->record_of(*entry));
        buffer_->store(entry, &head, std::move(value), cause, /*wants_merge=*/false);
    }
}

void Workspace::overwrite_string(ByteView key,
                                 std::span<const StringPart> parts,
                                 Change::Cause cause) {
    // It fails only by a stop.
    static_cast<void>(buffer_->operations.overwrite(key, parts, cause));
}

bool Workspace::can_extend(ByteView key, collection::Event event) {
    const WriteBuffer::Entry* const entry = buffer_->find_entry(key);
    const WriteBuffer::Write* const last = entry != nullptr ? buffer_->last_write(*entry) : nullptr;
    return last != nullptr && last->is_header && buffer_->is_in_last_revision(*last) &&
           collection::has_room_for_event(last->value, event);
}

void Workspace::put_header(
    ByteView key, ValueKind kind, Bytes header, Header how, const collection::ElementLog* log) {
    WriteBuffer::Entry* const entry = buffer_->load(key);
    if (entry == nullptr) {
        return;
    }
    const Record head =
        head_of(kind, how != Header::kReplaces ? buffer_->record_of(*entry) : nullptr);
    if (WriteBuffer::Write* const write = buffer_->store(
            entry, &head, std::move(header), Change::Cause::kNone, how == Header::kExtends)) {
        write->is_header = true;
        if (is_recorded(key)) [[unlikely]] {
            buffer_->add_record(*write, log != nullptr ? log->bytes() : std::nullopt);
        }
    }
}

void Workspace::note_renewal(ByteView key, std::uint64_t deadline_ms) {
    WriteBuffer::Entry* const entry = buffer_->load(key);
    const std::uint64_t stored_ms =
        entry != nullptr && entry->base ? field_deadline_of(*entry->base) : 0;
    if (stored_ms == 0) {
        return;
    }
    // A deadline before the first stored one was set in this workspace, so no reader knows it.
    deadline_ms = std::max(deadline_ms, stored_ms);
    std::uint64_t& first_ms = entry->renewed_deadline_ms;
    first_ms = first_ms == 0 ? deadline_ms : std::min(first_ms, deadline_ms);
}

collection::NodeSizes Workspace::node_sizes(ByteView key, ValueKind kind) const {
    // Beyond this it gets pages, so that the command ends soon. check_tables() then refuses it.
    return kind == ValueKind::kHash && buffer_->is_in_table(key)
               ? collection::NodeSizes{.root_leaf_max = kTableHashBytesMax}
               : collection::NodeSizes{};
}

bool Workspace::repack_hash(ByteView key) {
    const std::optional<Record> old = find(key);
    if (!old || old->kind != ValueKind::kHash || pages_id_of(*old) == 0) {
        return false;
    }
    std::optional<Bytes> whole = buffer_->repacked(key, old->value);
    if (!whole) {
        return false;
    }
    const collection::ElementLog unchanged;
    put_header(key, ValueKind::kHash, *std::move(whole), Header::kUpdates, &unchanged);
    return true;
}

// ---- pages ----

// Pages need no conditions, since their header has the one for all of them.
std::optional<Workspace::Page> Workspace::read_page(ByteView owner, collection::PageAddress page) {
    if (!keep_running(steps_of(0))) {
        return std::nullopt;
    }
    WriteBuffer::Entry* entry = buffer_->find_page(owner, page);
    if (entry == nullptr || !Buffer::is_known(*entry)) {
        Record record;
        const storage::Lookup found =
            source().find(entry != nullptr ? entry->key : buffer_->page_key, record);
        buffer_->is_stopped = found == storage::Lookup::kMustWait;
        if (found != storage::Lookup::kFound) {
            return std::nullopt;
        }
        if (has_erased_all() || buffer_->read_bytes() + record.value.size() > kKeptPagesBytesMax) {
            return Page{.node = record.value};
        }
        entry = entry != nullptr ? entry : &buffer_->add_page(page);
        buffer_->set_base(*entry, &record);
    }
    const Record* const record = buffer_->record_of(*entry);
    if (record == nullptr) {
        return std::nullopt;
    }
    return Page{.node = record->value, .is_kept = buffer_->has_lasting_value(*entry)};
}

void Workspace::write_page(ByteView owner, collection::PageAddress page, ByteView node) {
    buffer_->store_page(buffer_->load_page(owner, page), node);
}

void Workspace::add_page(ByteView owner, collection::PageAddress page, ByteView node) {
    buffer_->store_page(buffer_->find_or_add_page(owner, page, /*is_new=*/true), node);
}

void Workspace::erase_page(ByteView owner, collection::PageAddress page) {
    buffer_->store_page(buffer_->find_or_add_page(owner, page, /*is_new=*/false), std::nullopt);
}

std::optional<ByteView> WorkspacePages::read(collection::PageAddress page, unsigned slot) {
    has_read_ = true;
    const std::optional<Workspace::Page> found = workspace_.read_page(owner_, page);
    if (!found) {
        return std::nullopt;
    }
    return found->is_kept ? found->node : copies_.keep(slot, found->node);
}

std::uint64_t WorkspacePages::random() {
    constexpr std::uint64_t kFixedTag = 1;
    return has_read_ && planted_bug(bugs::kPagesKeepChangeTag) ? kFixedTag : workspace_.random();
}

// ---- for whoever runs programs ----

void Workspace::begin_program() {
    buffer_->begin_program();
    if (buffer_->records != nullptr) [[unlikely]] {
        buffer_->records->begin_program();
    }
    buffer_->has_missing_page = false;
    if (!buffer_->table_refusal.ok()) [[unlikely]] {
        buffer_->table_refusal = {};
    }
}

void Workspace::roll_back() {
    buffer_->roll_back();
    if (buffer_->records != nullptr) {
        buffer_->records->roll_back();
    }
    buffer_->is_stopped = false;
}

Status Workspace::check_links(const LinkRules& rules) const {
    for (const WriteBuffer::Entry* const entry : buffer_->entries_of_program()) {
        KVSTORE_TRY_OK(entry != nullptr ? rules.check_write(entry->key, buffer_->record_of(*entry))
                                        : rules.check_delete({}, {}));
    }
    return {};
}

Status Workspace::check_tables() {
    const TableDefinitions* const tables = source().tables();
    if (tables == nullptr) {
        return {};
    }
    KVSTORE_TRY_OK(buffer_->table_refusal);
    std::set<ByteView> checked;
    for (const WriteBuffer::Entry* const entry : buffer_->entries_of_program()) {
        const Record* const record = entry != nullptr ? buffer_->record_of(*entry) : nullptr;
        const TableDefinition* const table =
            record != nullptr ? tables->find_by_key(entry->key) : nullptr;
        if (table == nullptr || !checked.insert(entry->key).second) {
            continue;
        }
        KVSTORE_TRY_OK(check_hash(*table, *entry, *record));
        const bool is_older =
            has_expiring_fields(*record) && entry->base && has_expiring_fields(*entry->base);
        if (table->schema && !is_older) {
            KVSTORE_TRY_OK(buffer_->reader.check_write(*table, entry->key, *record));
        }
    }
    return {};
}

bool Workspace::has_writes() const {
    return !buffer_->writes().empty();
}

bool Workspace::has_ended_revision() const {
    return buffer_->has_ended_revision();
}

bool Workspace::has_erased_all() const {
    return buffer_->has_erased_all();
}

std::size_t Workspace::written_bytes() const {
    const ElementRecords* const records = buffer_->records.get();
    return buffer_->written_bytes() + (records != nullptr ? records->byte_count() : 0);
}

std::size_t Workspace::byte_count() const {
    return buffer_->read_bytes() + buffer_->written_bytes();
}

bool Workspace::has_late_renewal(std::uint64_t now_ms) const {
    const std::uint64_t due_ms = buffer_->setting.date_of(now_ms);
    return std::ranges::any_of(buffer_->entries(), [&](const WriteBuffer::Entry& entry) {
        const bool is_back = entry.base && entry.base->has_expired(now_ms) &&
                             entry.last != nullptr && entry.last->record &&
                             !entry.last->record->has_expired(now_ms);
        const std::uint64_t renewed_ms = entry.first_renewed_ms(date_ms());
        return is_back || (renewed_ms != 0 && renewed_ms <= due_ms);
    });
}

std::vector<Bytes> Workspace::read_keys() const {
    std::vector<Bytes> keys;
    for (const WriteBuffer::Entry& entry : buffer_->entries()) {
        if (entry.was_read && !is_page_key(entry.key)) {
            keys.emplace_back(entry.key);
        }
    }
    return keys;
}

const std::optional<Record>* Workspace::find_written(const HashedKey& key) const {
    const WriteBuffer::Entry* const entry = buffer_->find(key);
    return entry != nullptr && entry->last != nullptr ? &entry->last->record : nullptr;
}

void Workspace::visit_writes(
    Callback<void(ByteView key, const std::optional<Record>& state)> visit) const {
    for (const WriteBuffer::Entry& entry : buffer_->entries()) {
        if (entry.last != nullptr) {
            visit(entry.key, entry.last->record);
        }
    }
}

CommitPlan Workspace::plan(Stages stages) const {
    CommitPlan planned = plan_writes(*buffer_, buffer_->records.get(), buffer_->setting, stages);
    std::ranges::copy(buffer_->missing_keys, std::back_inserter(planned.command.conditions));
    return planned;
}

}  // namespace kvstore::mvcc
