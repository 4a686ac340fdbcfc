#include "mvcc/programs/write_planner.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <optional>
#include <utility>

#include "mvcc/edit.h"
#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/page_stream.h"

namespace kvstore::mvcc {
namespace {

// With its records of elements, a command must still fit into a log entry.
constexpr std::size_t kRecordedCommandBytesMax = 24U << 20U;

// Of the conditions. Most entries of a large buffer are pages, which have none.
constexpr std::size_t kReservedMax = 1024;

// A condition on a value of this size names its revision instead of its hash.
constexpr std::size_t kUnhashedValueBytesMin = 1024;

// An edit with a trailer costs a copy, so it must save more than this.
constexpr std::size_t kSavedBytesMin = 64;

constexpr std::size_t kWordBytes = sizeof(std::uint64_t);
constexpr std::size_t kBlockBytes = 4 * kWordBytes;

// Extends `count` equal bytes at the front or the back, `Step` bytes at a time.
template <std::size_t Step>
std::size_t count_equal(ByteView one, ByteView other, bool is_at_back, std::size_t count) {
    const auto next = [&](ByteView bytes) {
        return &bytes[is_at_back ? bytes.size() - count - Step : count];
    };
    const std::size_t size = std::min(one.size(), other.size());
    while (count + Step <= size && std::memcmp(next(one), next(other), Step) == 0) {
        count += Step;
    }
    return count;
}

std::size_t common_bytes(ByteView one, ByteView other, bool is_at_back) {
    const std::size_t blocks = count_equal<kBlockBytes>(one, other, is_at_back, 0);
    return count_equal<kWordBytes>(one, other, is_at_back, blocks);
}

class Planner {
public:
    Planner(const WriteBuffer& buffer, const Workspace::Setting& setting)
        : buffer_(buffer), setting_(setting) {}

    void take_records(const ElementRecords& records) {
        records_ = records.by_write(buffer_.writes().size());
        if (buffer_.written_bytes() + records.byte_count() > kRecordedCommandBytesMax) {
            for (Bytes& value : records_) {
                value = value.empty() ? ByteView() : kUnknownElements;
            }
        }
    }

    CommitPlan run(Workspace::Stages stages) {
        add_conditions();
        if (stages == Workspace::Stages::kAllowed && buffer_.written_bytes() > kStageBytesMax &&
            !buffer_.has_erased_all()) {
            find_staged_ids();
        }
        std::vector<Operation> edits;
        edits.reserve(staged_.empty() ? buffer_.writes().size() : 0);
        std::size_t live_from = 0;
        for (const WriteBuffer::Write& write : buffer_.writes()) {
            if (write.entry == nullptr) {
                edits.push_back({.kind = OperationKind::kDeleteRange});
                live_from = write.number + 1;
                continue;
            }
            // A delete of all keys relies on the list of keys that its revision has written.
            bool begins_revision = write.begins_revision && !buffer_.has_erased_all();
            if (!records_.empty() && !records_[write.number].empty()) [[unlikely]] {
                edits.push_back(edit_of_records(write));
                edits.back().delta |= std::exchange(begins_revision, false) ? kRevisionBreak : 0;
            }
            const std::optional<Record>* const before = state_before(write, live_from);
            if (!write.record && before != nullptr && !*before) {
                continue;
            }
            fill_edit(
                write, before != nullptr && *before ? &**before : nullptr, edits.emplace_back());
            if (begins_revision) {
                edits.back().delta |= kRevisionBreak;
            }
            if (!staged_.empty() && stage(edits.back())) {
                edits.pop_back();
            }
        }
        // The markers go first: an edit may delete a new collection, and so write its marker again.
        std::vector<Operation>& operations = plan_.command.operations;
        edits.insert(edits.begin(), operations.begin(), operations.end());
        operations = std::move(edits);
        return std::move(plan_);
    }

private:
    struct Staged {
        std::size_t bytes = 0;  // of all its pages at first, then of its last stage
        ByteView marker;        // empty: it has no stage yet
        std::size_t stage = 0;
    };

