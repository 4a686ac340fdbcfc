#include "kv/shard/admission.h"

#include "base/log.h"
#include "base/upgrade/feature.h"
#include "replication/quorum/slice_host.h"

namespace kvstore::kv {
namespace {

bool deletes_whole(const KeyspaceShard& shard, const mvcc::Command& command) {
    if (command.operations.size() != 1 || !command.conditions.empty()) {
        return false;
    }
    const mvcc::Operation& only = command.operations.front();
    return only.kind == mvcc::OperationKind::kDeleteRange &&
           only.condition.kind == mvcc::ConditionKind::kNone && only.key == shard.range_start() &&
           only.argument == shard.range_end();
}

bool is_on_page(const mvcc::Operation& operation) {
    const mvcc::Target target = mvcc::traits_of(operation.kind).target;
    return (mvcc::is_page_key(operation.key) && target != mvcc::Target::kRange &&
            mvcc::is_for_clients(operation)) ||
           (target == mvcc::Target::kTwoKeys && mvcc::is_page_key(operation.argument));
}

// Whether its result can be larger than its argument: it is then proposed with our limit.
bool grows(const mvcc::Operation& operation) {
    return mvcc::traits_of(operation.kind).growth == mvcc::Growth::kValue;
}

// The size of the values that a client has sent. They are copied several times before a shard could
// refuse them.
std::uint64_t sent_bytes(const mvcc::Command& command) {
    std::uint64_t bytes = 0;
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            const bool has_value = operation.kind == mvcc::OperationKind::kPut || grows(operation);
            bytes += has_value ? operation.argument.size() : 0;
        }
    }
    return bytes;
}

}  // namespace

// ---- limits ----

Status Admission::check_configured(const Limits& limits) {
    if (limits.key_bytes_max == 0 || limits.key_bytes_max > mvcc::kKeyBytesMax) {
        return {Code::kInvalidArgument,
                "limits.key_bytes_max must be 1 to " + std::to_string(mvcc::kKeyBytesMax)};
    }
    if (limits.value_bytes_max == 0 || limits.value_bytes_max > mvcc::kValueBytesMax) {
        return {Code::kInvalidArgument,
                "limits.value_bytes_max must be 1 to " + std::to_string(mvcc::kValueBytesMax)};
    }
    if (limits.scan_rows_max == 0) {
        return {Code::kInvalidArgument, "limits.scan_rows_max must be at least 1"};
    }
    return {};
}

Status Admission::check_key(ByteView key, std::size_t bytes_max) const {
    if (key.size() > bytes_max) {
        return {Code::kTooLarge,
                "the key has " + std::to_string(key.size()) + " bytes, at most " +
                    std::to_string(core_.limits().key_bytes_max) +
                    " are allowed (limits.key_bytes_max)"};
    }
    return {};
}

Status Admission::check_value(ByteView value) const {
    if (value.size() > core_.limits().value_bytes_max) {
        return {Code::kTooLarge,
                "the value has " + std::to_string(value.size()) + " bytes, at most " +
                    std::to_string(core_.limits().value_bytes_max) +
                    " are allowed (limits.value_bytes_max)"};
    }
    return {};
}

// Everything that decode_command() would refuse: a command that is in the log and cannot be applied
// is the end of its shard.
Status Admission::check_limits(const mvcc::Operation& operation) const {
    if (operation.kind == mvcc::OperationKind::kEdit) [[unlikely]] {
        return {};  // its program has kept the limits
    }
    if (mvcc::is_of_link(operation)) [[unlikely]] {
        // The source site has kept its own limits.
        const bool fits = operation.key.size() <= mvcc::kCollectionKeyBytesMax &&
                          operation.argument.size() <= mvcc::kValueBytesMax &&
                          operation.condition.value.size() <= mvcc::kKeyBytesMax;
        return fits ? Status() : Status(Code::kTooLarge, "the record is too large for a link");
    }
    if (is_on_page(operation)) [[unlikely]] {
        return {Code::kInvalidArgument,
                "the key begins with the 16 bytes that are reserved for the pages of large hashes "
                "and sets; use another key"};
    }
    // An older leader could not decode it.
    if (operation.condition.kind == mvcc::ConditionKind::kAbsentOrValueNot &&
        core_.level() < mvcc::kCollectionLevel) [[unlikely]] {
        return needs_upgrade(features::kIfNotEqual);
    }
    const std::size_t key_bytes_max = core_.limits().key_bytes_max;
    KVSTORE_TRY_OK(check_value(operation.condition.value));
    switch (mvcc::traits_of(operation.kind).target) {
        case mvcc::Target::kRange:
            // A bound may be the first key after one of the longest.
            KVSTORE_TRY_OK(check_key(operation.key, key_bytes_max + 1));
            return check_key(operation.argument, key_bytes_max + 1);
        case mvcc::Target::kTwoKeys:
            KVSTORE_TRY_OK(check_key(operation.key, key_bytes_max));
            return check_key(operation.argument, key_bytes_max);
        default:
            KVSTORE_TRY_OK(check_key(operation.key, key_bytes_max));
            return check_value(operation.argument);
    }
}

