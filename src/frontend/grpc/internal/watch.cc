// Watch: one coroutine reads the requests of a stream, and one gives its watches their turns.
#include "kv/watch/watch.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <kvstore/v1/watch.pb.h>

#include "async/sync.h"
#include "base/coding.h"
#include "env/timer.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

constexpr std::size_t kWatchesMax = 10'000;
// Starts and marks under way; no further request is read above it.
constexpr std::size_t kErrandsMax = 256;
constexpr std::size_t kOpenMarksMax = 1'000;  // of one watch
// A turn ends behind the transaction that passes the first. A reply ends at the second. A
// larger event is a reply of its own, whose value is not copied for each watch.
constexpr std::size_t kWatchTurnBytes = 32U << 10U;
constexpr std::size_t kWatchReplyBytes = 64U << 10U;
constexpr std::size_t kEventOverhead = 48;
constexpr std::size_t kWatchMemory = 1024;  // for each shard
constexpr Duration kProgressInterval = std::chrono::seconds(15);
constexpr Duration kShareInterval = std::chrono::seconds(1);

v1::Event::Kind kind_of(mvcc::Change::Kind kind) {
    switch (kind) {
        case mvcc::Change::Kind::kPut: return v1::Event::KIND_PUT;
        case mvcc::Change::Kind::kExpire: return v1::Event::KIND_EXPIRE;
        case mvcc::Change::Kind::kClear: return v1::Event::KIND_CLEAR;
        default: return v1::Event::KIND_DELETE;
    }
}

std::size_t size_of(const kv::WatchEvent& event) {
    return kEventOverhead + event.key.size() +
           kv::shown_value(event.record.kind, event.record.value).size();
}

std::size_t size_of(const kv::WatchBatch& batch) {
    std::size_t bytes = 0;
    for (const kv::WatchEvent& event : batch.events) {
        bytes += size_of(event);
    }
    return bytes;
}

void put_event(const kv::WatchBatch& batch, std::size_t index, Bytes value, v1::Event& to) {
    const kv::WatchEvent& event = batch.events[index];
    to.set_kind(kind_of(event.kind));
    put_record(event.key, std::move(value), event.record, *to.mutable_record());
    to.set_end(event.end.data(), event.end.size());
    to.set_more(index + 1 < batch.events.size());
}

// Encodes `message` with one more field, which holds `start` and `rest_size` bytes that follow.
Bytes encode_with_open_field(const google::protobuf::MessageLite& message,
                             unsigned field,
                             ByteView start,
                             std::size_t rest_size) {
    constexpr unsigned kLengthDelimited = 2;
    Bytes bytes = message.SerializeAsString();
    put_varint(bytes, (field << 3U) | kLengthDelimited);
    put_varint(bytes, start.size() + rest_size);
    return bytes.append(start);
}

// Encodes `reply` with `event` in it, up to where the bytes of the event's value begin.
Bytes encode_up_to_value(const v1::WatchResponse& reply, v1::Event event, std::size_t size) {
    Bytes bytes = encode_with_open_field(event.record(), v1::Record::kValueFieldNumber, {}, size);
    event.clear_record();
    bytes = encode_with_open_field(event, v1::Event::kRecordFieldNumber, bytes, size);
    return encode_with_open_field(reply, v1::WatchResponse::kEventsFieldNumber, bytes, size);
}

Result<kv::WatchRequest> request_of(const v1::WatchRequest::Start& start) {
    const mvcc::ScanRequest bounds = bounds_of(start.range());
    kv::WatchRequest request{.from = bounds.from, .to = bounds.to};
    if (start.keys_case() == v1::WatchRequest::Start::kKey) {
        request = {.from = start.key(), .to = start.key() + '\0'};
    }
    if (start.after_case() == v1::WatchRequest::Start::kPosition) {
        KVSTORE_TRY(request.position, kv::Position::parse(start.position()));
    } else if (start.after_case() == v1::WatchRequest::Start::kRevision) {
        request.after = Revision(start.revision());
    }
    return request;
}

// Lifetime  In the frame of its call.
class WatchStream {
public:
    WatchStream(Shared& shared, http::Exchange& exchange)
        : access_(shared.access),
          exchange_(exchange),
          share_timer_(access_.env().clock),
          has_ended_errand_(access_.env().scheduler),
          running_(access_.env().scheduler) {}

