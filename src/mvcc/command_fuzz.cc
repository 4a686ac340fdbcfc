// Whatever bytes stand in a log: a command or kCorruption. A command is the same when it is encoded
// again, and whatever it asks for leaves a sound shard.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "mvcc/command.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"
#include "mvcc/shard/shard.h"
#include "mvcc/testing/map_engine.h"
#include "mvcc/testing/run_now.h"
#include "mvcc/testing/shard_fixture.h"

namespace {

using kvstore::Bytes;
using kvstore::ByteView;
using kvstore::mvcc::Command;
using kvstore::mvcc::Operation;

// Keeps one input from asking for gigabytes, or for a level of a later program.
bool is_small(const std::vector<Operation>& operations) {
    for (const Operation& operation : operations) {
        if (operation.kind == kvstore::mvcc::OperationKind::kSetRange && operation.delta > 4096) {
            return false;
        }
        if (operation.kind == kvstore::mvcc::OperationKind::kRaiseLevel &&
            operation.delta > kvstore::kNewestLevel.value()) {
            return false;
        }
    }
    return true;
}

void apply_twice(ByteView input, std::uint64_t history_ms) {
    using kvstore::Index;
    kvstore::mvcc::testing::MapEngine engine;
    auto shard =
        kvstore::mvcc::testing::run_now(kvstore::mvcc::Shard::open(&engine, history_ms)).value();
    KVSTORE_ASSERT(shard->apply(Index(1), input, nullptr).ok());
    KVSTORE_ASSERT(shard->apply(Index(2), input, nullptr).ok());
    while (shard->has_sweep_due()) {
        KVSTORE_ASSERT(shard->sweep_compacted(3).ok());
    }
    const auto view = shard->view();
    KVSTORE_ASSERT(kvstore::mvcc::Shard::verify(view.get()).ok());
}

// What programs log needs level 3, and records to edit.
void apply_edits(const Command& command) {
    namespace mvcc = kvstore::mvcc;
    const auto is_edit = [](const Operation& operation) {
        return operation.kind == mvcc::OperationKind::kEdit && operation.lease == 0;
    };
    if (command.control || !command.else_operations.empty() ||
        !std::ranges::all_of(command.operations, is_edit)) {
        return;
    }
    mvcc::testing::ShardFixture fixture;
    fixture.run_one(
        {.kind = mvcc::OperationKind::kRaiseLevel, .delta = mvcc::kCollectionLevel.value()});
    fixture.put("a", "the old value of the key");
    const Command unstamped{.conditions = command.conditions, .operations = command.operations};
    fixture.run(unstamped);
    fixture.run(unstamped);
    // A shard stores headers and pages as they come, so verify() may find those damaged.
    const auto is_of_string = [](const Operation& operation) {
        return mvcc::Edit::unpack(operation.delta).kind == mvcc::ValueKind::kString;
    };
    KVSTORE_ASSERT(fixture.verify().ok() || !std::ranges::all_of(command.operations, is_of_string));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const ByteView input(reinterpret_cast<const char*>(data), size);
    Command command;
    if (!kvstore::mvcc::decode_command(input, command).ok()) {
        return 0;
    }
    Bytes encoded;
    kvstore::mvcc::encode_command(command, encoded);
    Command again;
    KVSTORE_ASSERT(kvstore::mvcc::decode_command(encoded, again).ok());
    Bytes encoded_again;
    kvstore::mvcc::encode_command(again, encoded_again);
    KVSTORE_ASSERT(encoded == encoded_again);
    if (is_small(command.operations) && is_small(command.else_operations)) {
        apply_twice(input, 0);
        apply_twice(input, 1000);
        apply_edits(command);
    }
    return 0;
}
