// The operations of tables and indexes, and the check of schemas.
#include <algorithm>

#include "mvcc/apply/internal/applier.h"
#include "mvcc/edit.h"

namespace kvstore::mvcc::internal {
namespace {

// The key at which the operation stores a value that a client has chosen. Nullopt: at none.
std::optional<ByteView> written_key(const Operation& operation) {
    switch (operation.kind) {
        case OperationKind::kPut:
        case OperationKind::kIncrement:
        case OperationKind::kIncrementFloat:
        case OperationKind::kAppend:
        case OperationKind::kSetRange: return operation.key;
        case OperationKind::kMove:
        case OperationKind::kCopy: return operation.argument;
        case OperationKind::kEdit: {
            const Edit edit = Edit::unpack(operation.delta);
            return edit.is_erase ? std::nullopt : std::optional(operation.key);
        }
        default: return std::nullopt;
    }
}

bool has_kind(const std::vector<Operation>& operations, OperationKind kind) {
    return std::ranges::find(operations, kind, &Operation::kind) != operations.end();
}

}  // namespace

Status Applier::set_tables(const Operation& operation) {
    Result<TableDefinitions> tables = TableDefinitions::decode(operation.argument);
    if (!tables.ok()) {
        refuse(Code::kInvalidArgument);
    } else if (!tables->check_level(state_.level).ok()) {
        refuse(Code::kUnimplemented);
    } else if (tables->version > ledger_.tables.version) {
        ledger_.tables = *std::move(tables);
        ledger_.rows.put(RowKind::kOption, operation.key, operation.argument);
        update_index_states();
    }
    return {};
}

void Applier::update_index_states() {
    ledger_.indexes.follow(ledger_.tables, state_.level);
    if (state_.record_count() == 0) {
        ledger_.indexes.finish_all();
    }
    writer_.indexes().store_states();
    if (ShardCache* const cache = writer_.cache()) {
        cache->usage = CacheUsage();  // the records count with other entries now
        cache->on_usage_change();
    }
}

Status Applier::build_index(const Operation& operation) {
    KVSTORE_TRY_OK(writer_.look_up(operation.key, found_));
    if (found_.exists) {
        writer_.build_index(static_cast<std::uint64_t>(operation.delta), operation.key, found_);
    }
    return {};
}

Status Applier::advance_index(const Operation& operation) {
    writer_.indexes().advance(operation.delta, operation.key, operation.argument);
    return {};
}

Status Applier::sweep_index(const Operation& operation) {
    // A query may still be reading these entries.
    ledger_.recorders.abandon_readers_of(static_cast<std::uint64_t>(operation.delta));
    writer_.indexes().sweep(static_cast<std::uint64_t>(operation.delta), operation.argument);
    return {};
}

Result<std::optional<Status>> Applier::find_schema_refusal(
    const std::vector<Operation>& operations) {
    bool needs_trial = false;
    bool is_checked = false;
    for (const Operation& operation : operations) {
        const std::optional<ByteView> key = written_key(operation);
        if (const auto* const table = key ? ledger_.tables.find_with_schema(*key) : nullptr) {
            if (operation.kind == OperationKind::kAppend ||
                operation.kind == OperationKind::kSetRange) {
                return std::optional(refuse_partial_write(*table, *key));
            }
            is_checked = true;
            needs_trial = needs_trial || operation.kind != OperationKind::kPut;
        }
    }
    if (needs_trial) {
        return try_for_schemas(operations);
    }
    for (const Operation& operation :
         is_checked ? std::span(operations) : std::span<const Operation>()) {
        const TableDefinition* const table = ledger_.tables.find_with_schema(operation.key);
        if (table != nullptr && operation.kind == OperationKind::kPut) {
            Record record;
            record.value = operation.argument;
            if (Status why = writer_.indexes().reader().check_write(*table, operation.key, record);
                !why.ok()) {
                // A later operation may replace the value.
                return operations.size() > 1 ? try_for_schemas(operations)
                                             : std::optional(std::move(why));
            }
        }
    }
    return std::optional<Status>();
}

// Runs the operations that can affect a checked key, without changing a record.
Status Applier::run_trial(const std::vector<Operation>& operations, KeptRecords& kept) {
    const bool has_two_keys =
        has_kind(operations, OperationKind::kMove) || has_kind(operations, OperationKind::kCopy);
    Status ran;
    writer_.keep_in(&kept);
    for (const Operation& operation : operations) {
        if (operation.kind == OperationKind::kDeleteRange) {
            kept.forget_range(operation.key, operation.argument);
        } else if (ran.ok() && !kept.is_too_large() && is_for_clients(operation) &&
                   !is_of_link(operation) &&
                   (has_two_keys || ledger_.tables.find_with_schema(operation.key) != nullptr)) {
            result_ = OperationResult();
            ran = apply_operation(operation);
        }
    }
    writer_.keep_in(/*kept=*/nullptr);
    return ran;
}

// Only the last value of each key counts, since a script may build a hash field by field.
Result<std::optional<Status>> Applier::try_for_schemas(const std::vector<Operation>& operations) {
    const auto is_conditional_range = [](const Operation& operation) {
        return operation.kind == OperationKind::kDeleteRange &&
               operation.condition.kind != ConditionKind::kNone;
    };
    if (std::ranges::any_of(operations, is_conditional_range)) {
        return std::optional(Status(Code::kInvalidArgument,
                                    "a transaction that changes a value in a table with a schema "
                                    "cannot delete a range on a condition"));
    }
    KeptRecords kept;
    KVSTORE_TRY_OK(run_trial(operations, kept));
    if (kept.is_too_large()) {
        return std::optional(
            Status(Code::kTooLarge,
                   "a transaction writes at most 40 MiB in each shard into tables with a schema"));
    }
    std::vector<ByteView> keys;
    for (const Operation& operation : operations) {
        if (const std::optional<ByteView> key = written_key(operation)) {
            keys.push_back(*key);
        }
    }
    std::ranges::sort(keys);
    keys.erase(std::ranges::unique(keys).begin(), keys.end());
    for (const ByteView key : keys) {
        const TableDefinition* const table = ledger_.tables.find_with_schema(key);
        std::optional<Record> record;
        kept.find(key, record);
        Status why = table != nullptr && record
                         ? writer_.indexes().reader().check_write(*table, key, *record)
                         : Status();
        if (!why.ok()) {
            KVSTORE_TRY_OK(writer_.look_up(key, found_));
            // The leader has checked all programs on such a hash but the one that expires its fields.
            if (record->kind != ValueKind::kHash || !found_.exists ||
                has_kind(operations, OperationKind::kMove) ||
                has_kind(operations, OperationKind::kCopy) || !has_expiring_fields(found_.record)) {
                return std::optional(std::move(why));
            }
        }
    }
    return std::optional<Status>();
}

}  // namespace kvstore::mvcc::internal
