// The operations of a command, each a function over what stands at its key.
#pragma once

#include <algorithm>
#include <cstddef>
#include <forward_list>
#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "mvcc/apply/internal/record_writer.h"
#include "mvcc/apply/long_delete.h"
#include "mvcc/command.h"
#include "mvcc/internal/entries.h"
#include "mvcc/internal/key_operations.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/outcome_codec.h"
#include "mvcc/page_key.h"
#include "storage/engine.h"
#include "txn/mark.h"

namespace kvstore::mvcc::internal {

// Where the delete of a range that ends at `to` continues after `last`.
[[nodiscard]] inline Bytes next_to_delete(const Bytes& last, ByteView to) {
    return is_page_key(last) ? Bytes(to.empty() ? kPagesEnd : std::min(kPagesEnd, to))
                             : last + '\0';
}

// Lifetime   Owned by its shard.
// Runs on    The core of its group.
// Never      Allocates for a command that is like an earlier one: its buffers keep their room.
class Applier : private KeyOperations {
public:
    Applier(storage::Engine& engine, ShardState& state, Ledger& ledger);

    // Applies one encoded command and tells `sink` (may be null) what came of it.
    // Errors: kCorruption, kIoError; the command may be half done then.
    // A long delete is left in `*unfinished`, which is empty; null: it is done at once.
    Status apply(ByteView encoded, ApplySink* sink, std::optional<LongDelete>* unfinished);
    // The same for a command of one operation without conditions, not encoded.
    Status apply(Version stamp, const Operation& operation, ApplySink* sink);
    // Tells that the shard does not take what needs `level`.
    void refuse_above(Level level, ApplySink* sink) const;

    // See Shard::delete_in_slices().
    void delete_in_slices(storage::SliceBounds bounds) {
        slice_bounds_ = bounds;
        has_slices_ = true;
    }
    [[nodiscard]] bool has_slices() const { return has_slices_; }
    [[nodiscard]] storage::SliceBounds slice_bounds() const { return slice_bounds_; }
    // The next keys of the range that is being deleted. Errors: kCorruption, kIoError.
    Status erase_keys(const std::vector<Bytes>& keys);
    void end_long_delete(const LongDelete& ended);

    [[nodiscard]] RecordWriter& writer() { return writer_; }

private:
    using Handler = Status (Applier::*)(const Operation& operation);
    // What an operation does; `on_one_key`: `found_` is what stands at its key, its condition
    // holds, and the record before is kept if wanted.
    struct Kind {
        Handler handler = nullptr;
        bool on_one_key = false;
    };
    static const Kind& kind_of(OperationKind kind);

    // A command whose outcome is to be written down: a request with an id, or a commit.
    struct Decision {
        explicit Decision(const Control& control)
            : id(control.id),
              request(control.request),
              fingerprint(control.fingerprint),
              note(control.note),
              is_of_programs(control.is_of_programs) {}

        txn::Id id;
        txn::RequestId request;
        std::uint64_t fingerprint;
        Bytes note;
        bool is_of_programs;
        std::optional<txn::Mark> mark;  // of a commit; its last part is this shard's
        OutcomeWriter outcome{Requests::kOutcomeBytesMax};
        std::size_t operation_count = 0;
    };

    // Looks at locks, conditions and leases.
    // Returns: whether the conditions hold; nullopt: the command is answered, and does nothing.
    Result<std::optional<bool>> admit_command(ApplySink* sink);
    // Returns: why the cost limit, a link or a schema does not allow the operations.
    Result<std::optional<Status>> find_refusal(const std::vector<Operation>& operations);
    Status run_operations(bool conditions_held, ApplySink* sink);
    void tell_operation(std::size_t at, ApplySink* sink);
    // Returns: ok, since a refusal is an outcome.
    Status refuse_command(const Status& why, ApplySink* sink);
    [[nodiscard]] bool is_locked(ByteView key) const;
    [[nodiscard]] CommandResult result_of_command(bool conditions_held) const;
    void end_command(const CommandResult& result, ApplySink* sink);
    Result<bool> range_holds(const KeyCondition& range);
    void end_command(bool conditions_held, ApplySink* sink);
    Result<bool> all_hold(const std::vector<KeyCondition>& conditions);
    [[nodiscard]] bool stops_command() const;
    Status apply_operations(const std::vector<Operation>& operations, ApplySink* sink);
    Status apply_operation(const Operation& operation);

