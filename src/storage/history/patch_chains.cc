#include "storage/history/patch_chains.h"

#include <algorithm>

#include "base/assert.h"
#include "base/hash.h"
#include "storage/planted_bugs.h"

namespace kvstore::storage::history {
namespace {

// A chain ends when its reader would handle so many times the size of the record.
constexpr std::uint64_t kReadFactorMax = 16;
// Moving bytes in memory is so much faster than reading and parsing them.
constexpr std::uint64_t kMoveDivisor = 4;

}  // namespace

void PatchChains::begin(const Entry& entry, std::uint64_t offset) {
    by_key_hash_[hash64(entry.key, salt_)] = {
        .newest = entry.revision, .base = entry.revision, .base_offset = offset};
}

std::optional<Revision> PatchChains::extend(const Entry& entry,
                                            Splices splices,
                                            std::uint64_t offset) {
    const auto found = by_key_hash_.find(hash64(entry.key, salt_));
    if (found == by_key_hash_.end() || found->second.newest != entry.born) {
        return std::nullopt;
    }
    Chain& chain = found->second;
    KVSTORE_ASSERT(chain.base_offset <= offset);
    const Revision base = chain.base;
    chain.newest = entry.revision;
    if (splices.empty() || planted_bug(bugs::kHistorySkipsPatch)) {
        return base;
    }
    chain.read_bytes += step_bytes_ + std::min(offset - chain.base_offset, span_bytes_);
    for (const Splice& splice : splices) {
        const std::uint64_t behind = entry.replaced.size() - splice.offset - splice.size;
        chain.read_bytes += splice.size != splice.bytes.size() ? behind / kMoveDivisor : 0;
    }
    chain.base = entry.revision;
    chain.base_offset = offset;
    return chain.read_bytes <= kReadFactorMax * entry.replaced.size() ? std::optional(base)
                                                                      : std::nullopt;
}

std::uint64_t PatchChains::memory_bytes() const {
    constexpr std::size_t kNodeBytes = sizeof(Chain) + (3 * sizeof(std::uint64_t));
    return by_key_hash_.size() * kNodeBytes;
}

}  // namespace kvstore::storage::history
