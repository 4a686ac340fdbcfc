// Keyspaces as the operations use them: a name, options, and the shards that hold its keys, each
// with the way to it.
//
// A shard's range never changes. A split or merge closes it and adds new shards, so every request
// looks up anew where its key is. One entry of a log changes one shard.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "cluster/resharding.h"
#include "kv/types/range_index.h"
#include "mvcc/cache/cache_options.h"
#include "mvcc/command.h"
#include "mvcc/history_until_compact.h"
#include "mvcc/page_key.h"
#include "mvcc/split/split_state.h"
#include "quorum/settings.h"
#include "replication/group.h"
#include "replication/host.h"

namespace kvstore::kv {

enum class Replication : std::uint8_t { kStrong = 1, kQuorum = 2 };

// The types of lower layers that are part of kv's interface. Front ends know them by these names.
using replication::EngineKind;
using replication::KeysRead;
using replication::Proposal;
using storage::Compression;
using storage::kRunKeysMax;
using storage::Lookup;

// What a keyspace can do. It follows from the replication mode, which callers need not know.
enum class Capability : std::uint8_t {
    kRevisions,     // records have revisions: ETags, reads at a revision, snapshots
    kTransactions,  // conditions, and several operations in one atomic step
    kWatches,
    kLeases,
    kHistory,   // it can be set to keep its past: reads by time, undo, erasure
    kKeyOrder,  // scans return keys in order, and continue from a key
    kShardLog,  // each write is an entry of a shard's log
    kQuorums,   // R and W are settings, and a write may be handed off as a hint
};

struct KeyspaceOptions {
    [[nodiscard]] constexpr bool has(Capability capability) const {
        return (replication == Replication::kQuorum) == (capability == Capability::kQuorums);
    }

    Replication replication = Replication::kStrong;
    std::uint32_t replication_factor = 3;
    replication::EngineKind engine = replication::EngineKind::kLsm;
    Duration history = std::chrono::minutes(10);
    quorum::Settings quorum{};  // all 0 for a strong keyspace
    mvcc::CacheOptions cache{};
    bool splits = false;  // `split: auto`
    bool serves_etcd = false;
    std::uint32_t database = 0;  // its assigned Redis database number (databases.h); 0: none
    Compression compression = Compression::kDefault;

    // Whether `splits` may be set. As a default, it applies only then.
    [[nodiscard]] bool can_split() const {
        return replication == Replication::kStrong && engine == replication::EngineKind::kLsm &&
               !cache.is_on() && !serves_etcd;
    }
};

// The keyspace that the first etcd call creates, unless another serves the etcd API.
inline constexpr std::string_view kEtcdKeyspaceName = "etcd";
// A quiet watch resumes from its last event, however old that is.
inline constexpr Duration kEtcdHistory = mvcc::kHistoryUntilCompact;

struct KeyspaceChange {
    std::optional<Duration> history;
    std::optional<std::uint32_t> replication_factor;
    quorum::Settings quorum{};
    std::optional<std::uint64_t> cache_bytes_max{};
    std::optional<mvcc::CachePolicy> cache_policy{};
    std::optional<bool> splits{};
    std::optional<bool> serves_etcd{};
    std::optional<std::uint32_t> database{};  // 0 removes the number
    std::optional<Compression> compression{};

    [[nodiscard]] mvcc::CacheOptions applied_to(mvcc::CacheOptions cache) const {
        return {.bytes_max = cache_bytes_max.value_or(cache.bytes_max),
                .policy = cache_policy.value_or(cache.policy)};
    }
};

// How a keyspace came out of a backup; all 0 if it did not.
struct Restoration {
    Revision whole_at{};  // a replica below it shows only a part
    // The shards of the keyspace that it replaced.
    ShardId replaced{};
    std::uint64_t replaced_count = 0;
    // Those that splits had added to it, rising. Null: none.
    std::shared_ptr<const std::vector<ShardId>> replaced_children{};
};

// Occurs in the names of keyspaces that a restore fills or has replaced. Users cannot choose it.
inline constexpr char kAsideSign = '@';

struct KeyspaceInfo {
    std::string name;
    KeyspaceOptions options;
    // The first of its shards when it was made. Tells a keyspace from one of the same name that was
    // dropped before.
    ShardId shard;
    Restoration restoration{};
    // The shards that it was made with, whose ids follow each other. 0: it was never set to split.
    std::uint64_t first_shard_count = 0;
};

[[nodiscard]] inline Status dropped_status(const std::string& keyspace) {
    return {Code::kNotFound, "keyspace '" + keyspace + "' was dropped"};
}

// The refusal of a quorum keyspace: kUnimplemented, with what to use `instead`.
[[nodiscard]] Status needs_strong(std::string_view what, std::string_view instead = {});

// One shard of a keyspace, as this node reaches it. Whoever keeps a handle across a suspension asks
// is_gone() again.
class KeyspaceShard {
public:
    KeyspaceShard(std::string keyspace, ShardId id, replication::Group* group)
        : keyspace_(std::move(keyspace)), id_(id), group_(group) {}