    // ---- keys and the shard: apply_keys.cc ----
    Status get_and_note_clock(const Operation& operation);
    Status watch_missing(const Operation& operation);
    Status put_if_leased(const Operation& operation);
    Status edit(const Operation& operation);
    Status refuse_unlogged(const Operation& operation);
    Result<bool> is_dropped(ByteView page_key);
    Status expire(const Operation& operation);
    Status evict(const Operation& operation);
    Status erase_range(const Operation& operation);
    [[nodiscard]] bool can_erase_all() const;
    Status erase_all();
    Status erase_own_writes();
    void erase_found(ByteView key);
    Status compact(const Operation& operation);
    Status limit_reads(const Operation& operation);
    Status configure(const Operation& operation);
    Status raise_level(const Operation& operation);

    // ---- transactions and requests: apply_control.cc ----
    Status apply_controlled(const Control& control, ApplySink* sink);
    // Returns: whether the request was done before; `sink` was told then.
    Result<bool> answer_repeat(const Control& control, ApplySink* sink);
    Status decide(const Control& control, ApplySink* sink);
    void write_decision(const CommandResult& result, ApplySink* sink);
    Status run_all_or_nothing(bool conditions_held, ApplySink* sink);
    // Runs the operations without changing a record.
    Status run_into(KeptRecords& kept, bool conditions_held, ApplySink* sink);
    Status prepare(const Control& control, ApplySink* sink);
    Status settle(const Control& control, ApplySink* sink);
    // Claims for writing what the command has seen and what may expire, so that readers mind it.
    // Returns: PartHead::lapses_ms. The new claims view `keys`.
    Result<std::uint64_t> claim_expiring(bool has_held,
                                         std::vector<txn::Claim>& claims,
                                         std::forward_list<Bytes>& keys);
    Status take_in(const std::vector<KeptWrite>& writes);
    Status refuse_transaction(const Control& control, ApplySink* sink);
    [[nodiscard]] CommandTime time() const;

    // ---- leases: apply_leases.cc ----
    [[nodiscard]] Code check_lease(const Operation& operation) const;
    [[nodiscard]] Status check_leases(const std::vector<Operation>& operations) const;
    Status grant_lease(const Operation& operation);
    Status keep_lease(const Operation& operation);
    Status revoke_lease(const Operation& operation);
    Status postpone_lease(const Operation& operation);
    Status erase_leased(const Operation& operation);
    Status drop_lease(const Operation& operation);

    // ---- backups (apply_load.cc) ----
    Status tell_digest(const Operation& operation);
    Status begin_load(const Operation& operation);
    Status load(const Operation& operation);
    Status end_load(const Operation& operation);
    Status reopen(const Operation& operation);

    // ---- splits and merges (apply/apply_split.cc) ----
    bool tell_if_superseded();
    Status announce_split(const Operation& operation);
    Status close_for_split(const Operation& operation);

    // ---- links (apply/apply_link.cc) ----
    Status set_option(const Operation& operation);
    Status merge_linked(const Operation& operation);
    Status write_copy(const Operation& operation);
    // Returns: why a link does not allow the operations. Errors: kCorruption, kIoError.
    Result<std::optional<Status>> find_link_refusal(const std::vector<Operation>& operations);

    // ---- tables (apply/apply_tables.cc) ----
    Status set_tables(const Operation& operation);
    void update_index_states();
    Status build_index(const Operation& operation);
    Status advance_index(const Operation& operation);
    Status sweep_index(const Operation& operation);
    // Returns: why a schema does not allow the operations. Errors: kCorruption, kIoError.
    Result<std::optional<Status>> find_schema_refusal(const std::vector<Operation>& operations);
    Result<std::optional<Status>> try_for_schemas(const std::vector<Operation>& operations);
    Status run_trial(const std::vector<Operation>& operations, KeptRecords& kept);

    storage::Engine& engine_;
    ShardState& state_;
    Ledger& ledger_;
    std::unique_ptr<Decision> decision_;  // null: none is being applied
    RecordWriter writer_;
    Command command_;
    std::optional<std::uint64_t> cost_limit_;  // of the command (cost_limit.h)
    std::uint64_t erased_leased_bytes_ = 0;    // by the command
    storage::SliceBounds slice_bounds_;
    bool has_slices_ = false;
    std::optional<LongDelete>* unfinished_ = nullptr;  // null: the command must be done at once
    Bytes told_split_;
    LogPosition erased_until_;  // erase_own_writes() has dealt with the changes before it
};

}  // namespace kvstore::mvcc::internal