    async::Task<Status> serve() {
        running_.spawn(read_requests());
        const Status served = co_await give_turns();
        co_await running_.close();
        watches_.clear();
        co_return served;
    }

private:
    struct Entry : std::enable_shared_from_this<Entry> {
        std::uint64_t number = 0;
        security::CallerHandle caller;
        kv::KeyspaceHandle keyspace;
        Bytes from;
        Bytes to;
        std::unique_ptr<kv::Watch> watch;  // null: it is being opened
        std::vector<std::uint64_t> early_marks;
        std::string told;  // the last position
        std::size_t open_marks = 0;
        std::size_t memory_bytes = 0;
        bool is_queued = false;
        bool wants_progress = false;
        bool has_ended = false;
    };
    using EntryPtr = std::shared_ptr<Entry>;

    // ---- requests ----

    async::Task<void> read_requests() {
        read_end_ = co_await take_requests();
        exchange_.nudge();
    }

    async::Task<Status> take_requests() {
        for (;;) {
            while (errands_ >= kErrandsMax) {
                has_ended_errand_.reset();
                co_await has_ended_errand_;
            }
            KVSTORE_CO_TRY_OK(co_await exchange_.wait_for_room());
            v1::WatchRequest request;
            KVSTORE_CO_TRY(const std::size_t bytes,
                           co_await read_request(&exchange_, &request, &held_bytes_));
            if (bytes == 0) {
                co_return Status();
            }
            KVSTORE_CO_TRY_OK(take(std::move(request), bytes));
            exchange_.keep(held_bytes_);
        }
    }

    Status take(v1::WatchRequest request, std::size_t bytes) {
        const auto known = watches_.find(request.watch());
        if (request.has_start() && known == watches_.end()) {
            const EntryPtr entry = watches_[request.watch()] = std::make_shared<Entry>();
            entry->number = request.watch();
            charge(*entry, 2 * bytes);
            running_.spawn(run_errand(entry, open(entry, std::move(*request.mutable_start()))));
            return {};
        }
        if (request.has_start() || (!request.has_cancel() && request.mark() == 0)) {
            return {Code::kInvalidArgument,
                    "a request must start a watch with an unused number, cancel one, or request a "
                    "progress notification with a nonzero `mark`"};
        }
        // It may have ended while the request was on its way.
        const EntryPtr entry = known != watches_.end() ? known->second : nullptr;
        if (entry != nullptr && request.has_cancel()) {
            end(*entry, {});
        } else if (entry != nullptr && ++entry->open_marks > kOpenMarksMax) {
            end(*entry,
                {Code::kOverloaded,
                 "too many progress notifications were requested and not read; read the stream, or "
                 "request fewer"});
        } else if (entry != nullptr && entry->watch == nullptr) {
            entry->early_marks.push_back(request.mark());
        } else if (entry != nullptr) {
            running_.spawn(run_errand(entry, find_goal(entry, request.mark())));
        }
        return {};
    }

    void charge(Entry& entry, std::size_t bytes) {
        entry.memory_bytes += bytes;
        held_bytes_ += bytes;
    }

    async::Task<void> run_errand(EntryPtr entry, async::Task<Status> errand) {
        ++errands_;
        const Status done = co_await std::move(errand);
        if (!done.ok()) {
            end(*entry, done);
        }
        --errands_;
        has_ended_errand_.set();
    }

    async::Task<Status> open(EntryPtr entry, v1::WatchRequest::Start start) {
        if (watches_.size() > kWatchesMax) {
            co_return Status(Code::kTooLarge, "a stream has at most 10,000 watches; open another");
        }
        KVSTORE_CO_TRY(kv::WatchRequest request, request_of(start));
        KVSTORE_CO_TRY(const Target target,
                       co_await target_of(&access_, &start.call(), &exchange_, nullptr));
        entry->caller = target.context.caller;
        entry->keyspace = target.keyspace;
        entry->from = request.from;
        entry->to = request.to;
        Callback<void()> on_ready = [this, raw = entry.get()] {
            enqueue(*raw);
        };
        KVSTORE_CO_TRY(
            entry->watch,
            co_await access_.open_watch(
                target.context, target.keyspace, std::move(request), std::move(on_ready)));
        if (entry->has_ended) {
            co_return Status();
        }
        const std::size_t bytes = kWatchMemory * entry->watch->position().places.size();
        KVSTORE_CO_TRY_OK(exchange_.head().make_room(bytes));
        charge(*entry, bytes);
        exchange_.keep(held_bytes_);
        v1::WatchResponse reply;
        reply.set_started(true);
        send_with_position(*entry, entry->watch->position(), reply);
        enqueue(*entry);
        for (const std::uint64_t mark : std::exchange(entry->early_marks, {})) {
            running_.spawn(run_errand(entry, find_goal(entry, mark)));
        }
        co_return Status();
    }

