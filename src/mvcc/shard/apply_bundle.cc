// Applies the commands of a bundle.
//
// A bundle is small, but the records that it replaces may be large. It then pauses between two
// commands, like a long delete between two slices, so that their memory and history stay bounded.
#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "mvcc/apply/internal/applier.h"
#include "mvcc/cost_limit.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/shard/shard.h"

namespace kvstore::mvcc {
namespace {

// Records that one slice brings into memory.
constexpr std::size_t kFetchedBytesMax = 16U << 20U;

Status malformed_bundle() {
    return {Code::kCorruption, "malformed bundle of commands"};
}

Status skip_commands(BundleReader& reader, std::size_t count) {
    for (BundledCommand skipped; count > 0; --count) {
        if (!reader.read({&skipped, 1})) {
            return malformed_bundle();
        }
    }
    return {};
}

}  // namespace

Status Shard::apply_bundle(Index index, ByteView encoded, ApplySink* sink, std::size_t count_max) {
    BundleReader reader(encoded);
    if (reader.left() == 0) {
        return note_applied(index, malformed_bundle());
    }
    if (!allows(kBundleLevel)) {
        for (std::size_t i = 0; i < reader.left(); ++i) {
            applier_->refuse_above(kBundleLevel, sink);
        }
        return note_applied(index, {});
    }
    const ShardState before = state_;
    bundled_left_ = reader.left();
    const Status applied = apply_commands(reader, sink, count_max);
    if (!applied.ok() || reader.left() == 0) {
        return note_applied(index, applied);
    }
    paused_bundle_ = std::make_unique<PausedBundle>(PausedBundle{.before = before,
                                                                 .index = index,
                                                                 .sink = sink,
                                                                 .reader = reader,
                                                                 .count_max = reader.left()});
    paused_bundle_->reader.move_to(&paused_bundle_->bytes);
    return {};
}

// Applies at most `count_max` commands, and moves `reader` behind those that it has applied.
Status Shard::apply_commands(BundleReader& reader, ApplySink* sink, std::size_t count_max) {
    internal::RecordWriter& writer = applier_->writer();
    const bool may_pause = applier_->has_slices();
    const std::uint64_t bytes_end =
        may_pause ? writer.written_bytes() + applier_->slice_bounds().bytes_max : UINT64_MAX;
    PlainPuts plain;
    const std::size_t left_end = reader.left() - std::min(count_max, reader.left());
    while (reader.left() > left_end) {
        const BundleReader before = reader;
        const std::size_t wanted = std::min(storage::kRunKeysMax, reader.left() - left_end);
        const std::size_t count = ledger_->takes_any_write() ? reader.read_puts(plain, wanted) : 0;
        std::size_t done = 0;
        if (count == 0) {
            KVSTORE_TRY(done, apply_run(reader, sink, wanted, bytes_end));
        } else {
            engine_.hint_all(std::span(plain.keys).first(count));
            do {
                stored_ = false;  // an outcome may have taken a view
                --bundled_left_;
                KVSTORE_TRY_OK(
                    writer.apply_put(plain.stamp, plain.keys[done], plain.values[done], sink));
            } while (++done < count && writer.written_bytes() < bytes_end);
        }
        if (writer.written_bytes() >= bytes_end) [[unlikely]] {
            reader = before;
            return skip_commands(reader, done);
        }
        if (may_pause && is_history_behind()) {
            break;
        }
    }
    return {};
}

// Reads `count` commands of any kind. Returns: how many it has applied until `bytes_end`.
Result<std::size_t> Shard::apply_run(BundleReader& reader,
                                     ApplySink* sink,
                                     std::size_t count,
                                     std::uint64_t bytes_end) {
    std::array<BundledCommand, storage::kRunKeysMax> room;
    std::array<ByteView, storage::kRunKeysMax> keys;
    const auto commands = std::span(room).first(count);
    if (!reader.read(commands)) {
        return malformed_bundle();
    }
    std::ranges::transform(commands, keys.begin(), &BundledCommand::first_key);
    engine_.hint_all(std::span(keys).first(count));
    std::size_t done = 0;
    do {
        const BundledCommand& command = commands[done];
        stored_ = false;
        --bundled_left_;
        KVSTORE_TRY_OK(command.encoded.empty()
                           ? applier_->apply(command.stamp, command.operation, sink)
                           : applier_->apply(command.encoded, sink, /*unfinished=*/nullptr));
    } while (++done < count && applier_->writer().written_bytes() < bytes_end);
    return done;
}

async::Task<Status> Shard::apply_bundle_slice() {
    const Index index = paused_bundle_->index;
    const std::size_t count = std::min(paused_bundle_->count_max, paused_bundle_->reader.left());
    if (!engine_.is_resident()) {
        std::vector<Bytes> keys;
        collect_keys(paused_bundle_->reader, count, keys);
        // A command needs at least one record in memory, however large it is.
        const std::size_t command_bytes_max = keys.size() == 1 ? SIZE_MAX : prefetch_bytes_max({});
        add_stamp_keys(ledger_->links, /*first=*/0, keys);
        const Status fetched = co_await engine_.prefetch_to_write(
            std::move(keys), count > 1 ? kFetchedBytesMax : command_bytes_max);
        if (fetched.code() == Code::kTooLarge && count > 1) {
            paused_bundle_->count_max = std::max<std::size_t>(count / 4, 1);
            co_return Status();
        }
        if (!fetched.ok() && fetched.code() != Code::kTooLarge) {
            co_return note_applied(index, fetched);
        }
    }
    // Outcomes may read the shard, so it must not count as in a command meanwhile.
    std::unique_ptr<PausedBundle> bundle = std::move(paused_bundle_);
    const Status applied = apply_commands(bundle->reader, bundle->sink, count);
    if (applied.ok() && bundle->reader.left() == 0) {
        co_return note_applied(index, {});
    }
    bundle->count_max = 2 * count;
    paused_bundle_ = std::move(bundle);
    co_return applied.ok() ? Status() : note_applied(index, applied);
}

}  // namespace kvstore::mvcc