    [[nodiscard]] ShardId id() const { return id_; }
    [[nodiscard]] const std::string& keyspace_name() const { return keyspace_; }
    [[nodiscard]] const Restoration& restoration() const { return restoration_; }
    // With its share of the limit. It is off while a restore fills or has replaced the keyspace.
    [[nodiscard]] const mvcc::CacheOptions& cache() const { return cache_; }
    // Inclusive; empty: from the first key.
    [[nodiscard]] const Bytes& range_start() const { return range_start_; }
    // Exclusive; empty: to the last key.
    [[nodiscard]] const Bytes& range_end() const { return range_end_; }
    // A page counts as the key of its collection.
    [[nodiscard]] bool contains(ByteView key) const {
        return mvcc::is_page_key(key) ? is_in_range(mvcc::owner_of(key)) : is_in_range(key);
    }
    [[nodiscard]] bool is_in_range(ByteView key) const {
        return key >= range_start_ && (range_end_.empty() || key < range_end_);
    }
    // The bounds of its part of a range.
    [[nodiscard]] ByteView first_of(ByteView from) const {
        return std::max<ByteView>(range_start_, from);
    }
    [[nodiscard]] ByteView end_of(ByteView to) const {
        return to.empty() || (!range_end_.empty() && range_end_ < to) ? ByteView(range_end_) : to;
    }
    [[nodiscard]] const cluster::Resharding& resharding() const { return resharding_; }
    // Whether a command for it must be ready to be routed again.
    [[nodiscard]] bool is_closing() const { return resharding_.is_closing(); }
    [[nodiscard]] bool is_closing_or_closed() const {
        return is_closing() || resharding_.is_closed();
    }
    // Shards from this id on were made after this core's map. 0: the keyspace never splits.
    [[nodiscard]] ShardId first_unknown_id() const { return first_unknown_id_; }

    // Its keyspace was dropped, or it was a closed parent and is removed.
    [[nodiscard]] bool is_gone() const { return group_ == nullptr; }
    // Errors: kNotFound: it is gone with its keyspace. kMoved: it is gone after a split or merge.
    [[nodiscard]] Status check_not_gone() const {
        if (!is_gone()) {
            return {};
        }
        return is_removed_parent_ ? mvcc::moved_status() : dropped_status(keyspace_);
    }
    // Requires: !is_gone().
    [[nodiscard]] replication::Group& group() const { return *group_; }
    // Whether it lives on another core. Requires: !is_gone().
    [[nodiscard]] bool is_far() const { return group_->far_core().has_value(); }
    // When reads next check that the replica on this node still takes part in its group.
    [[nodiscard]] MonotonicTime placement_check_due() const { return placement_check_due_; }
    void set_placement_check_due(MonotonicTime due) { placement_check_due_ = due; }

private:
    friend class Keyspace;

    std::string keyspace_;
    ShardId id_;
    Bytes range_start_;
    Bytes range_end_;
    Restoration restoration_;
    mvcc::CacheOptions cache_;
    replication::Group* group_;
    MonotonicTime placement_check_due_{};
    cluster::Resharding resharding_;
    ShardId first_unknown_id_;
    bool is_removed_parent_ = false;
};
using ShardHandle = std::shared_ptr<KeyspaceShard>;

// Handles stay valid until the keyspace is dropped; whoever keeps one across a suspension asks
// is_dropped() again.
//
// Invariants  its shards cover every key once, in the order of their keys; none: it was dropped
class Keyspace {
public:
    // Of one shard. A null group: dropped.
    explicit Keyspace(KeyspaceInfo info, replication::Group* group = nullptr);

