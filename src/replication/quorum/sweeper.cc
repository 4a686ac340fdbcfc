#include "replication/quorum/sweeper.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {

async::Task<Status> Sweeper::run() {
    const RingHandle ring = slice_.store.state()->ring();
    if (slice_.store.state()->facts().swept != ring->floor.flush) {
        KVSTORE_CO_TRY_OK(co_await trim(storage::Table::kCurrent, slice_.range()));
        const Entry swept{.kind = Entry::Kind::kSwept, .number = ring->floor.flush.raw()};
        co_await slice_.store.apply(swept);
    }
    if (swept_gc_watermark_ms_ != ring->floor.gc_watermark_ms) {
        const TokenRange due{.last = ring->floor.gc_watermark_ms};
        KVSTORE_CO_TRY_OK(co_await trim(storage::Table::kExpiry, due));
        swept_gc_watermark_ms_ = ring->floor.gc_watermark_ms;
    }
    co_return co_await empty_partitions(ring);
}

// A node that still holds the partition gives up no row before it has seen another copy.
async::Task<Status> Sweeper::empty_partitions(RingHandle ring) {
    const NodeId self = slice_.shared.self();
    std::optional<Exchange::Offers> offers;
    for (const TokenRange range : ring->ranges_in(slice_.range())) {
        if (slice_.store.holding(range.first) != Holding::kEmptying) {
            continue;
        }
        const quorum::Partition& partition = ring->partition_of(range.first);
        const auto is_other_member = [&](NodeId node) {
            return node != self && ring->find_member(node) != nullptr;
        };
        if (partition.is_on(self) && !offers) {
            offers = co_await slice_.exchange.ask_for_sums(ring);
        }
        const auto others = offers ? (*offers)[range.first] : std::vector<Exchange::Offer>();
        const auto has_copy = [](const Exchange::Offer& offer) {
            return offer.source.holding >= Holding::kDoubted;
        };
        if (partition.is_on(self) && std::ranges::none_of(others, has_copy)) {
            const std::size_t left = partition.readers().count(is_other_member);
            if (left == 0) {
                co_await slice_.set_holding(partition.epoch, range.first, Holding::kDoubted, 0);
            } else if (slice_.exchange.accepts_loss() && others.size() == left) {
                // It keeps its rows, and is no copy for which another node gives up its own.
                co_await slice_.set_holding(partition.epoch, range.first, Holding::kFilling, 0);
            }
            continue;
        }
        KVSTORE_CO_TRY_OK(slice_.store.health());
        if (slice_.store.state()->ring()->epoch_of(range) == partition.epoch) {
            KVSTORE_CO_TRY_OK(co_await trim(storage::Table::kCurrent, range));
            const Holding next = partition.is_on(self) ? Holding::kFilling : Holding::kNone;
            co_await slice_.set_holding(partition.epoch, range.first, next, 0);
        }
    }
    co_return Status();
}

async::Task<Status> Sweeper::trim(storage::Table table, TokenRange range) {
    const std::size_t skipped = table == storage::Table::kExpiry ? sizeof(std::uint64_t) : 0;
    for (Bytes from = quorum::place_of(range.first); !from.empty();) {
        std::vector<Bytes> entries;
        Store::ViewWork work = [&](storage::View& view) {
            const std::unique_ptr<storage::Cursor> cursor = view.cursor(table);
            std::size_t bytes = 0;
            for (cursor->seek(std::exchange(from, {}));
                 cursor->valid() && quorum::token_in(cursor->key()) <= range.last;
                 cursor->next()) {
                if (entries.size() == kPageRows || bytes >= kPageBytes) {
                    from = cursor->key();
                    break;
                }
                bytes += cursor->key().size() + cursor->value().size();
                entries.push_back(encode_entry(
                    {.kind = Entry::Kind::kTrim, .place = cursor->key().substr(skipped)}));
            }
            return cursor->status();
        };
        KVSTORE_CO_TRY_OK(co_await slice_.store.read(std::move(work)));
        const bool is_done = co_await slice_.store.apply_all(std::move(entries));
        if (!is_done) {
            co_return not_ready_status();
        }
    }
    co_return Status();
}

}  // namespace kvstore::replication::slices
