#include "kv/tables/past_hash.h"

#include <algorithm>
#include <utility>

#include "collection/header.h"
#include "kv/shard/key_requests.h"
#include "kv/types/lineage.h"
#include "mvcc/page_key.h"
#include "mvcc/table/definitions.h"
#include "mvcc/table/page_sources.h"

namespace kvstore::kv {
namespace {

// Pages have hashes and links beside their fields.
constexpr std::size_t kPastPageBytesMax = 8 * mvcc::kTableHashBytesMax;

}  // namespace

async::Task<Result<std::optional<Bytes>>> read_packed_hash(ShardClient* reader,
                                                           CallContext context,
                                                           KeyspaceHandle keyspace,
                                                           const mvcc::ScanRow* past,
                                                           Revision as_of) {
    if (collection::next_deadline_of(past->value) != 0 ||
        collection::length_of(past->value) > mvcc::kTableHashBytesMax / 2) {
        co_return std::optional<Bytes>();
    }
    auto loading = load_past_pages(
        reader, std::move(context), std::move(keyspace), past, as_of, kPastPageBytesMax);
    KVSTORE_CO_TRY(mvcc::LoadedPages pages, co_await std::move(loading));
    co_return pages.bytes() <= kPastPageBytesMax ? mvcc::pack_hash(past->value, pages)
                                                 : std::nullopt;
}

async::Task<Result<mvcc::LoadedPages>> load_past_pages(ShardClient* reader,
                                                       CallContext context,
                                                       KeyspaceHandle keyspace,
                                                       const mvcc::ScanRow* past,
                                                       Revision as_of,
                                                       std::size_t bytes_max) {
    context.loan = nullptr;  // no page stays until the response is sent
    mvcc::LoadedPages pages;
    const mvcc::PageRange range =
        mvcc::pages_of_collection(past->key, collection::id_of(past->value));
    // A transaction over shards may count at a moment, and still be later than its revision.
    mvcc::ScanRequest request{.from = range.from,
                              .to = range.to,
                              .limit = 2000,
                              .bytes_max = 2 * mvcc::kTableHashBytesMax,
                              .as_of = std::max(as_of, past->record.mod_revision),
                              .shows_pages = true};
    KVSTORE_CO_TRY(const ShardHandle shard,
                   shard_at_revision(*keyspace, past->key, &request.as_of));
    for (bool has_more = true; has_more && pages.bytes() <= bytes_max;) {
        ScanRange page_read{request};
        KVSTORE_CO_TRY(mvcc::ScanPage found,
                       co_await reader->read(context, shard, std::move(page_read)));
        for (const mvcc::ScanRow& page : found.rows) {
            pages.keep(page.key, page.value);
        }
        has_more = found.has_more;
        request.from = std::move(found.next);
    }
    co_return pages;
}

}  // namespace kvstore::kv
