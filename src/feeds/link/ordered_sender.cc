#include "feeds/link/ordered_sender.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/coding.h"
#include "base/hash.h"
#include "collection/header.h"
#include "collection/restored_header.h"
#include "mvcc/link/copy_writer.h"

namespace kvstore::feeds {
namespace {

// How often the copy learns the age of its data, with and without changes.
constexpr Duration kBusyAgeInterval = std::chrono::seconds(1);
constexpr Duration kIdleAgeInterval = std::chrono::seconds(5);
// A collection is read into its row if it fits into one chunk, until a group has read so much.
constexpr std::size_t kReadIntoRowsBytesMax = 2U << 20U;
// A large command is sent in parts from here on. One more delivery must still fit.
constexpr std::size_t kGatheredCostMax = 24U << 20U;
constexpr std::size_t kGatheredRowsMax = 60'000;

Result<mvcc::WholeCollection> with_id(const PendingRow& pending, std::uint64_t id) {
    std::optional<Bytes> header = collection::restored_header(pending.row.value, id);
    if (!header) {
        return cannot_cross(Code::kCorruption, pending.row.key, "has an unreadable collection");
    }
    return mvcc::WholeCollection{.header = *std::move(header)};
}

}  // namespace

OrderedSender::OrderedSender(kv::Kv& kv,
                             std::unique_ptr<Subscription> subscription,
                             const LinkRecord& link,
                             CopyCursor cursor,
                             Upstream upstream)
    : Sender(std::move(subscription), link),
      kv_(kv),
      definition_(link.definition),
      cursor_(std::move(cursor)),
      upstream_(upstream),
      next_chunk_((kv.env().entropy.next() << 32U) | 1U),
      noted_at_(kv.env().clock.now()),
      pages_(kv) {
    const FeedPosition start = this->subscription().position();
    if (cursor_.generation != start.generation) {
        cursor_ = {.chunk = cursor_.chunk,
                   .link_id = link.id,
                   .generation = start.generation,
                   .position = start.text(),
                   .source_ms = std::min(start.copy_began_ms, upstream.source_ms),
                   .upstream = upstream.id == Upstream::kNone ? Upstream::kNone : 0};
    }
    resumed_ = cursor_.staged;
    if (Result<FeedPosition> end = FeedPosition::parse(cursor_.torn_until); end.ok()) {
        whole_until_ = *std::move(end);
    }
}

async::Task<Result<std::optional<Chunk>>> OrderedSender::next() {
    if (!group_.is_complete) {
        KVSTORE_CO_TRY_OK(co_await note_present_if_due());
        Delivery delivery;
        KVSTORE_CO_TRY(const bool has_read, co_await read(&delivery));
        if (!has_read) {
            co_return std::nullopt;
        }
        gather(delivery);
        if (!group_.is_complete) {
            co_return std::optional(Chunk());
        }
        KVSTORE_CO_TRY_OK(co_await check_upstream());
    }
    for (; group_.next_read < pending_.rows().size(); ++group_.next_read) {
        PendingRow& pending = pending_.rows()[group_.next_read];
        if (pending.needs_all_pages()) {
            KVSTORE_CO_TRY(std::optional<Chunk> staged, co_await read_pages(&pending));
            if (staged) {
                co_return staged;
            }
        }
    }
    KVSTORE_CO_TRY(Chunk chunk, take_rows());
    co_return std::optional(std::move(chunk));
}

async::Task<Status> OrderedSender::note_present_if_due() {
    const MonotonicTime now = kv_.env().clock.now();
    if (now - noted_at_ >= (has_changed_since_noted_ ? kBusyAgeInterval : kIdleAgeInterval)) {
        noted_at_ = now;
        has_changed_since_noted_ = false;
        if (std::exchange(has_passed_present_, false)) {
            KVSTORE_CO_TRY(upstream_, co_await read_upstream(&kv_, &definition_));
        }
        co_await subscription().note_present();
    }
    co_return Status();
}

// The copy is consistent once it has passed a moment at which its upstream was, for as long as that
// stays so.
async::Task<Status> OrderedSender::check_upstream() {
    KVSTORE_CO_TRY(const Upstream now, co_await read_upstream(&kv_, &definition_));
    if (now.id == 0) {
        cursor_.upstream = upstream_.id = 0;
    }
    group_.is_upstream_consistent = now.id != 0 && now.id == cursor_.upstream;
    co_return Status();
}

void OrderedSender::gather(Delivery& delivery) {
    const FeedPosition position = subscription().position();
    for (Event& event : delivery.events) {
        if (whole_until_) {
            event.pages.reset();
        }
        if (event.stamp) {
            pending_.add(event, delivery.copied ? delivery.copied_at : event.record.mod_revision);
        }
    }
    const bool is_in_command = !position.differences.empty();
    group_.copied = delivery.copied;
    group_.has_moved = group_.has_moved || !delivery.events.empty() || delivery.copied ||
                       is_in_command || !cursor_.is_consistent;
    group_.has_caught_up = group_.has_caught_up || delivery.has_caught_up;
    if (delivery.complete_ms != 0) {
        group_.source_ms = std::min(delivery.complete_ms, upstream_.source_ms);
        cursor_.upstream = upstream_.id;
        has_passed_present_ = true;
    }
    group_.is_complete = is_in_command ? pending_.cost() >= kGatheredCostMax ||
                                             pending_.rows().size() >= kGatheredRowsMax
                                       : group_.has_moved || group_.has_caught_up;
    has_changed_since_noted_ = has_changed_since_noted_ || group_.has_moved;
}

// Each first copy has other ids, so that its pages never meet those of an earlier one.
std::uint64_t OrderedSender::id_in_copy(const PendingRow& pending) const {
    std::array<char, sizeof(std::uint64_t)> source{};
    store_fixed(source.data(), pending.source_id);
    const std::uint64_t hash = hash64({source.data(), source.size()}, cursor_.generation);
    const std::uint64_t upper = std::max(hash & ~mvcc::kResendMask, mvcc::kResendMask + 1);
    const bool is_resent = pending.needs_all_pages() && !group_.copied;
    return upper | (is_resent ? 1 + (pending.whole_at.value() % mvcc::kResendMask) : 0);
}

async::Task<Result<std::optional<Chunk>>> OrderedSender::read_pages(PendingRow* pending) {
    StagedPages staged{.key = pending->row.key,
                       .id = id_in_copy(*pending),
                       .revision = pending->whole_at,
                       .next_page = 1};
    const StagedPages& earlier = is_staging_ ? cursor_.staged : resumed_;
    const bool continues =
        earlier.key == staged.key && earlier.id == staged.id && earlier.revision == staged.revision;
    is_staging_ = false;
    if (continues && earlier.next_page == 0) {
        co_return std::nullopt;
    }
    PageReader::Query query{.shard = pending->shard,
                            .revision = pending->whole_at,
                            .key = pending->row.key,
                            .id = pending->source_id,
                            .first_page = continues ? earlier.next_page : 1,
                            .bytes_max = chunk_bytes(),
                            .reads_ahead = group_.copied.has_value()};
    KVSTORE_CO_TRY(PageReader::Piece piece, co_await pages_.read(std::move(query)));
    if (!continues && piece.next_page == 0 &&
        group_.read_bytes + piece.bytes <= kReadIntoRowsBytesMax) {
        group_.read_bytes += piece.bytes;
        for (const auto& [number, node] : piece.pages) {
            pending->set_page(number, node);
        }
        co_return std::nullopt;
    }
    KVSTORE_CO_TRY(mvcc::WholeCollection sent, with_id(*pending, staged.id));
    sent.pages = std::move(piece.pages);
    staged.next_page = piece.next_page;
    cursor_.staged = std::move(staged);
    is_staging_ = true;
    note_full();
    Chunk chunk;
    ChunkOrder& order = add_order(chunk);
    order.staged_pages = encode_fields(sent);
    order.begins_staging = !continues;
    co_return std::optional(std::move(chunk));
}

Result<Chunk> OrderedSender::take_rows() {
    std::deque<PendingRow>& rows = pending_.rows();
    Chunk chunk{.is_copy = group_.copied.has_value()};
    std::size_t cost = 0;
    for (; group_.next_sent < rows.size(); ++group_.next_sent) {
        PendingRow& pending = rows[group_.next_sent];
        if (!chunk.rows.empty() &&
            (cost + pending.cost() > kAtomicCostMax || chunk.rows.size() == kChunkRowsMax)) {
            break;
        }
        cost += pending.cost();
        if (mvcc::is_collection(pending.row.kind)) {
            KVSTORE_TRY(mvcc::WholeCollection sent, with_id(pending, id_in_copy(pending)));
            if (collection::id_of(sent.header) != 0) {
                sent.pages.assign(std::make_move_iterator(pending.pages.begin()),
                                  std::make_move_iterator(pending.pages.end()));
            }
            pending.row.value = encode_fields(sent);
        }
        chunk.rows.push_back(std::move(pending.row));
    }
    const bool is_last = group_.next_sent == rows.size();
    if (group_.copied) {
        chunk.to = is_last ? group_.copied->to : rows[group_.next_sent].row.key;
        chunk.from = std::exchange(group_.copied->from, chunk.to);
    }
    cursor_.staged = resumed_ = {};
    if (is_last) {
        end_group(chunk);
    } else {
        if (group_.copied || whole_until_) {
            cursor_.position.clear();
        }
        cursor_.torn_until = subscription().position().text();
        set_consistent(/*is_consistent=*/false);
    }
    add_order(chunk).cost = cost;
    return chunk;
}

// Without changes, the position stays as it was acknowledged. The feed's own position may then move
// on while the link is down, and the next sender starts from there.
void OrderedSender::end_group(Chunk& chunk) {
    const FeedPosition position = subscription().position();
    if (group_.has_moved) {
        cursor_.position = position.text();
    }
    if (whole_until_ && position.has_reached(*whole_until_)) {
        whole_until_.reset();
    }
    cursor_.torn_until = whole_until_ ? whole_until_->text() : "";
    set_consistent(!position.copy_from && position.differences.empty() && !whole_until_ &&
                   group_.is_upstream_consistent);
    cursor_.source_ms = std::max(cursor_.source_ms, group_.source_ms);
    chunk.is_copying = position.copy_from.has_value();
    chunk.has_caught_up = group_.has_caught_up && !std::exchange(has_reported_catching_up_, true);
    if (group_.has_moved || chunk.has_caught_up) {
        chunk.position = cursor_.position;
    }
    if (!chunk.is_copying) {
        pages_.clear();
    }
    pending_.clear();
    group_ = {};
}

void OrderedSender::set_consistent(bool is_consistent) {
    cursor_.lapse_count += cursor_.is_consistent && !is_consistent ? 1U : 0U;
    cursor_.is_consistent = is_consistent;
}

ChunkOrder& OrderedSender::add_order(Chunk& chunk) {
    const std::uint64_t after = std::exchange(cursor_.chunk, next_chunk_++);
    return chunk.order.emplace(ChunkOrder{.after = after, .cursor = cursor_});
}

}  // namespace kvstore::feeds