    void add_conditions() {
        const std::uint64_t date_ms = setting_.date_of(setting_.now_ms);
        plan_.command.conditions.reserve(std::min(buffer_.entries().size(), kReservedMax));
        for (const WriteBuffer::Entry& entry : buffer_.entries()) {
            if (!entry.was_read || is_page_key(entry.key) ||
                (entry.last == nullptr && planted_bug(bugs::kProgramSkipsReadConditions))) {
                continue;
            }
            const std::optional<Record>& base = entry.base;
            Condition test{.kind = ConditionKind::kModRevision,
                           .revision = base ? base->mod_revision : Revision()};
            // The revision of an applied record says as much as its hash, and costs nothing.
            const bool is_large = base && base->value.size() >= kUnhashedValueBytesMin &&
                                  base->mod_revision != Revision();
            if (!setting_.is_across_shards && !entry.is_watched && !is_large) {
                test = {.kind = ConditionKind::kFingerprint,
                        .revision = Revision(base ? fingerprint_of(*base) : 0)};
            }
            plan_.command.conditions.push_back({.key = entry.key, .condition = test});
            const std::uint64_t renewed_ms = entry.first_renewed_ms(date_ms);
            if (renewed_ms != 0 && setting_.level >= kBeforeDateLevel) {
                plan_.command.conditions.push_back(
                    {.key = entry.key,
                     .condition = {.kind = ConditionKind::kBeforeDate,
                                   .revision = Revision(renewed_ms)}});
            }
        }
    }

    // Those with many pages that no stored header has.
    void find_staged_ids() {
        for (const WriteBuffer::Write& write : buffer_.writes()) {
            if (write.record && write.record->kind == ValueKind::kPage) {
                staged_[address_of(write.entry->key).id].bytes +=
                    write.entry->key.size() + write.value.size();
            }
        }
        for (const WriteBuffer::Entry& entry : buffer_.entries()) {
            staged_.erase(entry.base ? pages_id_of(*entry.base) : 0);
        }
        std::erase_if(staged_, [](const auto& id) { return id.second.bytes < kStageBytesMax / 4; });
    }

    // Null: not known.
    static const std::optional<Record>* state_before(const WriteBuffer::Write& write,
                                                     std::size_t live_from) {
        static constexpr std::optional<Record> kAbsent;
        if (write.previous != nullptr && write.previous->number >= live_from) {
            return &write.previous->record;
        }
        if (live_from > 0) {
            return &kAbsent;
        }
        return write.entry->was_read ? &write.entry->base : nullptr;
    }

    // `before` is null if the key was absent, or is not known.
    void fill_edit(const WriteBuffer::Write& write, const Record* before, Operation& operation) {
        operation.kind = OperationKind::kEdit;
        operation.key = write.entry->key;
        Edit edit{.cause = write.cause, .is_erase = !write.record};
        if (const std::optional<Record>& record = write.record) {
            edit.kind = record->kind;
            if (write.patch != nullptr) {
                operation.argument = argument_of(*write.patch, edit);
            } else {
                operation.argument = before != nullptr
                                         ? difference(before->value, record->value, edit)
                                         : record->value;
            }
            operation.expires_at_ms = record->expires_at_ms;
            operation.lease = record->lease;
        }
        const bool has_splices = write.patch != nullptr && write.patch->splices.size() > 1;
        operation.delta = edit.pack() | (has_splices ? kEditHasSplices : 0);
        if (setting_.is_across_shards && operation.expires_at_ms != 0) {
            name_end(operation, before);
        }
    }

    // Sets the sizes of the edit, unless its argument is a list of splices.
    ByteView argument_of(const WriteBuffer::Patch& patch, Edit& edit) {
        if (patch.splices.size() > 1) {
            storage::put_splices(plan_.texts.emplace_back(), patch.splices);
            return plan_.texts.back();
        }
        const storage::Splice& splice = patch.splices.front();
        edit.front = splice.offset;
        edit.back = patch.old_size - splice.offset - splice.size;
        return splice.bytes;
    }

    Operation edit_of_records(const WriteBuffer::Write& write) {
        Bytes& key = plan_.texts.emplace_back();
        make_page_key(write.entry->key, kElementsPage, key);
        return {.kind = OperationKind::kEdit,
                .key = key,
                .argument = plan_.texts.emplace_back(std::move(records_[write.number])),
                .delta = Edit{.kind = ValueKind::kPage}.pack()};
    }

