#include "mvcc/ledger/requests.h"

#include <algorithm>
#include <string>

#include "base/assert.h"
#include "base/coding.h"
#include "mvcc/control.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {
namespace {

// The memory of a request beside its row's value.
constexpr std::size_t kRequestOverhead = 128;
// Lack of room forgets nothing younger, or the horizon would shut out the ids of the present.
constexpr std::uint64_t kRequestKeptMsMin = 2'000;
// An id that is further ahead cannot be forgotten soon, and a larger outcome pushes out many ids. So
// both get only the first half of the room.
constexpr std::uint64_t kUsualAheadMsMax = 5'000;
constexpr std::size_t kUsualOutcomeBytesMax = 1024;
// Of the room for nodes, so much is only for small replies.
constexpr std::size_t kSmallRepliesReserve = 16U << 20U;

std::optional<Remembered> decode_request(ByteView value, std::uint64_t& since_ms) {
    Decoder from(value);
    Remembered remembered;
    since_ms = from.varint();
    remembered.fingerprint = from.fixed<std::uint64_t>();
    remembered.note = from.length_prefixed();
    remembered.outcome = from.rest();
    return from.ok() ? std::optional(remembered) : std::nullopt;
}

}  // namespace

std::optional<Remembered> Requests::find(txn::RequestId id) const {
    const auto row = rows_.find(RowKind::kRequest, RowName(id.high, id.low).view());
    std::uint64_t since_ms = 0;
    return row ? decode_request(*row, since_ms) : std::nullopt;
}

// recover_reason() recognizes the kOutOfRange errors by their first four words.
Status Requests::check_new(txn::RequestId id, CommandTime time) const {
    const auto told_time = [time] {
        return "; the server's time is " + std::to_string(time.wall_ms) + " ms since 1970";
    };
    if (id.time_ms() != 0 && id.time_ms() <= horizon_ms_ &&
        !planted_bug(bugs::kRequestForgetsAndRepeats)) {
        return {Code::kOutOfRange,
                "the request id is too old: this attempt had no effect, and the outcome of earlier "
                "attempts is no longer known" +
                    told_time()};
    }
    if (id.time_ms() > time.wall_ms + kAheadMsMax) {
        return {Code::kOutOfRange, "the request id is more than a day ahead" + told_time()};
    }
    if (id.time_ms() > time.wall_ms + kUsualAheadMsMax && bytes_ > kBytesMax / 2) {
        return {
            Code::kOutOfRange,
            "the request id is in the future, and the shard's id cache is half full" + told_time()};
    }
    if (bytes_ > kBytesMax && !is_node_request(id)) {
        return {Code::kOverloaded, "the shard has no room for more request ids; try again"};
    }
    return {};
}

bool Requests::fits(txn::RequestId id, std::size_t reply_bytes) const {
    const std::size_t reserve = reply_bytes > kSmallRepliesBytesMax ? kSmallRepliesReserve : 0;
    if (bytes_ + reply_bytes + reserve <= kBytesMax) {
        return true;
    }
    const std::optional<Remembered> replaced = find(id);
    return replaced && replaced->note.size() >= reply_bytes;
}

Status Requests::check_room(txn::RequestId id,
                            std::size_t reply_bytes,
                            std::uint64_t now_ms) const {
    if (fits(id, reply_bytes) || (!empty() && by_age_.begin()->first + kRetriedMs <= now_ms)) {
        return {};
    }
    return {
        Code::kLocked,
        "the shard holds too many replies that are not delivered yet; nothing was done, try again"};
}

Status Requests::make_room(txn::RequestId id, std::size_t reply_bytes, std::uint64_t now_ms) {
    while (!fits(id, reply_bytes)) {
        KVSTORE_TRY_OK(check_room(id, reply_bytes, now_ms));
        forget_oldest();
    }
    return {};
}

void Requests::add(txn::RequestId id, CommandTime time, const Remembered& remembered) {
    KVSTORE_ASSERT(empty() || is_node_request(id) == is_node_request(by_age_.begin()->second));
    const RowName name(id.high, id.low);
    if (const auto earlier = rows_.find(RowKind::kRequest, name.view())) {
        by_age_.erase({Decoder(*earlier).varint(), id});
        bytes_ -= kRequestOverhead + earlier->size();
    }
    const std::uint64_t ahead_ms = id.time_ms() - std::min(id.time_ms(), time.wall_ms);
    Bytes value;
    value.reserve((3 * kVarintBytesMax) + remembered.note.size() + remembered.outcome.size());
    put_varint(value, time.now_ms + ahead_ms);
    put_fixed(value, remembered.fingerprint);
    const bool has_room =
        is_node_request(id) || bytes_ <= kBytesMax / 2 ||
        remembered.note.size() + remembered.outcome.size() <= kUsualOutcomeBytesMax;
    put_length_prefixed(value, has_room ? remembered.note : ByteView());
    value.append(has_room ? remembered.outcome : ByteView());
    rows_.put(RowKind::kRequest, name.view(), value);
    by_age_.emplace(time.now_ms + ahead_ms, id);
    bytes_ += kRequestOverhead + value.size();
}

void Requests::forget_some(std::uint64_t now_ms, std::size_t count_max) {
    for (std::size_t count = 0; !empty(); ++count) {
        const auto [since_ms, id] = *by_age_.begin();
        const std::uint64_t kept_ms = is_node_request(id) ? kRetriedMs : kRequestKeptMsMin;
        const bool lacks_room = bytes_ > kBytesMax && since_ms + kept_ms <= now_ms;
        if (!lacks_room && (count >= count_max || !has_old(now_ms))) {
            break;
        }
        forget_oldest();
    }
}

void Requests::forget_oldest() {
    const txn::RequestId id = by_age_.begin()->second;
    const RowName name(id.high, id.low);
    bytes_ -= kRequestOverhead + rows_.find(RowKind::kRequest, name.view()).value_or("").size();
    rows_.erase(RowKind::kRequest, name.view());
    by_age_.erase(by_age_.begin());
    if (id.time_ms() > horizon_ms_) {
        horizon_ms_ = id.time_ms();
        Bytes value;
        put_varint(value, horizon_ms_);
        rows_.put(RowKind::kHorizon, is_node_request(id) ? kNodeHorizonName : ByteView(), value);
    }
}

bool Requests::load_horizon(ByteView value) {
    Decoder from(value);
    horizon_ms_ = from.varint();
    return from.at_end();
}

bool Requests::load(ByteView name, ByteView value) {
    Decoder named(name);
    txn::RequestId id;
    id.high = named.big_endian64();
    id.low = named.big_endian64();
    std::uint64_t since_ms = 0;
    const bool is_readable = decode_request(value, since_ms).has_value();
    by_age_.emplace(since_ms, id);
    bytes_ += kRequestOverhead + value.size();
    return named.at_end() && is_readable;
}

}  // namespace kvstore::mvcc
