#include "replication/replica/expiry_times.h"

#include <algorithm>
#include <limits>

namespace kvstore::replication {
namespace {

using mvcc::ExpiryMode;
using mvcc::Operation;

// A moment that is over for every shard: 0 would be no end at all.
constexpr std::uint64_t kLongAgo = 1;
// The lease of an end that was named as a span.
constexpr std::uint64_t kNoDate = mvcc::lease_of_wall_time(0);

// One that really is a lease: there is no room for more.
bool has_lease(const Operation& operation) {
    return mvcc::is_lease(operation.lease);
}

template <typename Change>
void for_each_end(mvcc::Command& command, Change change) {
    for (auto* const operations : {&command.operations, &command.else_operations}) {
        for (Operation& operation : *operations) {
            if (names_end(operation)) {
                change(operation);
            }
        }
    }
}

std::uint64_t moved(std::uint64_t time_ms, std::int64_t by_ms) {
    std::int64_t sum = 0;
    if (__builtin_add_overflow(static_cast<std::int64_t>(time_ms), by_ms, &sum)) {
        return std::numeric_limits<std::int64_t>::max();
    }
    return static_cast<std::uint64_t>(std::max<std::int64_t>(sum, kLongAgo));
}

void unpack_end(Operation& operation, std::uint64_t sent_ms, std::uint64_t wall_ms) {
    if (has_lease(operation)) {
        return;
    }
    const std::uint64_t date = mvcc::wall_time_of(operation.lease);
    operation.lease = 0;
    if (date != 0) {
        operation.expires_at_ms = date;
        return;
    }
    const std::uint64_t from = sent_ms != 0 ? sent_ms : wall_ms;
    if (operation.expires_at_ms > from) {
        operation.expiry_mode = ExpiryMode::kAfter;
        operation.expires_at_ms -= from;
    } else {
        operation.expires_at_ms = kLongAgo;
    }
}

}  // namespace

void settle_end(Operation& operation, std::uint64_t now_ms, const ShardClock& clock) {
    // A span needs no look at the wall clock.
    const bool is_date = operation.expiry_mode != ExpiryMode::kAfter;
    settle_end(operation, now_ms, is_date ? clock.wall_ms() : 0, is_date ? clock.ahead_ms() : 0);
}

void settle_end(Operation& operation,
                std::uint64_t now_ms,
                std::uint64_t wall_ms,
                std::int64_t ahead_ms) {
    if (operation.expiry_mode == ExpiryMode::kAfter) {
        operation.expiry_mode = ExpiryMode::kAt;
        operation.expires_at_ms = moved(now_ms, static_cast<std::int64_t>(operation.expires_at_ms));
        if (operation.lease == 0 && operation.kind == mvcc::OperationKind::kSetExpiry) {
            // Else the record keeps the one that it has, and with it a date that counts no more.
            operation.lease = kNoDate;
        }
        return;
    }
    if (operation.lease != 0) {
        return;
    }
    const std::uint64_t date = operation.expires_at_ms;
    if (date <= wall_ms) {
        operation.expires_at_ms = kLongAgo;
        return;
    }
    operation.lease = mvcc::lease_of_wall_time(date);
    operation.expires_at_ms = moved(date, ahead_ms);
}

void settle_ends(mvcc::Command& command, const ShardClock& clock) {
    for_each_end(command, [&](Operation& operation) {
        settle_end(operation, command.stamp.milliseconds(), clock);
    });
}

bool ends_at(std::uint64_t date_ms, std::uint64_t expires_at_ms, std::int64_t ahead_ms) {
    const std::int64_t distance = static_cast<std::int64_t>(expires_at_ms) -
                                  static_cast<std::int64_t>(moved(date_ms, ahead_ms));
    return distance <= NodeClock::kDistanceMsMax && distance >= -NodeClock::kDistanceMsMax;
}

void pack_end(Operation& operation, std::uint64_t now_ms) {
    const bool is_span = operation.expiry_mode == ExpiryMode::kAfter;
    if (is_span) {
        operation.expiry_mode = ExpiryMode::kAt;
        operation.expires_at_ms = moved(now_ms, static_cast<std::int64_t>(operation.expires_at_ms));
    }
    if (!has_lease(operation)) {
        operation.lease = is_span ? kNoDate : mvcc::lease_of_wall_time(operation.expires_at_ms);
    }
}

void pack_ends(mvcc::Command& command, std::uint64_t now_ms) {
    command.stamp = Version(now_ms, 0);
    for_each_end(command, [&](Operation& operation) { pack_end(operation, now_ms); });
}

Bytes encode_for_leader(const mvcc::Command& command, std::uint64_t now_ms) {
    // A step of a transaction would otherwise grow in four allocations.
    constexpr std::size_t kUsualStepBytes = 256;
    Bytes encoded;
    if (command.control) {
        encoded.reserve(kUsualStepBytes);
    }
    if (std::ranges::any_of(command.operations, names_end) ||
        std::ranges::any_of(command.else_operations, names_end)) {
        mvcc::Command packed = command;
        pack_ends(packed, now_ms);
        mvcc::encode_command(packed, encoded);
    } else {
        mvcc::encode_command(command, encoded);
    }
    return encoded;
}

void unpack_ends(mvcc::Command& command, std::uint64_t wall_ms) {
    const std::uint64_t sent_ms = command.stamp.milliseconds();
    for_each_end(command, [&](Operation& operation) { unpack_end(operation, sent_ms, wall_ms); });
}

}  // namespace kvstore::replication
