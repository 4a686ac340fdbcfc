#include "replication/quorum/scan.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "replication/quorum/slice.h"

namespace kvstore::replication::slices {
namespace {

// A replica looks at no more rows in one step, whether or not they match.
constexpr std::size_t kExaminedMax = 4 * kPageRows;
// Rows that no cursor can part go into one page, up to this size.
constexpr std::size_t kScanBytesMax = 48U << 20U;
// For one replica, before the next is asked. It doubles when too few have answered.
constexpr Duration kScanTimeout = std::chrono::milliseconds(600);
constexpr Duration kScanPause = std::chrono::milliseconds(20);

// The roundest token above `last` and up to `next`, so a cursor tells little of the keys beside it.
// Nullopt: no cursor lies between them.
std::optional<Token> find_border(Token last, Token next) {
    const Token differing = std::bit_floor(last ^ next);
    return differing >> kCursorShift == 0 ? std::nullopt : std::optional(next & ~(differing - 1));
}

Status read_matching(const storage::View& view,
                     const Parcel& question,
                     const quorum::Floor& floor,
                     Parcel& reply) {
    TokenRange& range = reply.ranges.emplace_back(question.ranges.front());
    const std::unique_ptr<storage::Cursor> cursor = view.cursor(storage::Table::kCurrent);
    std::size_t examined = 0;
    std::size_t values = 0;
    std::size_t bytes = 0;
    Token last = range.first;
    for (cursor->seek(quorum::place_of(range.first));
         cursor->valid() && quorum::token_in(cursor->key()) <= range.last;
         cursor->next()) {
        const Token token = quorum::token_in(cursor->key());
        const std::optional<Token> border = find_border(std::exchange(last, token), token);
        const bool is_full = ++examined > kExaminedMax || values >= question.numbers[0] ||
                             bytes >= std::min<std::uint64_t>(question.numbers[1], kPageBytes);
        if (is_full && border && examined > 1) {
            range.last = *border - 1;
            break;
        }
        const ByteView key = cursor->key().substr(quorum::kTokenSize);
        if (key < question.from || (!question.to.empty() && key >= question.to)) {
            continue;
        }
        std::optional<Row> row = quorum::decode_row(cursor->value());
        if (!row) {
            return unreadable("a row");
        }
        quorum::trim(*row, floor);
        if (!row->is_absent()) {
            row->value = question.numbers[2] != 0 ? row->value : ByteView();
            reply.items.push_back({.place = Bytes(cursor->key()), .row = quorum::encode_row(*row)});
            values += quorum::is_live(*row, question.numbers[3]) ? 1U : 0U;
            bytes += key.size() + reply.items.back().row.size();
        }
        if (bytes > kScanBytesMax) {
            return {Code::kTooLarge, "too many keys have the same hash for one page of a scan"};
        }
    }
    return cursor->status();
}

// From `from` to the end of the partitions behind it that have the same readers.
TokenRange reach_of(const quorum::Ring& ring, Token from, Token last) {
    TokenRange reach{.first = from, .last = from};
    for (const TokenRange range : ring.ranges_in({.first = from, .last = last})) {
        if (ring.partition_of(range.first).readers() != ring.partition_of(from).readers()) {
            break;
        }
        reach.last = range.last;
    }
    return reach;
}

Scanned merge_pages(const std::vector<Parcel>& pages, const ScanStep& step, std::uint64_t now_ms) {
    const Token end = pages.back().ranges.front().last;
    std::map<ByteView, Row> rows;
    for (const Parcel& page : pages) {
        for (const Item& item : page.items) {
            if (quorum::token_in(item.place) <= end) {
                quorum::merge(rows[item.place], quorum::decode_row(item.row).value_or(Row()));
            }
        }
    }
    Scanned scanned{.rows = {}, .next = end + 1};
    Token last = step.from;
    for (const auto& [place, row] : rows) {
        std::optional<quorum::Shown> shown = quorum::show(row, now_ms);
        if (!shown) {
            continue;
        }
        const Token token = quorum::token_in(place);
        const std::optional<Token> border = find_border(std::exchange(last, token), token);
        if (border && scanned.rows.size() >= step.rows_max) {
            scanned.next = *border;
            break;
        }
        if (!step.wants_values) {
            shown->value.clear();
        }
        scanned.rows.emplace_back(place.substr(quorum::kTokenSize), *std::move(shown));
    }
    return scanned;
}

}  // namespace

async::Task<Result<Scanned>> scan_step(Slice* slice, ScanStep step) {
    const MonotonicTime end = std::min(step.deadline.at, slice->now() + kRequestTimeout);
    for (Duration timeout = kScanTimeout;; timeout = std::min(2 * timeout, kRequestTimeout)) {
        KVSTORE_CO_TRY_OK(slice->check_serves());
        const RingHandle ring = slice->ring();
        const std::uint64_t now_ms = slice->shared.now_ms();
        Parcel question{
            .kind = Parcel::Kind::kScan,
            .from = step.first_key,
            .to = step.end_key,
            .ranges = {reach_of(*ring, step.from, slice->range().last)},
            .numbers = {step.rows_max, step.bytes_max, step.wants_values ? 1U : 0U, now_ms}};
        quorum::Tally tally =
            quorum::tally_read(ring->partition_of(step.from), step.level, [slice](NodeId node) {
                return slice->shared.peers.is_connected(node);
            });
        std::vector<Parcel> pages;
        for (const NodeId reader : slice->readers_by_speed(step.from)) {
            question.epoch = ring->epoch_of(question.ranges.front());
            const async::Deadline deadline{.at = std::min(end, slice->now() + timeout)};
            Result<Parcel> page = co_await slice->ask(reader, question, deadline);
            if (page.status().code() == Code::kTooLarge) {
                co_return page.status();
            }
            if (page.ok() && page->ranges.size() == 1 &&
                question.ranges.front().contains(page->ranges.front())) {
                question.ranges = page->ranges;  // the next one need not read further
                pages.push_back(*std::move(page));
            }
            if (pages.size() == tally.needed) {
                co_return merge_pages(pages, step, now_ms);
            }
        }
        if (!tally.is_enough() || slice->now() + kScanPause >= end) {
            tally.answered = static_cast<std::uint32_t>(pages.size());
            co_return Status(Code::kUnavailable, too_few_text(tally, step.level));
        }
        co_await slice->shared.env.clock.sleep(kScanPause);
    }
}

async::Task<Result<Parcel>> answer_scan(Slice* slice, const Parcel* question) {
    if (question->ranges.size() != 1 || question->numbers.size() != 4) {
        co_return malformed_question();
    }
    if (slice->replica.judge_read(question->ranges.front(), question->epoch) != Verdict::kDone) {
        co_return not_ready_status();
    }
    const quorum::Floor floor = slice->store.state()->ring()->floor;
    Parcel reply;
    Store::ViewWork work = [question, &floor, &reply](storage::View& view) {
        return read_matching(view, *question, floor, reply);
    };
    KVSTORE_CO_TRY_OK(co_await slice->store.read(std::move(work)));
    co_return reply;
}

}  // namespace kvstore::replication::slices