Status Admission::check_limits(const mvcc::Command& command) const {
    const std::size_t count = command.operations.size() + command.else_operations.size();
    if (count > mvcc::kCommandOperationsMax ||
        command.conditions.size() > mvcc::kCommandOperationsMax) {
        return {Code::kTooLarge,
                "a command has at most " + std::to_string(mvcc::kCommandOperationsMax) +
                    " operations and as many conditions, not " + std::to_string(count) + " and " +
                    std::to_string(command.conditions.size()) + "; divide it into several"};
    }
    for (const mvcc::KeyCondition& condition : command.conditions) {
        const bool is_range = condition.condition.kind == mvcc::ConditionKind::kRange;
        const std::size_t bytes_max =
            mvcc::is_page_key(condition.key) ? mvcc::kKeyBytesMax : core_.limits().key_bytes_max;
        KVSTORE_TRY_OK(check_key(condition.key, bytes_max + (is_range ? 1 : 0)));
        KVSTORE_TRY_OK(check_value(condition.condition.value));
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            KVSTORE_TRY_OK(check_limits(operation));
        }
    }
    if (const std::uint64_t bytes = count > 1 ? sent_bytes(command) : 0; bytes > 0) {
        // Unlike the values that a shard creates, these are also in the request and in the log.
        const std::uint64_t bytes_max = core_.own_host().thresholds().command_bytes_max / 3 * 2;
        if (bytes > bytes_max) {
            return {Code::kTooLarge,
                    "the request writes more than " + std::to_string(bytes_max) +
                        " bytes (2/3 of limits.command_bytes_max); nothing was done, divide it "
                        "into several"};
        }
    }
    return {};
}

// ---- memory ----

Status Admission::check_needs_no_memory(const Keyspace& keyspace) const {
    // A quorum keyspace frees memory by changes of its ring, which is a row of the system shard.
    if (keyspace.info().options.engine != replication::EngineKind::kMemory ||
        keyspace.info().shard == cluster::kSystemShardId) {
        return {};
    }
    return {Code::kMemoryFull,
            "memory is full: keyspaces on the memory engine hold " + std::to_string(memory_.bytes) +
                " bytes of " + std::to_string(memory_.bytes_max) +
                " (limits.memory_bytes_max); delete keys or raise the limit"};
}

void Admission::start() {
    if (core_.limits().memory_bytes_max != 0) {
        check_memory();
    }
}

void Admission::limit_memory(std::uint64_t bytes) {
    KVSTORE_ASSERT(core_.is_home());
    stop();
    core_.set_memory_bytes_max(bytes != 0 ? bytes : memory_bytes_at_start_);
    if (core_.limits().memory_bytes_max == 0) {
        measured_.is_full = false;
        core_.host().slices().set_memory_full(/*is_full=*/false);
    } else {
        check_memory();
    }
}

void Admission::check_memory() {
    const std::uint64_t bytes = core_.host().memory_bytes();
    const bool is_full = bytes >= core_.limits().memory_bytes_max;
    measured_.bytes = bytes;
    measured_.bytes_max = core_.limits().memory_bytes_max;
    if (is_full != memory_.is_full) {
        measured_.is_full = is_full;
        core_.host().slices().set_memory_full(is_full);
        log_warning(
            is_full ? "memory is full: writes that add data are refused"
                    : "memory is below its limit again",
            {{"bytes", bytes}, {"limits.memory_bytes_max", core_.limits().memory_bytes_max}});
    }
    memory_timer_ = core_.env().clock.start_timer(core_.deadline_after(kMemoryCheckInterval).at,
                                                  [this] { check_memory(); });
}

