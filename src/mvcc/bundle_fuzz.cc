// Any bytes with the head of a bundle. A malformed one gives kCorruption before its last outcome.
// Any other does the same as its commands in one log entry each, and leaves a sound shard.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/assert.h"
#include "mvcc/bundle.h"
#include "mvcc/testing/bundles.h"
#include "mvcc/testing/shard_fixture.h"

namespace kvstore::mvcc {
namespace {

struct SplitBundle {
    std::vector<Bytes> commands;
    bool is_malformed = false;
};

// Nullopt: it holds a command that no leader puts into a bundle.
std::optional<SplitBundle> split_bundle(ByteView bundle) {
    // The shard raises each stamp above the one before, which must not overflow.
    constexpr Version kStampMax(UINT64_MAX / 2);
    BundleReader reader(bundle);
    SplitBundle split{.commands = {}, .is_malformed = reader.left() == 0};
    while (reader.left() > 0) {
        BundledCommand next;
        if (!reader.read({&next, 1})) {
            split.is_malformed = true;
            break;
        }
        Bytes& encoded = split.commands.emplace_back(next.encoded);
        if (encoded.empty()) {
            encode_command(next.stamp, next.operation, encoded);
        }
        Command command;
        if (is_bundle(encoded) || (decode_command(encoded, command).ok() &&
                                   (!may_be_bundled(command) || command.stamp > kStampMax))) {
            return std::nullopt;
        }
    }
    return split;
}

Status apply_entries(testing::ShardFixture& fixture,
                     const std::vector<Bytes>& entries,
                     ApplySink* sink) {
    fixture.run_one({.kind = OperationKind::kRaiseLevel, .delta = kBundleLevel.value()});
    Shard& shard = fixture.shard();
    for (const Bytes& entry : entries) {
        KVSTORE_TRY_OK(shard.apply(shard.applied_index().next(), entry, sink));
        while (shard.is_in_command()) {
            KVSTORE_TRY_OK(testing::run_now(shard.apply_slice()));
        }
    }
    return shard.finish_batch();
}

void check_bundle(ByteView bundle) {
    const std::optional<SplitBundle> split = split_bundle(bundle);
    if (!split) {
        return;
    }
    testing::ShardFixture bundled;
    // The size also decides where it pauses, and whether its records are fetched.
    bundled.shard().delete_in_slices({.bytes_max = 1 + (bundle.size() % 8 * 20)});
    bundled.engine().set_resident(bundle.size() % 3 != 0);
    testing::OutcomeLog told;
    const Status applied = apply_entries(bundled, {Bytes(bundle)}, &told);
    if (!applied.ok()) {
        KVSTORE_ASSERT(applied.code() == Code::kCorruption);
        KVSTORE_ASSERT(told.outcomes.size() < std::max<std::size_t>(command_count(bundle), 1));
    }
    if (split->is_malformed) {
        KVSTORE_ASSERT(!applied.ok());
        return;
    }
    testing::ShardFixture single;
    testing::OutcomeLog expected;
    KVSTORE_ASSERT(apply_entries(single, split->commands, &expected).code() == applied.code());
    KVSTORE_ASSERT(told.outcomes == expected.outcomes);
    if (applied.ok()) {
        KVSTORE_ASSERT(bundled.state().whole_digest() == single.state().whole_digest());
        KVSTORE_ASSERT(bundled.verify().ok());
    }
}

}  // namespace
}  // namespace kvstore::mvcc

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    if (kvstore::mvcc::is_bundle(input)) {
        kvstore::mvcc::check_bundle(input);
    }
    return 0;
}
