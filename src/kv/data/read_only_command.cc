#include "kv/data/read_only_command.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "kv/shard/shard_client.h"
#include "kv/txn/internal/divided_read.h"
#include "mvcc/record_condition.h"

namespace kvstore::kv {
namespace {

constexpr std::size_t kReadOnlyBytesMax = 4U << 20U;
// Far enough below the limit of a command that the shard would not refuse it.
constexpr std::size_t kReadOnlyShareOfLimit = 4;

bool is_plain_get(const mvcc::Operation& operation) {
    return operation.kind == mvcc::OperationKind::kGet &&
           operation.expiry_mode == mvcc::ExpiryMode::kClear &&
           operation.condition.kind == mvcc::ConditionKind::kNone;
}

bool conditions_hold(const mvcc::Command& command, const Records& records) {
    for (std::size_t i = 0; i < command.conditions.size(); ++i) {
        const std::optional<OwnedRecord>& found = records[i];
        mvcc::Record record;
        if (found) {
            record = found->record;
            record.value = found->value;
        }
        if (!mvcc::holds_for(command.conditions[i].condition, found ? &record : nullptr)) {
            return false;
        }
    }
    return true;
}

// The shard refuses such a command.
bool compares_collection(const mvcc::Command& command, const Records& records) {
    for (std::size_t i = 0; i < command.conditions.size(); ++i) {
        if (mvcc::compares_value(command.conditions[i].condition) && records[i] &&
            records[i]->record.kind != mvcc::ValueKind::kString) {
            return true;
        }
    }
    return false;
}

// The place of the branch's first key in keys_of_read_only().
std::size_t branch_begin(const mvcc::Command& command, bool conditions_held) {
    return command.conditions.size() + (conditions_held ? 0 : command.operations.size());
}

}  // namespace

bool is_read_only(const mvcc::Command& command) {
    const auto is_on_record = [](const mvcc::KeyCondition& test) {
        return mvcc::is_decided_by_record(test.condition.kind);
    };
    return std::ranges::all_of(command.operations, is_plain_get) &&
           std::ranges::all_of(command.else_operations, is_plain_get) &&
           std::ranges::all_of(command.conditions, is_on_record) && !command.control &&
           !(command.conditions.empty() && command.operations.empty());
}

std::size_t read_only_bytes_max(std::size_t command_bytes_max) {
    return std::min(kReadOnlyBytesMax, command_bytes_max / kReadOnlyShareOfLimit);
}

std::vector<Bytes> keys_of_read_only(const mvcc::Command& command) {
    std::vector<Bytes> keys;
    keys.reserve(branch_begin(command, /*conditions_held=*/false) + command.else_operations.size());
    for (const mvcc::KeyCondition& test : command.conditions) {
        keys.emplace_back(test.key);
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            keys.emplace_back(operation.key);
        }
    }
    return keys;
}

std::optional<CommandOutcome> evaluate_read_only(const mvcc::Command& command, Records records) {
    if (compares_collection(command, records)) {
        return std::nullopt;
    }
    CommandOutcome outcome{.conditions_held = conditions_hold(command, records)};
    const auto& branch = outcome.conditions_held ? command.operations : command.else_operations;
    std::size_t place = branch_begin(command, outcome.conditions_held);
    KVSTORE_ASSERT(place + branch.size() <= records.size());
    outcome.operations.reserve(branch.size());
    for (const mvcc::Operation& operation : branch) {
        std::optional<OwnedRecord>& found = records[place++];
        if (found && operation.wants_previous && found->record.kind != mvcc::ValueKind::kString) {
            return std::nullopt;
        }
        OperationOutcome& result = outcome.operations.emplace_back();
        result.had_previous = found.has_value();
        result.previous = std::move(found);
    }
    return outcome;
}

async::Task<Result<std::optional<CommandOutcome>>> execute_read_only(ShardClient* reader,
                                                                     CallContext context,
                                                                     KeyspaceHandle keyspace,
                                                                     const mvcc::Command* command) {
    context.consistency = Consistency::kLinearizable;
    context.at = nullptr;
    std::size_t bytes_max =
        read_only_bytes_max(reader->core().own_host().thresholds().command_bytes_max);
    if (context.previous_bytes_max != 0) {
        bytes_max = std::min(bytes_max, context.previous_bytes_max);
    }
    const std::vector<Bytes> keys = keys_of_read_only(*command);
    auto looks = co_await look_at_keys(reader, &context, keyspace, &keys, bytes_max);
    if (const Code code = looks.status().code();
        code == Code::kTooLarge || code == Code::kOverloaded) {
        co_return std::optional<CommandOutcome>();
    }
    KVSTORE_CO_TRY_OK(looks.status());
    std::optional<CommandOutcome> outcome =
        evaluate_read_only(*command, take_records(*looks, keys.size()));
    if (!outcome) {
        co_return outcome;
    }
    // As for a transaction, these are of the first key's shard.
    outcome->shard = looks->front().shard->id();
    outcome->revision = looks->front().revision;
    const std::size_t begin = branch_begin(*command, outcome->conditions_held);
    for (const ShardLook& look : *looks) {
        for (const std::size_t place : look.places) {
            if (place >= begin && place - begin < outcome->operations.size()) {
                outcome->operations[place - begin].revision = look.revision;
                reader->cache_reads().note(look.shard, keys[place]);
            }
        }
    }
    co_return outcome;
}

}  // namespace kvstore::kv