    [[nodiscard]] const KeyspaceInfo& info() const { return info_; }
    // It then has one shard, which refuses everything. Front ends ask has() instead.
    [[nodiscard]] bool is_quorum() const {
        return info_.options.replication == Replication::kQuorum;
    }
    [[nodiscard]] bool has(Capability capability) const { return info_.options.has(capability); }
    // Errors: kUnimplemented: it lacks the capability. The message names `what` needs it, and what
    //         to use `instead`.
    [[nodiscard]] Status require(Capability capability,
                                 std::string_view what,
                                 std::string_view instead = {}) const;
    // Whether it deletes keys to stay within a limit.
    [[nodiscard]] bool has_cache_policy() const {
        return info_.options.cache.policy != mvcc::CachePolicy::kNoEviction;
    }
    [[nodiscard]] bool is_dropped() const { return shards_.empty(); }
    // Errors: kNotFound: it is dropped.
    [[nodiscard]] Status check_not_dropped() const {
        return is_dropped() ? dropped_status(info_.name) : Status();
    }
    [[nodiscard]] const std::vector<ShardHandle>& shards() const { return shards_; }
    // Whether it was ever set to split. It then behaves as if it had several shards.
    [[nodiscard]] bool may_have_split() const { return info_.first_shard_count != 0; }
    [[nodiscard]] bool may_have_several_shards() const {
        return shards_.size() > 1 || may_have_split();
    }
    // Whether a revision in an ETag of `named` is comparable with those of `shard`.
    [[nodiscard]] bool shares_revisions(ShardId named, ShardId shard) const {
        return named == shard ||
               (named >= info_.shard && named < info_.shard.plus(info_.first_shard_count));
    }
    // The parents that still keep their history.
    [[nodiscard]] const std::vector<ShardHandle>& closed_shards() const { return closed_; }
    [[nodiscard]] ShardHandle find_closed(ShardId id) const;
    // The open shards, and then the closed ones.
    [[nodiscard]] std::vector<ShardHandle> all_shards() const;
    // Rises whenever shards() changes.
    [[nodiscard]] std::uint64_t layout() const { return layout_; }
    [[nodiscard]] bool has_closing_shard() const { return has_closing_shard_; }
    // Rises with layout(), and whenever a shard begins or ceases to be closing.
    [[nodiscard]] std::uint64_t route_change_count() const { return route_change_count_; }
    // Tells a split from a drop after `shard` has answered kNotFound. A drop closes the shards
    // before it removes the keyspace's record. Requires: the newest records have been read since.
    [[nodiscard]] bool was_parent(ShardId shard) const;
    // Whether a split that this core does not know yet may have made the shard.
    [[nodiscard]] bool is_too_new(ShardId id) const {
        return may_have_split() && !is_dropped() && id >= shards_.front()->first_unknown_id();
    }
    // Whether a key of the write is in a closing shard.
    [[nodiscard]] bool is_closing(const mvcc::Operation& operation) const {
        return has_closing_shard_ && names_closing_shard(operation);
    }
    [[nodiscard]] bool is_closing(const mvcc::Command& command) const;

    // Requires: !is_dropped().
    [[nodiscard]] const ShardHandle& shard_of(ByteView key) const {
        return shards_.size() == 1 ? shards_.front() : find_among_several(key);
    }
    // Whether the shard of `key` lives on another core.
    [[nodiscard]] bool is_far(ByteView key) const {
        return !is_dropped() && shard_of(key)->is_far();
    }
    // Those that hold keys from `from` on and before `to` (empty: to the last), in order.
    [[nodiscard]] std::vector<ShardHandle> overlapping(ByteView from, ByteView to) const;

    // The shard that holds all keys that an operation, or a command, names.
    // Errors: kNotFound: dropped. kInvalidArgument: the keys are in several shards.
    Result<KeyspaceShard*> route(const mvcc::Operation& operation) const;
    Result<KeyspaceShard*> route(const mvcc::Command& command) const;

    // The way to the only shard. Requires: it has one.
    [[nodiscard]] replication::Group& group() const {
        KVSTORE_ASSERT(shards_.size() == 1);
        return shards_.front()->group();
    }

    // ---- for the catalogue ----

    struct Part {
        ShardId id;
        Bytes range_start{};
        Bytes range_end{};
        replication::Group* group = nullptr;
        cluster::Resharding resharding{};
    };
    // Takes what the newest records say. Requires: the open parts are in the order of their keys,
    // and cover every key.
    // Returns: the shards that it does not have any more.
    std::vector<ShardId> update(KeyspaceInfo info, std::vector<Part> parts, ShardId next_id = {});
    void show_as_quorum(KeyspaceInfo info);
    // From now on it is dropped. Returns: the shards that it had.
    std::vector<ShardId> drop();

private:
    [[nodiscard]] const ShardHandle& find_among_several(ByteView key) const;
    [[nodiscard]] Status check_in(const KeyspaceShard& shard,
                                  const mvcc::Operation& operation) const;
    [[nodiscard]] Status check_in(const KeyspaceShard& shard, ByteView key) const;

    [[nodiscard]] bool names_closing_shard(const mvcc::Operation& operation) const;

    KeyspaceInfo info_;
    std::vector<ShardHandle> shards_;
    std::vector<ShardHandle> closed_;
    RangeIndex ranges_;  // of shards_
    std::uint64_t layout_ = 0;
    std::uint64_t route_change_count_ = 0;
    bool has_closing_shard_ = false;
};
using KeyspaceHandle = std::shared_ptr<Keyspace>;

struct CacheTotals {
    std::uint64_t bytes = 0;
    std::uint64_t evicted_count = 0;
};
// The sums over those of `replicas` that belong to the keyspace.
[[nodiscard]] CacheTotals cache_totals(const Keyspace& keyspace,
                                       const std::vector<replication::ShardStatistics>& replicas);

}  // namespace kvstore::kv