    async::Task<Status> find_goal(EntryPtr entry, std::uint64_t mark) {
        kv::CallContext context;
        context.caller = entry->caller;
        KVSTORE_CO_TRY(kv::Position goal,
                       co_await access_.take_snapshot(
                           std::move(context), entry->keyspace, entry->from, entry->to));
        entry->watch->add_mark(std::move(goal), mark);
        enqueue(*entry);
        co_return Status();
    }

    // Requires: the caller shares the entry.
    void end(Entry& entry, const Status& why) {
        if (std::exchange(entry.has_ended, true)) {
            return;
        }
        v1::WatchResponse reply;
        reply.set_watch(entry.number);
        reply.set_ended(true);
        if (!why.ok()) {
            put_error(why, *reply.mutable_error());
        }
        exchange_.write(reply.SerializeAsString());
        held_bytes_ -= entry.memory_bytes;
        exchange_.keep(held_bytes_);
        watches_.erase(entry.number);
        exchange_.nudge();
    }

    // ---- replies ----

    void enqueue(Entry& entry) {
        if (!std::exchange(entry.is_queued, true)) {
            ready_.push_back(entry.weak_from_this());
            if (ready_.size() == 1) {
                exchange_.nudge();
            }
        }
    }

    async::Task<Status> give_turns() {
        env::Clock& clock = access_.env().clock;
        MonotonicTime progress_at = clock.now() + kProgressInterval;
        while (!read_end_ || (read_end_->ok() && !watches_.empty())) {
            if (clock.now() >= progress_at) {
                ask_for_progress();
                progress_at = clock.now() + kProgressInterval;
            }
            if (ready_.empty()) {
                KVSTORE_CO_TRY_OK(co_await exchange_.pause(progress_at - clock.now()));
                continue;
            }
            for (std::size_t left = ready_.size(); left > 0; --left) {
                KVSTORE_CO_TRY_OK(co_await exchange_.wait_for_room());
                const EntryPtr entry = ready_.front().lock();
                ready_.pop_front();
                if (entry != nullptr && !entry->has_ended) {
                    KVSTORE_CO_TRY_OK(co_await give_turn(entry));
                }
            }
            if (!ready_.empty()) {
                co_await async::next_turn(access_.env().scheduler);
            }
        }
        co_return *read_end_;
    }

    void ask_for_progress() {
        for (const auto& [number, entry] : watches_) {
            if (entry->watch != nullptr) {
                entry->wants_progress = true;
                enqueue(*entry);
            }
        }
    }

    async::Task<Status> give_turn(EntryPtr entry) {
        entry->is_queued = false;
        reply_.Clear();
        Result<bool> taken = true;
        for (std::size_t bytes = 0; bytes < kWatchTurnBytes && reply_.mark() == 0;) {
            const kv::Position before = bytes > 0 ? entry->watch->position() : kv::Position();
            taken = entry->watch->take(batch_);
            if (!taken.ok() || !*taken) {
                break;
            }
            // A reply without a position holds a part of one transaction, and nothing else.
            const std::size_t size = size_of(batch_);
            if (reply_.events_size() > 0 && bytes + size > kWatchReplyBytes) {
                send_with_position(*entry, before, reply_);
                reply_.Clear();
                bytes = 0;
            }
            if (size > kWatchReplyBytes) {
                co_return co_await send_large_batch(entry);
            }
            add_events(0, bytes);
            reply_.set_mark(batch_.mark.value_or(0));
            entry->open_marks -= batch_.mark ? 1U : 0U;
        }
        batch_.clear();
        end_turn(*entry, taken);
        co_return Status();
    }

