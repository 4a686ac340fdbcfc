#include "base/planted_bug.h"

#include <array>
#include <atomic>
#include <cstddef>

#include "base/assert.h"

namespace kvstore {
namespace {

constexpr std::array<std::string_view, static_cast<std::size_t>(PlantedBug::kCount)> kNames = {
    "none",
    "wal-skip-sync",
    "wal-acknowledge-early",
    "wal-cut-damaged-middle",
    "wal-accept-stale-records",
    "wal-ignore-chain",
    "wal-trust-page-cache",
    "wal-skip-directory-sync",
    "wal-retry-after-failure",
    "wal-release-too-much",
    "wal-forgets-its-age",
    "snapshot-rename-before-sync",
    "snapshot-skip-block-check",
    "snapshot-loss-goes-unnoticed",
    "group-acknowledges-before-durable",
    "group-forgets-applied-index",
    "sleepers-miss-leaders-death",
    "engine-cut-shows-later-writes",
    "engine-evicts-changed-rows",
    "engine-forgets-erasures",
    "engine-keeps-stale-loads",
    "engine-hides-passing-writes",
    "engine-takes-evicted-for-absent",
    "memory-snapshot-misses-preimage",
    "memory-reads-torn-row",
    "memory-forgets-applied-index",
    "mvcc-digest-not-rolled",
    "mvcc-expiry-ignores-stamp",
    "mvcc-revision-skips-on-noop",
    "mvcc-forget-applied-index",
    "group-answers-lost-proposal",
    "group-denies-lost-proposals",
    "group-forgets-vote",
    "group-term-not-persisted",
    "group-recovers-uncommitted",
    "group-reads-without-barrier",
    "group-trusts-its-leadership",
    "group-keeps-lease-when-paused",
    "group-assumes-lease-promise",
    "group-time-follows-stamps",
    "group-reads-before-applied",
    "group-drops-last-row",
    "route-retries-unknown",
    "route-applies-twice",
    "route-drops-conditions",
    "kv-ignores-session",
    "kv-forgets-own-writes",
    "kv-forgets-later-fields",
    "kv-bounded-reads-are-eventual",
    "rpc-skips-checksum",
    "host-drops-ownerless",
    "node-founds-again",
    "mvcc-skips-conditions",
    "mvcc-expires-rewritten",
    "group-forgets-removals",
    "route-ignores-condition-keys",
    "kv-scan-skips-border-key",
    "kv-read-many-mixes-shards",
    "kv-notes-first-shard",
    "resp-writes-overtake-reads",
    "resp-reuses-read-barrier",
    "mvcc-forgets-closing",
    "kv-shows-expired",
    "kv-expires-by-later-clock",
    "newcomer-takes-needed-name",
    "group-replays-past-its-solitude",
    "group-commits-before-entries",
    "group-votes-wait-for-entries",
    "group-hides-lost-data",
    "group-takes-any-change-for-its-own",
    "group-keeps-proposals-of-lost-terms",
    "group-cuts-log-under-state",
    "learner-votes-without-log",
    "core-reads-the-newest",
    "core-ignores-odd-word",
    "core-forgets-revision",
    "core-uses-its-own-clock",
    "core-log-answers-early",
    "answer-shows-garbage",
    "answer-is-forever-old",
    "answer-repeats-revision",
    "answer-is-unknown",
    "answer-never-comes",
    "txn-decides-before-prepares",
    "txn-forgets-decision-early",
    "txn-settles-half",
    "txn-recovers-by-time",
    "txn-refuses-committed",
    "txn-skips-range-check",
    "txn-commits-stale-read",
    "txn-queue-overtakes",
    "txn-leaves-reads-unlocked",
    "txn-reads-pass-locks",
    "txn-skips-second-look",
    "txn-late-prepare-locks",
    "txn-snapshot-ignores-locks",
    "txn-ignores-failed-part",
    "request-is-done-again",
    "request-forgets-and-repeats",
    "watch-skips-first-after-resume",
    "watch-mark-overtakes-event",
    "watch-splits-transaction",
    "watch-drops-early-note",
    "lease-ends-renewed-one",
    "lease-spares-other-shards",
    "quorum-skips-first-round",
    "quorum-skips-write-back",
    "quorum-counts-stand-ins",
    "quorum-counts-one-set",
    "quorum-takes-older-epoch",
    "quorum-copies-before-known",
    "quorum-skips-turn",
    "quorum-moves-unconfirmed",
    "quorum-keeps-lower-stamp",
    "quorum-keeps-first-of-equal",
    "quorum-marks-by-time",
    "quorum-takes-late-copies",
    "quorum-counts-unfilled",
    "quorum-merges-stale-replica",
    "quorum-hint-outside-batch",
    "quorum-forgets-hint-early",
    "quorum-expiry-moves-on",
    "quorum-tree-not-rolled",
    "quorum-stamps-fall",
    "quorum-trusts-far-clock",
    "quorum-reuses-counter-life",
    "quorum-counter-sends-steps",
    "quorum-drops-share-by-birth",
    "quorum-ready-while-unfilled",
    "cluster-counts-dead-voter",
    "kv-position-ignores-cluster",
    "kv-undo-infers-expiry",
    "pages-lack-drop-marker",
    "program-skips-read-conditions",
    "program-ignores-pending",
    "program-mispredicts",
    "program-retries-unnumbered",
    "program-reads-unconfirmed",
    "pages-keep-change-tag",
    "blocked-pop-drops-late-reply",
    "split-links-without-flush",
    "split-cursor-ignores-bounds",
    "split-sums-skip-writes",
    "split-closes-over-part",
    "split-parent-serves-reads",
    "split-drops-requests",
    "split-lease-has-two-homes",
    "split-retires-early",
    "split-ignores-session",
    "split-reorders-pipeline",
    "split-watch-skips-parent",
    "split-watch-ignores-child",
    "split-restore-ignores-range",
    "split-publishes-early",
    "split-publishes-twice",
    "split-parent-takes-writes",
    "split-closes-with-old-sums",
    "split-records-before-links",
    "split-retires-unsettled",
    "split-links-at-each-start",
    "split-erasure-skips-sibling",
    "merge-takes-one-revision",
    "merge-waits-for-partner",
    "merge-watch-enters-early",
    "feed-pin-ignored",
    "link-stamp-not-raised",
    "link-drops-tombstones",
    "link-omits-answer",
    "link-skips-rejoin",
    "link-rejoin-keeps-records",
    "index-omits-new-entry",
    "index-merge-keeps-ready",
    "query-ignores-changes",
};
static_assert(!kNames.back().empty(), "every planted bug has a name");

}  // namespace

std::string_view planted_bug_name(PlantedBug bug) noexcept {
    KVSTORE_ASSERT(bug < PlantedBug::kCount);
    return kNames[static_cast<std::size_t>(bug)];
}

std::optional<PlantedBug> find_planted_bug(std::string_view name) noexcept {
    for (std::size_t i = 0; i < kNames.size(); ++i) {
        if (kNames[i] == name) {
            return static_cast<PlantedBug>(i);
        }
    }
    return std::nullopt;
}

#ifdef KVSTORE_PLANTED_BUGS

namespace {

std::atomic<PlantedBug>& planted() noexcept {
    static std::atomic<PlantedBug> bug{PlantedBug::kNone};
    return bug;
}

}  // namespace

void plant_bug(PlantedBug bug) noexcept {
    KVSTORE_ASSERT(bug < PlantedBug::kCount);
    planted().store(bug, std::memory_order_relaxed);
}

bool planted_bug(PlantedBug bug) noexcept {
    return planted().load(std::memory_order_relaxed) == bug;
}

#endif

}  // namespace kvstore
