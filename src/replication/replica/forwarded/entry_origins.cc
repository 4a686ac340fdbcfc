#include "replication/replica/forwarded/entry_origins.h"

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::replication {
namespace {

constexpr std::uint64_t kOriginHasGap = 1;
constexpr std::uint64_t kOriginIsProgram = 2;
constexpr std::size_t kOriginRunBytesMax = 6 * kVarintBytesMax;

}  // namespace

void EntryOrigins::add(std::size_t position, const CommandOrigin& origin) {
    const SenderProgress& sender = *origin.sender;
    if (!runs_.empty()) {
        OriginRun& last = runs_.back();
        KVSTORE_ASSERT(position >= last.position + last.count);
        if (position == last.position + last.count && sender.id == last.sender &&
            origin.sequence == last.sequence + last.count && sender.has_gap() == last.has_gap &&
            origin.is_program == last.is_program) {
            ++last.count;
            return;
        }
    }
    runs_.push_back({.position = position,
                     .count = 1,
                     .sender = sender.id,
                     .sequence = origin.sequence,
                     .acknowledged = sender.acknowledged,
                     .has_gap = sender.has_gap(),
                     .is_program = origin.is_program});
}

raft::Payload EntryOrigins::seal(PayloadArena& arena, ByteView command) {
    if (runs_.empty()) {
        return arena.seal(command);
    }
    char* const begin =
        arena.reserve(kOriginsHeadSize + (runs_.size() * kOriginRunBytesMax) + command.size())
            .data();
    char* const first_run = begin + kOriginsHeadSize;
    char* end = first_run;
    for (const OriginRun& run : runs_) {
        store_fixed(end, run.sender);
        end += sizeof(run.sender);
        const std::uint64_t flags =
            (run.has_gap ? kOriginHasGap : 0) | (run.is_program ? kOriginIsProgram : 0);
        for (const std::uint64_t field :
             {run.position, run.count, run.sequence, run.acknowledged, flags}) {
            end = store_varint(end, field);
        }
    }
    runs_.clear();
    KVSTORE_ASSERT(end - first_run <= UINT16_MAX);
    *begin = kOriginsTag;
    store_fixed(begin + 1, static_cast<std::uint16_t>(end - first_run));
    return arena.seal_reserved({begin, store_bytes(end, command)});
}

bool decode_origins(ByteView origins, std::size_t command_count, std::vector<OriginRun>& runs) {
    runs.clear();
    std::uint64_t end = 0;
    for (Decoder from(origins); !from.at_end();) {
        OriginRun& run = runs.emplace_back();
        run.sender = from.fixed<std::uint64_t>();
        run.position = from.varint();
        run.count = from.varint();
        run.sequence = from.varint();
        run.acknowledged = from.varint();
        const std::uint64_t flags = from.varint();
        run.has_gap = (flags & kOriginHasGap) != 0;
        run.is_program = (flags & kOriginIsProgram) != 0;
        if (!from.ok() || flags > (kOriginHasGap | kOriginIsProgram) || run.position < end ||
            run.position >= command_count || run.count == 0 ||
            run.count > command_count - run.position) {
            return false;
        }
        end = run.position + run.count;
    }
    return true;
}

}  // namespace kvstore::replication
