#include "replication/calls.h"

#include <type_traits>
#include <vector>

namespace kvstore::replication {
namespace {

static_assert(std::is_trivially_copyable_v<mvcc::Operation>);
static_assert(std::is_trivially_copyable_v<mvcc::KeyCondition>);
static_assert(std::is_trivially_copyable_v<mvcc::Control>);
static_assert(std::is_trivially_copyable_v<mvcc::OperationResult>);
static_assert(std::is_trivially_copyable_v<mvcc::CommandResult>);

// The view has come with its size, and still points at the sender's bytes.
void take_view(Decoder& from, ByteView& view) {
    view = from.bytes(view.size());
}

void put_operations(Bytes& to, const std::vector<mvcc::Operation>& operations) {
    put_fixed(to, operations.size());
    for (const mvcc::Operation& operation : operations) {
        put_operation(to, operation);
    }
}

void take_operations(Decoder& from, std::vector<mvcc::Operation>& operations) {
    operations.resize(from.fixed<std::size_t>());
    for (mvcc::Operation& operation : operations) {
        operation = take_operation(from);
    }
}

}  // namespace

void put_operation(Bytes& to, const mvcc::Operation& operation) {
    put_fixed(to, operation);
    to.append(operation.key).append(operation.argument).append(operation.condition.value);
}

mvcc::Operation take_operation(Decoder& from) {
    auto operation = from.fixed<mvcc::Operation>();
    take_view(from, operation.key);
    take_view(from, operation.argument);
    take_view(from, operation.condition.value);
    return operation;
}

void put_command(Bytes& to, const mvcc::Command& command) {
    put_fixed(to, command.conditions.size());
    for (const mvcc::KeyCondition& condition : command.conditions) {
        put_fixed(to, condition);
        to.append(condition.key).append(condition.condition.value);
    }
    put_operations(to, command.operations);
    put_operations(to, command.else_operations);
    put_fixed(to, command.control.has_value());
    if (const auto& control = command.control) {
        put_fixed(to, *control);
        to.append(control->mark).append(control->settled).append(control->note);
    }
}

void take_command(Decoder& from, mvcc::Command& command) {
    command.conditions.resize(from.fixed<std::size_t>());
    for (mvcc::KeyCondition& condition : command.conditions) {
        condition = from.fixed<mvcc::KeyCondition>();
        take_view(from, condition.key);
        take_view(from, condition.condition.value);
    }
    take_operations(from, command.operations);
    take_operations(from, command.else_operations);
    command.control.reset();
    if (from.fixed<bool>()) {
        mvcc::Control& control = command.control.emplace(from.fixed<mvcc::Control>());
        take_view(from, control.mark);
        take_view(from, control.settled);
        take_view(from, control.note);
    }
}

void put_record(Bytes& to, const std::optional<mvcc::Record>& record) {
    put_fixed(to, record);
    if (record) {
        to.append(record->value);
    }
}

std::optional<mvcc::Record> take_record(Decoder& from) {
    auto record = from.fixed<std::optional<mvcc::Record>>();
    if (record) {
        take_view(from, record->value);
    }
    return record;
}

void put_result(Bytes& to, const mvcc::OperationResult& result) {
    put_fixed(to, result);
    to.append(result.text);
    if (result.previous) {
        to.append(result.previous->value);
    }
}

mvcc::OperationResult take_result(Decoder& from) {
    auto result = from.fixed<mvcc::OperationResult>();
    take_view(from, result.text);
    if (result.previous) {
        take_view(from, result.previous->value);
    }
    return result;
}

}  // namespace kvstore::replication
