#include "mvcc/shard/pending_table.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "mvcc/internal/key_operations.h"
#include "mvcc/planted_bugs.h"
#include "mvcc/programs/hashed_key.h"

namespace kvstore::mvcc {
namespace {

// Rows of applied entries are removed in bulk, once so many bytes were noted.
constexpr std::size_t kPurgeBytesMin = 1U << 20U;

// The table shrinks again after a large command.
constexpr std::size_t kKeptBucketsMax = 16U << 10U;

// A short operation can copy or create a long value. After so many bytes of that, results count as
// unknown until the next entry is applied.
constexpr std::size_t kEvaluatedBytesMax = 4U << 20U;

// Each costs every lookup a little.
constexpr std::size_t kKeptWorkspacesMax = 32;
// One that holds more beside its last values is not kept. That is mostly what it has read.
constexpr std::size_t kKeptWorkspaceBytesMax = 4U << 20U;

bool is_worth_keeping(const Workspace& workspace) {
    std::size_t bytes_max = kKeptWorkspaceBytesMax;
    if (workspace.byte_count() > bytes_max) {
        workspace.visit_writes([&bytes_max](ByteView /*key*/, const std::optional<Record>& state) {
            bytes_max += state ? state->value.size() : 0;
        });
    }
    return workspace.byte_count() <= bytes_max;
}

// Revisions are known only after apply.
bool tests_revision(const Condition& condition) {
    switch (condition.kind) {
        case ConditionKind::kNone:
        case ConditionKind::kAbsent:
        case ConditionKind::kPresent:
        case ConditionKind::kValue:
        case ConditionKind::kValueNot:
        case ConditionKind::kAbsentOrValueNot: return false;
        default: return true;
    }
}

}  // namespace

// A generation is what one turn has proposed.
class PendingTable::Rows final : public internal::RecordStore {
public:
    struct Row {
        [[nodiscard]] std::optional<Record> record() const {
            std::optional<Record> whole = head;
            if (whole) {
                whole->value = value;
            }
            return whole;
        }

        std::optional<Record> head;  // its value is not valid; nullopt: the key is absent
        Bytes value;
        bool is_known = false;
        std::uint64_t generation = 0;
    };

    explicit Rows(Shard& shard) : shard_(shard) {}
    virtual ~Rows() = default;

    [[nodiscard]] bool empty() const { return workspaces_.empty() && newest_row_ <= applied_; }

    // These are newer than all rows.
    [[nodiscard]] const std::optional<Record>* find_in_workspaces(const HashedKey& key) const {
        for (std::size_t left = workspaces_.size(); left > 0; --left) {
            if (const auto* const state = workspaces_[left - 1].second->find_written(key)) {
                return state;
            }
        }
        return nullptr;
    }

    Row* find(const HashedKey& key) {
        const auto found = newest_row_ > applied_ ? rows_.find(key) : rows_.end();
        return found != rows_.end() && found->second.generation > applied_ ? &found->second
                                                                           : nullptr;
    }

    bool note(const Operation& operation, std::uint64_t now_ms, bool is_certain) {
        const OperationTraits& traits = traits_of(operation.kind);
        if (traits.target == Target::kRange) {
            return false;
        }
        const bool has_two = traits.target == Target::kTwoKeys;
        if (!traits.writes() && !has_two && !deletes_unclaimed(operation)) {
            return true;
        }
        fold();
        now_ms_ = now_ms;
        if (is_certain && is_plain_put(operation)) {
            Record record;
            record.value = operation.argument;
            set(operation.key, record, /*is_known=*/true, open_);
        } else if (!is_certain || evaluated_bytes_ > kEvaluatedBytesMax ||
                   !internal::KeyOperations::can_evaluate(operation) ||
                   tests_revision(operation.condition) || !operations_.evaluate(operation).ok()) {
            set(operation.key, std::nullopt, /*is_known=*/false, open_);
            if (has_two) {
                set(operation.argument, std::nullopt, /*is_known=*/false, open_);
            }
        }
        return true;
    }

    // Its writes are copied into rows only if another kind of command follows before it is applied.
    void keep(std::unique_ptr<Workspace> workspace) {
        const bool is_large = !is_worth_keeping(*workspace);
        workspaces_.emplace_back(open_, std::move(workspace));
        if (is_large || workspaces_.size() > kKeptWorkspacesMax ||
            planted_bug(bugs::kProgramMispredicts)) {
            fold();
        }
    }

    void on_placed(Index last) { placed_.emplace_back(open_++, last); }

    void on_applied(Index index) {
        for (; !placed_.empty() && placed_.front().second <= index; placed_.pop_front()) {
            applied_ = placed_.front().first;
            evaluated_bytes_ = 0;
        }
        std::erase_if(workspaces_, [this](const auto& kept) { return kept.first <= applied_; });
        if (noted_bytes_ >= purge_at_bytes_) {
            boost::unordered::erase_if(
                rows_, [this](const auto& row) { return row.second.generation <= applied_; });
            if (rows_.bucket_count() > kKeptBucketsMax && rows_.size() < kKeptBucketsMax / 2) {
                rows_.rehash(kKeptBucketsMax / 2);
            }
            noted_bytes_ = 0;
            purge_at_bytes_ = std::max(kPurgeBytesMin, rows_.bucket_count() * sizeof(Row));
        }
    }

