#include "feeds/link/page_reader.h"

#include <algorithm>

#include "feeds/read/key_states.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {

async::Task<Result<PageReader::Piece>> PageReader::read(Query query) {
    constexpr std::size_t kScanBytes = 1U << 20U;
    constexpr std::size_t kScanRows = 8192;
    Bytes from;
    Bytes end;
    mvcc::make_page_key(query.key, {.id = query.id, .number = query.first_page}, from);
    mvcc::make_page_key(query.key, {.id = query.id, .number = UINT64_MAX}, end);
    Piece piece;
    for (; from < end; from = held_.to) {
        if (held_.shard != query.shard || held_.revision != query.revision || from < held_.from ||
            from >= held_.to) {
            KVSTORE_CO_TRY(const kv::ShardHandle shard, find_shard(kv_, query.shard));
            const Bytes to =
                query.reads_ahead ? mvcc::pages_of(query.key, shard->range_end()).to : end;
            mvcc::ScanRequest request{.from = from,
                                      .to = to,
                                      .limit = kScanRows,
                                      .bytes_max = kScanBytes,
                                      .as_of = query.revision};
            KVSTORE_CO_TRY(mvcc::ScanPage page,
                           co_await read_hidden_rows(&kv_, query.shard, std::move(request)));
            held_ = {.shard = query.shard,
                     .revision = query.revision,
                     .from = from,
                     .to = page.has_more ? page.next : to,
                     .rows = std::move(page.rows)};
        }
        for (auto row = std::ranges::lower_bound(held_.rows, from, {}, &mvcc::ScanRow::key);
             row != held_.rows.end() && row->key < end;
             ++row) {
            const std::uint64_t number = mvcc::address_of(row->key).number;
            if (!piece.pages.empty() && piece.bytes >= query.bytes_max) {
                piece.next_page = number;
                co_return piece;
            }
            piece.bytes += row->key.size() + row->value.size();
            piece.pages.emplace_back(number, row->value);
        }
    }
    co_return piece;
}

}  // namespace kvstore::feeds
