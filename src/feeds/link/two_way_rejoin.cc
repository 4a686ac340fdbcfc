#include "feeds/link/two_way_rejoin.h"

#include <algorithm>
#include <utility>

#include "feeds/link/compare.h"

namespace kvstore::feeds {
namespace {

using OwnStamp = std::optional<mvcc::LinkStamp>;

bool is_live(const LinkRow* row) {
    return row != nullptr && !row->stamp.is_deleted;
}

std::uint64_t own_date(const RejoinedKey& key) {
    return key.state.record ? key.state.record->expires_at_ms : 0;
}

// A third site may have either site's record too, so the winner needs a stamp above both.
LinkRow above_both(LinkRow winner, const OwnStamp& own, const RejoinedKey& key) {
    const mvcc::LinkStamp remote = key.row != nullptr ? key.row->stamp : mvcc::LinkStamp();
    const std::uint64_t time = std::max(own ? own->id.time : 0, remote.id.time) + 1;
    winner.stamp = {.id = {.time = time, .site = key.site},
                    .is_deleted = winner.stamp.is_deleted,
                    .seen = remote.written().site != key.site ? remote.written() : remote.seen};
    return winner;
}

std::optional<LinkRow> keep_local(const RejoinedKey& key, const OwnStamp& own, bool is_old) {
    const bool is_own_live = own && !own->is_deleted;
    // The link sends a write that was made since the rejoin began.
    const bool wins_anyway =
        own && !is_old && !own->has_expired &&
        (key.row == nullptr || (own->beats(key.row->stamp) && !key.row->stamp.outranks(*own)));
    const bool is_equal = is_own_live && is_live(key.row)
                              ? own->id == key.row->stamp.id && key.state.value == key.row->value &&
                                    is_same_date(own_date(key), key.row->expires_at_ms)
                              : is_own_live == is_live(key.row);
    if (wins_anyway || is_equal) {
        return std::nullopt;
    }
    LinkRow local{.key = key.state.key, .stamp = {.is_deleted = !is_own_live}};
    if (is_own_live) {
        local.expires_at_ms = own_date(key);
        local.value = key.state.value;
    }
    return above_both(std::move(local), own, key);
}

// A restore with --keep-time-left moves the date of a write, but keeps its stamp.
std::optional<LinkRow> agree_on_date(const RejoinedKey& key,
                                     const mvcc::LinkStamp& own,
                                     bool takes_remote) {
    if (!is_live(key.row) || own.id != key.row->stamp.id) {
        return std::nullopt;
    }
    const bool differs = own.is_deleted ? own.has_expired && key.row->expires_at_ms > key.now_ms
                                        : !is_same_date(own_date(key), key.row->expires_at_ms);
    if (!differs) {
        return std::nullopt;
    }
    LinkRow agreed = *key.row;
    agreed.expires_at_ms = std::max(agreed.expires_at_ms, takes_remote ? 0 : own_date(key));
    return above_both(std::move(agreed), own, key);
}

}  // namespace

std::optional<LinkRow> plan_two_way_rejoin(const LinkRecord& link, const RejoinedKey& key) {
    const OwnStamp own = key.state.stamp(key.site);
    const bool takes_remote = link.owner && link.owner->takes_remote;
    // An expiry during the copy is no new write.
    const bool is_old = own && (key.state.changed_at() <= link.exchanged.at(key.state.key) ||
                                (takes_remote && own->has_expired));
    if (link.takes_local) {
        return keep_local(key, own, is_old);
    }
    if (!own || !is_old) {
        return std::nullopt;
    }
    if (takes_remote && key.row != nullptr &&
        (own->beats(key.row->stamp) || own->outranks(key.row->stamp))) {
        return above_both(*key.row, own, key);
    }
    if (std::optional<LinkRow> agreed = agree_on_date(key, *own, takes_remote)) {
        return agreed;
    }
    // The remote site has deleted the key, and has forgotten that (rule 7).
    if (!own->is_deleted && (key.row == nullptr || own->beats(key.row->stamp))) {
        return LinkRow{.key = key.state.key, .stamp = {.id = own->id, .is_deleted = true}};
    }
    return std::nullopt;
}

}  // namespace kvstore::feeds