    // Sends the batch in several replies, at the pace of the client, and ends the turn.
    // Requires: reply_ is empty.
    async::Task<Status> send_large_batch(EntryPtr entry) {
        count_share(size_of(batch_));
        Status going;
        for (std::size_t next = 0;
             going.ok() && !entry->has_ended && next < batch_.events.size();) {
            const std::size_t first = next;
            const bool is_large = size_of(batch_.events[first]) > kWatchReplyBytes;
            std::size_t bytes = 0;
            next = is_large ? first + 1 : add_events(first, bytes);
            reply_.set_watch(entry->number);
            if (next == batch_.events.size()) {
                entry->told = entry->watch->position().text();
                reply_.set_position(entry->told);
            }
            if (is_large) {
                going = co_await send_large_event(first);
            } else {
                exchange_.write(reply_.SerializeAsString());
            }
            v1::WatchResponse().Swap(&reply_);
            if (going.ok() && next < batch_.events.size()) {
                going = co_await exchange_.wait_for_room();
            }
        }
        share_timer_.cancel();
        batch_ = {};
        exchange_.hold_shared(0);
        enqueue(*entry);
        co_return going;
    }

    async::Task<Status> send_large_event(std::size_t index) {
        const ByteView value = batch_.events[index].record.value;
        v1::Event event;
        put_event(batch_, index, {}, event);
        const Bytes start = encode_up_to_value(reply_, std::move(event), value.size());
        co_return co_await exchange_.write_large(start, value);
    }

    // Watches share the bytes of a transaction, so each counts its part. That part grows as the
    // others finish. One more reference may be the store's own.
    void count_share(std::size_t bytes) {
        const auto references =
            batch_.kept.empty() ? 0 : static_cast<std::size_t>(batch_.kept[0].use_count());
        const std::size_t sharers = std::max<std::size_t>(references, 2) - 1;
        share_timer_.start(access_.env().clock.now() + kShareInterval,
                           [this, bytes] { count_share(bytes); });
        exchange_.hold_shared((batch_.events.size() * sizeof(kv::WatchEvent)) + (bytes / sharers));
    }

    // Adds the batch's events from `first` on, while they fit. Returns: the first that does not.
    std::size_t add_events(std::size_t first, std::size_t& bytes) {
        std::size_t next = first;
        for (; next < batch_.events.size(); ++next) {
            const std::size_t size = size_of(batch_.events[next]);
            if (next > first && bytes + size > kWatchReplyBytes) {
                break;
            }
            bytes += size;
            put_event(batch_, next, Bytes(batch_.events[next].record.value), *reply_.add_events());
        }
        return next;
    }

    void end_turn(Entry& entry, const Result<bool>& taken) {
        const bool has_moved = std::exchange(entry.wants_progress, false) &&
                               entry.watch->position().text() != entry.told;
        if (reply_.events_size() > 0 || reply_.mark() != 0 || has_moved) {
            send_with_position(entry, entry.watch->position(), reply_);
        }
        if (reply_.GetCachedSize() > static_cast<int>(kWatchTurnBytes / 8)) {
            v1::WatchResponse().Swap(&reply_);
            batch_ = {};
        }
        if (!taken.ok()) {
            end(entry, taken.status());
        } else if (*taken) {
            enqueue(entry);
        }
    }

    void send_with_position(Entry& entry, const kv::Position& position, v1::WatchResponse& reply) {
        entry.told = position.text();
        reply.set_watch(entry.number);
        reply.set_position(entry.told);
        exchange_.write(reply.SerializeAsString());
    }

    access::Access& access_;
    http::Exchange& exchange_;
    std::map<std::uint64_t, EntryPtr> watches_;
    std::deque<std::weak_ptr<Entry>> ready_;
    // Reused from turn to turn.
    kv::WatchBatch batch_;
    v1::WatchResponse reply_;
    std::optional<Status> read_end_;  // why no more requests are read
    std::size_t held_bytes_ = 0;
    std::size_t errands_ = 0;
    env::Timer share_timer_;  // runs during send_large_batch()
    async::Event has_ended_errand_;
    async::Gate running_;
};

}  // namespace

Ending watch(Shared* shared, http::Exchange* exchange) {
    WatchStream stream(*shared, *exchange);
    co_return end_of(co_await stream.serve());
}

}  // namespace kvstore::grpc