    [[nodiscard]] std::uint64_t now_ms() const override { return now_ms_; }
    Status look_up(ByteView key, internal::Found& found) override {
        found.record = Record();
        storage::Lookup lookup = storage::Lookup::kMustWait;
        if (Row* const row = find(HashedKey(key)); row == nullptr) {
            lookup = shard_.find(key, now_ms_, &found.record);
        } else if (row->is_known) {
            // Whether this operation writes depends on the prediction, which may be wrong.
            row->generation = newest_row_ = open_;
            found.record = row->record().value_or(Record());
            lookup = row->head && !found.record.has_expired(now_ms_) ? storage::Lookup::kFound
                                                                     : storage::Lookup::kAbsent;
        }
        found.stored = found.record.value;
        evaluated_bytes_ += found.stored.size();
        found.exists = found.present = lookup == storage::Lookup::kFound;
        return lookup != storage::Lookup::kMustWait ? Status()
                                                    : Status(Code::kUnavailable, "unknown");
    }
    void put(ByteView key,
             const internal::Found& /*old*/,
             Record record,
             Change::Cause /*cause*/) override {
        evaluated_bytes_ += record.value.size();
        set(key, record, /*is_known=*/true, open_);
    }
    void erase(ByteView key,
               const internal::Found& /*old*/,
               Change::Kind /*kind*/,
               Change::Cause /*cause*/) override {
        set(key, std::nullopt, /*is_known=*/true, open_);
    }

private:
    // `state` may view the value of any row.
    void set(ByteView key,
             const std::optional<Record>& state,
             bool is_known,
             std::uint64_t generation) {
        Bytes value(state ? state->value : ByteView());
        noted_bytes_ += sizeof(Row) + key.size() + value.size();
        if (planted_bug(bugs::kProgramMispredicts) && state && state->kind == ValueKind::kString &&
            generation % 4 == 0) {
            value += '7';
        }
        const auto found = rows_.find(HashedKey(key));
        Row& row = found != rows_.end() ? found->second : rows_[Bytes(key)];
        row = {.head = state,
               .value = std::move(value),
               .is_known = is_known,
               .generation = generation};
        newest_row_ = std::max(newest_row_, generation);
    }

    void fold() {
        for (const auto& kept : workspaces_) {
            kept.second->visit_writes(
                [this, &kept](ByteView key, const std::optional<Record>& state) {
                    set(key, state, /*is_known=*/true, kept.first);
                });
        }
        workspaces_.clear();
    }

    Shard& shard_;
    internal::KeyOperations operations_{*this};
    boost::unordered_flat_map<Bytes, Row, HashedKey::Hash, std::equal_to<>> rows_;
    std::vector<std::pair<std::uint64_t, std::unique_ptr<Workspace>>> workspaces_;  // by generation
    std::uint64_t open_ = 1;
    std::uint64_t applied_ = 0;
    std::uint64_t newest_row_ = 0;  // its generation
    std::deque<std::pair<std::uint64_t, Index>> placed_;
    std::uint64_t now_ms_ = 0;
    std::size_t noted_bytes_ = 0;
    std::size_t evaluated_bytes_ = 0;
    std::size_t purge_at_bytes_ = kPurgeBytesMin;
};

PendingTable::PendingTable(Shard& shard) : rows_(std::make_unique<Rows>(shard)) {}

PendingTable::~PendingTable() = default;

PendingTable::Answer PendingTable::find(ByteView key, Record& record) {
    if (rows_->empty()) {
        return Answer::kUnchanged;
    }
    const HashedKey hashed(key);
    std::optional<Record> state;
    if (const std::optional<Record>* const written = rows_->find_in_workspaces(hashed)) {
        state = *written;
    } else if (const Rows::Row* const row = rows_->find(hashed); row != nullptr && row->is_known) {
        state = row->record();
    } else {
        return row == nullptr ? Answer::kUnchanged : Answer::kUnknown;
    }
    record = state.value_or(Record());
    return state ? Answer::kFound : Answer::kAbsent;
}

bool PendingTable::note(const Operation& operation, std::uint64_t now_ms) {
    return rows_->note(operation, now_ms, /*is_certain=*/true);
}

// A prepare changes no key, and a settle only keys that are locked until it is applied.
bool PendingTable::note(const Command& command) {
    const std::optional<Control>& control = command.control;
    if (control && control->step == Step::kPrepare) {
        return true;
    }
    const bool is_certain = command.conditions.empty() &&
                            (!control || (control->step == Step::kNone && !control->has_flags()));
    const auto note_one = [&](const Operation& operation) {
        return rows_->note(operation, command.stamp.milliseconds(), is_certain);
    };
    return std::ranges::all_of(command.operations, note_one) &&
           (is_certain || std::ranges::all_of(command.else_operations, note_one));
}

void PendingTable::note(std::unique_ptr<Workspace> workspace) {
    rows_->keep(std::move(workspace));
}

void PendingTable::on_placed(Index last) {
    rows_->on_placed(last);
}

void PendingTable::on_applied(Index index) {
    rows_->on_applied(index);
}

}  // namespace kvstore::mvcc
