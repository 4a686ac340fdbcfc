#include "quorum/change.h"

#include <algorithm>
#include <cstdlib>
#include <span>
#include <string>

#include "base/parse.h"
#include "quorum/planted_bugs.h"

namespace kvstore::quorum {
namespace {

// Concurrent additions can take a total beyond 64 bits, though each of them fits.
using Total = __int128_t;

// Nullopt: the value is no integer. It then wins over additions that raced with it.
std::optional<Total> total_of(const Row& row, const Latest& latest) {
    const std::optional<std::int64_t> base = latest.has_value ? parse_int64(row.value) : 0;
    if (!base) {
        return std::nullopt;
    }
    Total total = *base;
    for (const Share& share : std::span(row.shares).subspan(latest.first_share)) {
        total += share.sum;
    }
    return total;
}

std::string total_text(Total total) {
    if (const auto narrow = static_cast<std::int64_t>(total); narrow == total) {
        return std::to_string(narrow);
    }
    const auto last_digit = static_cast<int>(total % 10);
    return total_text(total / 10) + std::to_string(std::abs(last_digit));
}

// A reset removes every share that was born before it, with all later additions to that share.
// So an addition after a reset that this replica missed survives only in a new share.
bool may_have_been_reset(const Share& share, const Writer& writer) {
    return writer.may_be_behind && share.born.milliseconds() < writer.missed_ms &&
           !planted_bug(bugs::kQuorumDropsShareByBirth);
}

// It depends on the row alone, so replicas that begin again at once lose no addition.
Version burial_time(const Row& expired) {
    const Version youngest =
        expired.shares.empty() ? expired.stamp.time : expired.shares.back().born;
    return std::max(Version(latest_of(expired).end.at_ms, 0), Version(youngest.raw() + 1));
}

// Buries the counters before the latest, so that a row holds two at most.
void bury_earlier(Row& row) {
    const Latest latest = latest_of(row);
    if (latest.first_share == 0 && latest.has_value == row.has_value) {
        return;
    }
    Row earlier = row;
    earlier.shares.resize(latest.first_share);
    const Version before_latest(row.shares[latest.first_share].born.raw() - 1);
    merge(row, {.stamp = {.time = std::min(burial_time(earlier), before_latest)}});
}

Changed add(std::int64_t delta, const Writer& writer, Row& row) {
    Changed changed{.was_live = is_live(row, writer.now_ms)};
    Latest latest = latest_of(row);
    Version above = row.stamp.time;
    if (latest.end.has_passed(writer.now_ms)) {
        above = burial_time(row);
        if (writer.may_be_behind) {
            // Another replica may have moved the end. The expired counter then counts again.
            bury_earlier(row);
        } else {
            row = {.stamp = {.time = above}};
        }
        latest = {.first_share = row.shares.size()};
    }
    const std::optional<Total> total = total_of(row, latest);
    if (!total || __builtin_add_overflow(*total, delta, &changed.sum)) {
        changed.code = total ? Code::kOutOfRange : Code::kInvalidArgument;
        return changed;
    }
    const Version time = std::max(writer.stamp.time, Version(above.raw() + 1));
    const std::span<Share> shares = std::span(row.shares).subspan(latest.first_share);
    const auto own = std::ranges::find(shares.rbegin(), shares.rend(), writer.life, &Share::life);
    if (own != shares.rend()) {
        const bool has_room = row.shares.size() < kSharesMax;
        std::int64_t sum = 0;
        const bool fits = !__builtin_add_overflow(own->sum, delta, &sum);
        if (fits && (!has_room || !may_have_been_reset(*own, writer))) {
            own->last = time;
            own->sum = sum;
            return changed;
        }
        if (!has_room) {
            changed.code = Code::kOutOfRange;
            return changed;
        }
    }
    const End end = latest.end.has_passed(time.milliseconds()) ? latest.end : End();
    row.shares.push_back(
        {.born = time, .life = writer.life, .last = time, .sum = delta, .end = end});
    return changed;
}

void set_end(const End& end, Row& row) {
    const Latest latest = latest_of(row);
    if (latest.has_value) {
        row.end = end;
    }
    for (Share& share : std::span(row.shares).subspan(latest.first_share)) {
        share.end = end;
    }
}

}  // namespace

Changed apply(const Change& change, const Writer& writer, Row& row) {
    if (change.kind == ChangeKind::kAdd) {
        return add(change.delta, writer, row);
    }
    Changed changed{.was_live = is_live(row, writer.now_ms)};
    const End end{.at_ms = change.end_ms + (change.is_span ? writer.now_ms : 0)};
    if (change.kind == ChangeKind::kSetEnd && !changed.was_live) {
        changed.code = Code::kNotFound;
    } else if (change.kind == ChangeKind::kDelete || end.has_passed(writer.now_ms)) {
        row = {.stamp = writer.stamp};
    } else if (change.kind == ChangeKind::kPut) {
        row = {.stamp = writer.stamp, .has_value = true, .end = end, .value = change.value};
    } else if (end.at_ms == 0 && latest_of(row).end.at_ms == 0) {
        changed.code = Code::kConflict;
    } else {
        set_end({.stamp = writer.stamp.time, .at_ms = end.at_ms}, row);
    }
    return changed;
}

std::optional<Shown> show(const Row& row, std::uint64_t now_ms) {
    if (!is_live(row, now_ms)) {
        return std::nullopt;
    }
    const Latest latest = latest_of(row);
    const auto total = row.shares.empty() ? std::nullopt : total_of(row, latest);
    return Shown{.value = total ? total_text(*total) : Bytes(row.value),
                 .version = row.version(),
                 .end_ms = latest.end.at_ms};
}

}  // namespace kvstore::quorum