// ---- proposals ----

Status Admission::submit(const Keyspace& keyspace,
                         const mvcc::Operation& operation,
                         replication::Proposal* proposal,
                         ShardId* shard) {
    if (core_.is_refusing()) {
        return core_.enter().status();
    }
    KVSTORE_TRY(KeyspaceShard* const routed, keyspace.route(operation));
    if (shard != nullptr) {
        *shard = routed->id();
    }
    KVSTORE_TRY_OK(check_limits(operation));
    if (memory_.is_full && mvcc::adds_data(operation)) {
        KVSTORE_TRY_OK(check_needs_no_memory(keyspace));
    }
    if (!grows(operation)) {
        return routed->group().propose(operation, proposal);
    }
    mvcc::Operation bounded = operation;
    bounded.value_bytes_max = static_cast<std::uint32_t>(core_.limits().value_bytes_max);
    return routed->group().propose(bounded, proposal);
}

Status Admission::submit(const Keyspace& keyspace,
                         const mvcc::Command& command,
                         replication::Proposal* proposal,
                         ShardId* shard) {
    if (core_.is_refusing()) {
        return core_.enter().status();
    }
    KVSTORE_TRY(KeyspaceShard* const routed, keyspace.route(command));
    if (shard != nullptr) {
        *shard = routed->id();
    }
    return submit_to(keyspace, *routed, command, proposal);
}

std::size_t Admission::submit_run(const Keyspace& keyspace,
                                  std::span<const mvcc::Operation> run,
                                  replication::Proposal* proposal,
                                  ShardId* shard) {
    if (run.empty() || core_.is_refusing() || keyspace.is_dropped() || keyspace.is_quorum() ||
        memory_.is_full) {
        return 0;
    }
    const KeyspaceShard& first = *keyspace.shard_of(run.front().key);
    if (first.is_closing()) [[unlikely]] {
        return 0;
    }
    const bool is_only_shard = keyspace.shards().size() == 1;
    const auto is_outside = [&, &limits = core_.limits()](const mvcc::Operation& operation) {
        return (operation.kind != mvcc::OperationKind::kPut && !mvcc::may_be_bundled(operation)) ||
               operation.key.size() > limits.key_bytes_max || mvcc::is_page_key(operation.key) ||
               std::max(operation.argument.size(), operation.condition.value.size()) >
                   limits.value_bytes_max ||
               (!is_only_shard && !first.is_in_range(operation.key));
    };
    *shard = first.id();
    return first.group().propose_run({run.begin(), std::ranges::find_if(run, is_outside)},
                                     proposal);
}

Status Admission::submit_to(const Keyspace& keyspace,
                            KeyspaceShard& shard,
                            const mvcc::Command& command,
                            replication::Proposal* proposal) {
    KVSTORE_TRY_OK(check_limits(command));
    if (deletes_whole(shard, command)) {
        // A shard does not know its bounds. Without any, it deletes all its keys in one step.
        return shard.group().propose(
            mvcc::Command{.operations = {{.kind = mvcc::OperationKind::kDeleteRange}},
                          .control = command.control},
            proposal);
    }
    if (memory_.is_full && mvcc::adds_data(command)) {
        KVSTORE_TRY_OK(check_needs_no_memory(keyspace));
    }
    if (!std::ranges::any_of(command.operations, grows) &&
        !std::ranges::any_of(command.else_operations, grows)) {
        return shard.group().propose(command, proposal);
    }
    mvcc::Command bounded = command;
    for (auto* operations : {&bounded.operations, &bounded.else_operations}) {
        for (mvcc::Operation& operation : *operations) {
            if (grows(operation)) {
                operation.value_bytes_max =
                    static_cast<std::uint32_t>(core_.limits().value_bytes_max);
            }
        }
    }
    return shard.group().propose(bounded, proposal);
}

}  // namespace kvstore::kv