    // Returns: the argument of the edit, whose sizes it sets.
    ByteView difference(ByteView old, ByteView value, Edit& edit) {
        constexpr std::size_t kTrailer = Edit::kTrailerBytes;
        edit.front = common_bytes(old, value, /*is_at_back=*/false);
        old.remove_prefix(edit.front);
        value.remove_prefix(edit.front);
        edit.back = common_bytes(old, value, /*is_at_back=*/true);
        if (edit.back < kTrailer &&
            std::min(old.size(), value.size()) > kTrailer + kSavedBytesMin) {
            const ByteView body = value.substr(0, value.size() - kTrailer);
            const std::size_t back =
                common_bytes(old.substr(0, old.size() - kTrailer), body, /*is_at_back=*/true);
            if (back >= kSavedBytesMin) {
                edit.has_trailer = true;
                edit.back = back;
                Bytes& argument = plan_.texts.emplace_back();
                argument.reserve(value.size() - back);
                return argument.append(body.substr(0, body.size() - back))
                    .append(value.substr(body.size()));
            }
        }
        return value.substr(0, value.size() - edit.back);
    }

    // Each shard counts its own time, so its leader gets the end as a client would name it.
    void name_end(Operation& operation, const Record* before) const {
        if (before != nullptr && before->expires_at_ms == operation.expires_at_ms &&
            before->lease == operation.lease) {
            operation.expiry_mode = ExpiryMode::kKeep;
            return;
        }
        const bool is_date = wall_time_of(operation.lease) != 0;
        operation.expiry_mode = is_date ? ExpiryMode::kAt : ExpiryMode::kAfter;
        operation.lease = is_lease(operation.lease) ? operation.lease : 0;
        if (!is_date) {
            operation.expires_at_ms =
                std::max(operation.expires_at_ms, setting_.now_ms + 1) - setting_.now_ms;
        }
    }

    // Returns: whether the edit goes into a stage.
    bool stage(const Operation& edit) {
        const auto found =
            is_page_key(edit.key) ? staged_.find(address_of(edit.key).id) : staged_.end();
        if (found == staged_.end()) {
            return false;
        }
        Staged& staged = found->second;
        if (staged.marker.empty() || staged.bytes >= kStageBytesMax) {
            add_stage(edit.key, staged);
        }
        plan_.stages[staged.stage].operations.push_back(edit);
        staged.bytes += edit.key.size() + edit.argument.size();
        return true;
    }

    void add_stage(ByteView page_key, Staged& staged) {
        Command& stage = plan_.stages.emplace_back();
        const bool is_first = staged.marker.empty();
        if (is_first) {
            Bytes& marker = plan_.texts.emplace_back();
            make_page_key(owner_of(page_key), {.id = address_of(page_key).id, .number = 0}, marker);
            staged.marker = marker;
        }
        const KeyCondition is_marked{.key = staged.marker,
                                     .condition = {.kind = ConditionKind::kPresent}};
        (is_first ? plan_.command : stage).conditions.push_back(is_marked);
        if (is_first) {
            plan_.command.operations.push_back({.kind = OperationKind::kEdit,
                                                .key = staged.marker,
                                                .delta = Edit{.is_erase = true}.pack()});
        }
        stage.operations.push_back(renew_marker(staged.marker));
        staged.stage = plan_.stages.size() - 1;
        staged.bytes = 0;
    }

    const WriteBuffer& buffer_;
    const Workspace::Setting& setting_;
    CommitPlan plan_;
    std::vector<Bytes> records_;              // as ElementRecords::by_write()
    std::map<std::uint64_t, Staged> staged_;  // by id
};

}  // namespace

CommitPlan plan_writes(const WriteBuffer& buffer,
                       const ElementRecords* records,
                       const Workspace::Setting& setting,
                       Workspace::Stages stages) {
    Planner planner(buffer, setting);
    if (records != nullptr) {
        planner.take_records(*records);
    }
    return planner.run(stages);
}

}  // namespace kvstore::mvcc
