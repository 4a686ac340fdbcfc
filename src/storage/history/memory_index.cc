#include "storage/history/memory_index.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace kvstore::storage::history {
namespace {

constexpr std::size_t kRowsPerBlock = 16;
constexpr std::size_t kBlocksPerGroup = 64;

}  // namespace

void IndexRun::Bounds::add(const Lifetime& lifetime) {
    born_min = std::min(born_min, lifetime.born);
    ended_max = std::max(ended_max, lifetime.ended);
}

IndexRun::IndexRun(IndexBuilder builder) : row_count_(builder.size()) {
    builder.sort();
    blocks_.reserve((builder.size() + kRowsPerBlock - 1) / kRowsPerBlock);
    for (std::size_t row = 0; row < builder.size(); ++row) {
        const bool begins_block = row % kRowsPerBlock == 0;
        if (begins_block) {
            blocks_.push_back({.offset = bytes_.size()});
        }
        if (row % (kRowsPerBlock * kBlocksPerGroup) == 0) {
            groups_.emplace_back();
        }
        const Lifetime& lifetime = builder.lifetime(row);
        put_lifetime(
            bytes_, begins_block ? ByteView() : builder.key(row - 1), builder.key(row), lifetime);
        blocks_.back().bounds.add(lifetime);
        groups_.back().add(lifetime);
    }
    bytes_.shrink_to_fit();
}

ByteView IndexRun::bytes_of(std::size_t block) const {
    const std::size_t end = block + 1 < blocks_.size() ? blocks_[block + 1].offset : bytes_.size();
    return ByteView(bytes_).substr(blocks_[block].offset, end - blocks_[block].offset);
}

ByteView IndexRun::first_key(const Block& block) const {
    Decoder from(ByteView(bytes_).substr(block.offset));
    from.varint();  // it shares no bytes
    return from.length_prefixed();
}

IndexRun::Cursor IndexRun::find(const PastQuery& query) const {
    const auto count_before = [this](ByteView key) {
        const auto found = std::ranges::lower_bound(
            blocks_, key, {}, [this](const Block& block) { return first_key(block); });
        return static_cast<std::size_t>(found - blocks_.begin());
    };
    if (groups_.size() == 1 && !groups_.front().includes(query.at)) {
        return {};
    }
    return {.begin = std::max<std::size_t>(count_before(query.from), 1) - 1,
            .end = query.to.empty() ? blocks_.size() : count_before(query.to)};
}

std::size_t IndexRun::search(Cursor& cursor,
                             std::size_t blocks_max,
                             std::uint64_t file,
                             Selection& selection) const {
    const PastQuery& query = selection.query();
    LifetimeVisitor offer = [&](ByteView key, const Lifetime& lifetime) {
        selection.offer(key, lifetime, file);
    };
    std::size_t offered = 0;
    while (cursor.begin < cursor.end && offered < blocks_max) {
        const std::size_t block = query.is_reverse ? --cursor.end : cursor.begin++;
        const std::size_t group = block / kBlocksPerGroup;
        if (!groups_[group].includes(query.at)) {
            (query.is_reverse ? cursor.end : cursor.begin) =
                (query.is_reverse ? group : group + 1) * kBlocksPerGroup;
            continue;
        }
        if (!blocks_[block].bounds.includes(query.at)) {
            continue;
        }
        const std::optional<ByteView> last = block + 1 < blocks_.size()
                                                 ? std::optional(first_key(blocks_[block + 1]))
                                                 : std::nullopt;
        if (!selection.wants(first_key(blocks_[block]), last)) {
            break;
        }
        const Status visited = visit_lifetimes(bytes_of(block), offer);
        KVSTORE_ASSERT(visited.ok());
        ++offered;
    }
    return offered;
}

void IndexRun::copy_to(IndexBuilder& builder) const {
    LifetimeVisitor add = [&builder](ByteView key, const Lifetime& lifetime) {
        builder.add(key, lifetime);
    };
    const Status visited = visit_lifetimes(bytes_, add);
    KVSTORE_ASSERT(visited.ok());
}

std::uint64_t IndexRun::memory_bytes() const {
    return sizeof(IndexRun) + bytes_.capacity() + (blocks_.capacity() * sizeof(Block)) +
           (groups_.capacity() * sizeof(Bounds));
}

void MemoryIndex::add(IndexBuilder builder) {
    if (builder.size() == 0) {
        return;
    }
    for (const std::size_t rows = rows_to_sort(builder.size()); builder.size() < rows;) {
        runs.back()->copy_to(builder);
        runs.pop_back();
    }
    runs.push_back(std::make_shared<const IndexRun>(std::move(builder)));
}

std::size_t MemoryIndex::rows_to_sort(std::size_t rows) const {
    for (auto run = runs.rbegin(); run != runs.rend() && (*run)->row_count() <= 2 * rows; ++run) {
        rows += (*run)->row_count();
    }
    return rows;
}

std::uint64_t MemoryIndex::memory_bytes() const {
    std::uint64_t bytes = sizeof(MemoryIndex);
    for (const auto& run : runs) {
        bytes += run->memory_bytes();
    }
    return bytes;
}

}  // namespace kvstore::storage::history
