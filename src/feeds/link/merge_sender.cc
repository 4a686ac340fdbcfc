#include "feeds/link/merge_sender.h"

#include <utility>

#include "base/parse.h"
#include "collection/header.h"
#include "collection/restored_header.h"
#include "feeds/link/pending_rows.h"
#include "mvcc/page_key.h"

namespace kvstore::feeds {
namespace {

// A transaction above this crosses in several chunks.
constexpr std::size_t kChunkBytesMax = 8U << 20U;
static_assert(kChunkBytesMax / sizeof(LinkRow) < kChunkRowsMax);
constexpr std::size_t kRememberedCollectionsMax = 1024;

LinkRow row_with(const Event& event, Bytes value) {
    LinkRow row = row_of(event);
    row.value = row.stamp.is_deleted ? Bytes() : std::move(value);
    return row;
}

}  // namespace

MergeSender::MergeSender(kv::Kv& kv,
                         std::unique_ptr<Subscription> subscription,
                         const LinkRecord& link)
    : Sender(std::move(subscription), link),
      kv_(kv),
      peer_(link.peer),
      peer_level_(link.peer_level),
      is_two_way_(link.definition.direction == Direction::kBoth),
      sent_(is_two_way_ && link.owner ? std::optional(link.owner->sent) : std::nullopt) {}

bool MergeSender::is_to_send(const Event& event, bool is_of_copy) const {
    if (!event.stamp) {
        return false;
    }
    if (is_of_copy && (!sent_ || sent_->parts.empty())) {
        return true;
    }
    // Nothing goes back to where it came from (rule 4).
    return event.stamp->via != peer_ &&
           (is_of_copy ? event.record.mod_revision > sent_->at(event.key)
                       : !event.stamp->has_expired);
}

async::Task<Result<std::optional<LinkRow>>> MergeSender::read_whole(const Event* event) {
    const Bytes key(event->key);
    const KeyQuery only{.from = key, .to = key + '\0', .has_stamps = true, .limit = 1};
    KVSTORE_CO_TRY(const KeyPage page,
                   co_await read_newest_keys(&kv_, subscription().keyspace(), only));
    const KeyState state = page.keys.empty() ? KeyState{.key = key} : page.keys.front();
    const std::optional<mvcc::LinkStamp> stamp = state.stamp(subscription().site());
    if (!stamp) {
        co_return std::nullopt;
    }
    const mvcc::Record record = state.record.value_or(mvcc::Record());
    const Event newest{.key = key, .record = record, .stamp = stamp};
    if (stamp->is_deleted || !mvcc::is_collection(record.kind)) {
        co_return std::optional(row_with(newest, state.value));
    }
    const std::string holds = "holds a " + std::string(mvcc::kind_name(record.kind));
    if (is_two_way_) {
        co_return cannot_cross(
            Code::kWrongType,
            key,
            holds + ", which a two-way link cannot copy; delete it, or drop the link");
    }
    // The other site may be below level 4. The write that deletes the last of them is sent.
    if (collection::has_dropped_pages(state.value)) {
        co_return std::nullopt;
    }
    KVSTORE_CO_TRY(
        std::optional<mvcc::WholeCollection> whole,
        co_await read_collection(&kv_, page.shard, page.revision, &state, kCollectionBytesMax));
    if (!whole) {
        co_return cannot_cross(Code::kTooLarge,
                               key,
                               holds + " of more than " + format_size(kCollectionBytesMax) +
                                   ", which a link cannot copy; make it smaller, or rename it");
    }
    whole->header = collection::header_of_level_3(state.value).value_or(state.value);
    if (sent_whole_.size() >= kRememberedCollectionsMax) {
        sent_whole_.clear();
    }
    sent_whole_[key] = state.changed_at();
    co_return std::optional(row_with(newest, encode_fields(*whole)));
}

async::Task<Result<std::optional<Chunk>>> MergeSender::next() {
    if (next_event_ == 0) {
        KVSTORE_CO_TRY(const bool has_read, co_await read(&delivery_));
        if (!has_read) {
            co_return std::nullopt;
        }
    }
    Chunk chunk{.is_copy = delivery_.copied && !sent_};
    const std::size_t first = next_event_;
    for (std::size_t bytes = 0; next_event_ < delivery_.events.size() &&
                                (bytes < kChunkBytesMax || !delivery_.events[next_event_].stamp);) {
        const Event& event = delivery_.events[next_event_++];
        if (!is_to_send(event, delivery_.copied.has_value())) {
            continue;
        }
        std::optional<LinkRow> row;
        if (event.stamp->is_deleted || !mvcc::is_collection(event.record.kind)) {
            row = row_with(event, Bytes(event.record.value));
        } else if (!is_two_way_ && mvcc::pages_id_of(event.record) == 0) {
            // An empty collection is deleted in the same transaction.
            const mvcc::WholeCollection whole{.header = Bytes(event.record.value)};
            if (!collection::must_be_deleted(whole.header)) {
                row = row_with(event, encode_fields(whole));
            }
        } else if (const auto sent = sent_whole_.find(event.key);
                   chunk.is_copy || sent == sent_whole_.end() ||
                   sent->second < event.record.mod_revision) {
            KVSTORE_CO_TRY(row, co_await read_whole(&event));
        }
        if (row) {
            bytes += sizeof(LinkRow) + row->key.size() + row->value.size();
            row->stamp.limit_to(peer_level_);
            chunk.rows.push_back(*std::move(row));
        }
    }
    const bool is_last = next_event_ == delivery_.events.size();
    if (chunk.is_copy) {
        chunk.from = first == 0 ? delivery_.copied->from : Bytes(delivery_.events[first].key);
        chunk.to = is_last ? delivery_.copied->to : Bytes(delivery_.events[next_event_].key);
    }
    const FeedPosition position = subscription().position();
    chunk.is_copying = position.copy_from || (delivery_.copied && !is_last);
    if (is_last) {
        chunk.position = position.text();
        chunk.has_caught_up = delivery_.has_caught_up;
        delivery_ = {};
        next_event_ = 0;
    }
    co_return std::optional(std::move(chunk));
}

}  // namespace kvstore::feeds
