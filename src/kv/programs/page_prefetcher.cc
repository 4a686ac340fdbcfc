#include "kv/programs/page_prefetcher.h"

#include <utility>
#include <vector>

#include "kv/shard/key_requests.h"
#include "mvcc/page_key.h"

namespace kvstore::kv {
namespace {

// Enough for a command on one element of a large collection.
constexpr std::size_t kSinglePageReadsMax = 16;
constexpr std::size_t kPageBlockBytesMax = 2U << 20U;
// A program that looks up scattered elements uses few pages of each block. So each page that was
// useful allows some more unused ones.
constexpr std::size_t kUnusedPagesFirst = 2048;
constexpr std::size_t kUnusedPagesPerHit = 64;
constexpr std::size_t kUnusedPageBytesMax = 32U << 20U;

}  // namespace

async::Task<std::optional<OwnedRecord>> PagePrefetcher::take(ByteView page_key) {
    if (pages_.contains(page_key)) {
        ++hit_count_;
    } else {
        co_await read_block(page_key);
    }
    const auto found = pages_.find(page_key);
    if (found == pages_.end()) {
        co_return std::nullopt;
    }
    bytes_ -= found->first.size() + found->second.value.size();
    co_return std::move(pages_.extract(found).mapped());
}

async::Task<void> PagePrefetcher::read_block(ByteView page_key) {
    const std::optional<mvcc::PageName> name = mvcc::parse_page_key(page_key);
    if (!name || keyspace_.is_dropped()) {
        co_return;
    }
    Collection& collection = collections_[name->address.id];
    if (++collection.miss_count <= kSinglePageReadsMax || collection.block_pages <= 1 ||
        pages_.size() >= kUnusedPagesFirst + (hit_count_ * kUnusedPagesPerHit) ||
        bytes_ >= kUnusedPageBytesMax) {
        co_return;
    }
    std::vector<Bytes> keys(collection.block_pages);
    std::uint64_t number = name->address.number / keys.size() * keys.size();
    for (Bytes& key : keys) {
        mvcc::make_page_key(name->owner, {.id = name->address.id, .number = number++}, key);
    }
    GetKeys lookup{.keys = keys, .values_bytes_max = kPageBlockBytesMax};
    auto records = co_await reader_.read(context_, keyspace_.shard_of(page_key), std::move(lookup));
    if (!records.ok()) {
        collection.block_pages /= 4;  // most likely, its elements are large
        co_return;
    }
    for (std::size_t i = 0; i < keys.size(); ++i) {
        if (std::optional<OwnedRecord>& page = (*records)[i]; page && !pages_.contains(keys[i])) {
            bytes_ += keys[i].size() + page->value.size();
            pages_.emplace(std::move(keys[i]), *std::move(page));
        }
    }
}

}  // namespace kvstore::kv
