#include "mvcc/programs/write_planner.h"

#include <algorithm>
#include <cstring>
#include <map>

#include "base/coding.h"
#include "base/planted_bug.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/edit.h"

namespace kvstore::mvcc {
namespace {

// A stage is applied in a few milliseconds.
constexpr std::size_t kStageBytesMax = 1U << 20U;
// Each stage renews its marker for so long.
constexpr std::uint64_t kStageTimeoutMs = 600'000;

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
            const OwnedState* const before = state_before(write, live_from);
            if (!write.state.is_present && before != nullptr && !before->is_present) {
                continue;
            }
            const Operation edit = edit_of(write, before);
            if (!stage(edit)) {
                edits.push_back(edit);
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
        for (const WriteBuffer::Entry& entry : buffer_.entries()) {
            if (!entry.was_read || is_page_key(entry.key) ||
                (entry.last == nullptr && planted_bug(PlantedBug::kProgramSkipsReadConditions))) {
                continue;
            }
            const OwnedState& base = entry.base;
            Condition test{.kind = ConditionKind::kModRevision,
                           .revision = base.is_present ? base.head.mod_revision : Revision()};
            if (!setting_.is_across_shards && !entry.is_watched) {
                test = {.kind = ConditionKind::kFingerprint,
                        .revision = Revision(base.is_present ? fingerprint_of(base.record()) : 0)};
            }
            plan_.command.conditions.push_back({.key = entry.key, .condition = test});
        }
    }

    // Those with many pages that no stored header has.
    void find_staged_ids() {
        for (const WriteBuffer::Write& write : buffer_.writes()) {
            if (write.state.head.kind == ValueKind::kPage) {
                staged_[address_of(write.entry->key).id].bytes +=
                    write.entry->key.size() + write.state.value.size();
            }
        }
        for (const WriteBuffer::Entry& entry : buffer_.entries()) {
            staged_.erase(pages_id_of(entry.base.record()));
        }
        std::erase_if(staged_, [](const auto& id) { return id.second.bytes < kStageBytesMax / 4; });
    }

    // Null: not known.
    static const OwnedState* state_before(const WriteBuffer::Write& write, std::size_t live_from) {
        static const OwnedState kAbsent;
        if (write.previous != nullptr && write.previous->number >= live_from) {
            return &write.previous->state;
        }
        if (live_from > 0) {
            return &kAbsent;
        }
        return write.entry->was_read ? &write.entry->base : nullptr;
    }

    [[nodiscard]] Operation edit_of(const WriteBuffer::Write& write,
                                    const OwnedState* before) const {
        const OwnedState& state = write.state;
        Edit edit{.kind = state.head.kind, .cause = write.cause, .is_erase = !state.is_present};
        Operation operation{.kind = OperationKind::kEdit, .key = write.entry->key};
        ByteView middle = state.value;
        if (before != nullptr && before->is_present) {
            const ByteView old = before->value;
            edit.front = common_bytes(old, middle, /*is_at_back=*/false);
            middle.remove_prefix(edit.front);
            edit.back = common_bytes(old.substr(edit.front), middle, /*is_at_back=*/true);
            middle.remove_suffix(edit.back);
        }
        operation.argument = middle;
        operation.delta = edit.pack();
        operation.expires_at_ms = state.head.expires_at_ms;
        operation.lease = state.head.lease;
        if (setting_.is_across_shards && operation.expires_at_ms != 0) {
            name_end(operation, before);
        }
        return operation;
    }

    // Each shard counts its own time, so its leader gets the end as a client would name it.
    void name_end(Operation& operation, const OwnedState* before) const {
        if (before != nullptr && before->is_present &&
            before->head.expires_at_ms == operation.expires_at_ms &&
            before->head.lease == operation.lease) {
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
        const auto found = is_page_key(edit.key) && !staged_.empty()
                               ? staged_.find(address_of(edit.key).id)
                               : staged_.end();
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
            Bytes& marker = plan_.keys.emplace_back();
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
        stage.operations.push_back({.kind = OperationKind::kEdit,
                                    .expiry_mode = ExpiryMode::kAfter,
                                    .key = staged.marker,
                                    .delta = Edit{.kind = ValueKind::kPage}.pack(),
                                    .expires_at_ms = kStageTimeoutMs});
        staged.stage = plan_.stages.size() - 1;
        staged.bytes = 0;
    }

    const WriteBuffer& buffer_;
    const Workspace::Setting& setting_;
    CommitPlan plan_;
    std::map<std::uint64_t, Staged> staged_;  // by id
};

}  // namespace

CommitPlan plan_writes(const WriteBuffer& buffer,
                       const Workspace::Setting& setting,
                       Workspace::Stages stages) {
    return Planner(buffer, setting).run(stages);
}

}  // namespace kvstore::mvcc
