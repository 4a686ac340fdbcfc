#include "kv/types/keyspace.h"

#include <map>

#include "base/json_escape.h"
#include "kv/planted_bugs.h"
#include "mvcc/shard/shard.h"

namespace kvstore::kv {
namespace {

constexpr std::size_t kShownBytesMax = 64;

std::string shown(ByteView key) {
    std::string text = "'";
    append_json_escaped(text, key.substr(0, kShownBytesMax));
    return text + "'";
}

mvcc::CacheOptions cache_share(const KeyspaceInfo& info, std::size_t shard_count) {
    if (info.name.contains(kAsideSign)) {
        return {};
    }
    mvcc::CacheOptions share = info.options.cache;
    if (share.bytes_max != 0) {
        share.bytes_max = std::max<std::uint64_t>(share.bytes_max / shard_count, 1);
    }
    return share;
}

// Stands for the shard of a quorum keyspace, which has no log of commands. Whatever needs one is
// refused. It has no state, so all cores share one.
class NoGroup final : public replication::Group {
public:
    [[nodiscard]] static NoGroup& shared() {
        static NoGroup only;
        return only;
    }

    [[nodiscard]] bool has_replica() const override { return false; }
    Status propose(const mvcc::Operation& /*operation*/, replication::Proposal* /*to*/) override {
        return refusal();
    }
    Status propose(const mvcc::Command& /*command*/, replication::Proposal* /*to*/) override {
        return refusal();
    }
    async::Task<Result<Bytes>> ask(Bytes /*request*/,
                                   replication::AskWhom /*whom*/,
                                   async::Deadline /*deadline*/) override {
        co_return refusal();
    }
    [[nodiscard]] bool can_read_now() const override { return false; }
    async::Task<Status> read_barrier(async::Deadline /*deadline*/) override { co_return refusal(); }
    [[nodiscard]] Duration staleness() const override { return Duration::max(); }
    async::Task<Status> wait_applied(Revision /*revision*/, async::Deadline /*deadline*/) override {
        co_return refusal();
    }
    [[nodiscard]] std::uint64_t now_ms() const override { return 0; }
    [[nodiscard]] std::int64_t ahead_ms() const override { return 0; }
    replication::ReplicaFacts facts() override { return {}; }
    Revision revision() override { return {}; }
    [[nodiscard]] bool can_read_in_outcomes() const override { return false; }
    void hint(ByteView /*key*/) override {}
    storage::Lookup find(ByteView /*key*/,
                         std::uint64_t /*now_ms*/,
                         mvcc::Record* /*to*/) override {
        return storage::Lookup::kMustWait;
    }
    async::Task<Result<replication::LoadedRecord>> load(Bytes /*key*/,
                                                        std::uint64_t /*now_ms*/,
                                                        Bytes* /*stored*/) override {
        co_return refusal();
    }
    async::Task<Status> read(replication::ViewWork /*work*/) override { co_return refusal(); }
    async::Task<Result<mvcc::ScanPage>> scan_past(mvcc::ScanRequest /*request*/,
                                                  async::Deadline /*deadline*/) override {
        co_return refusal();
    }
    Status read_at_once(replication::ViewWork /*work*/) override { return refusal(); }
    [[nodiscard]] const Status& health() const override { return health_; }

private:
    static Status refusal() { return needs_strong("a transaction"); }

    Status health_;
};

}  // namespace

Status needs_strong(std::string_view what, std::string_view instead) {
    return {Code::kUnimplemented,
            std::string(what) + " needs a leader, which a quorum keyspace does not have; use " +
                (instead.empty() ? "" : std::string(instead) + ", or ") + "a strong keyspace"};
}

Keyspace::Keyspace(KeyspaceInfo info, replication::Group* group) : info_(std::move(info)) {
    if (group != nullptr) {
        shards_.push_back(std::make_shared<KeyspaceShard>(info_.name, info_.shard, group));
    }
}

Status Keyspace::require(Capability capability,
                         std::string_view what,
                         std::string_view instead) const {
    if (has(capability)) {
        return {};
    }
    return is_quorum()
               ? needs_strong(what, instead)
               : Status(Code::kUnimplemented, std::string(what) + " needs a quorum keyspace");
}

namespace {

// Not inlined, so that other keys do not pay for its buffer.
[[gnu::noinline]] std::size_t find_by_owner(const RangeIndex& ranges, ByteView page_key) {
    return ranges.find(mvcc::owner_of(page_key));
}

}  // namespace

const ShardHandle& Keyspace::find_among_several(ByteView key) const {
    return shards_[mvcc::is_page_key(key) ? find_by_owner(ranges_, key) : ranges_.find(key)];
}

std::vector<ShardHandle> Keyspace::overlapping(ByteView from, ByteView to) const {
    std::vector<ShardHandle> found;
    for (const ShardHandle& shard : shards_) {
        const bool begins_before = to.empty() || shard->range_start() < to;
        const bool ends_after = shard->range_end().empty() || from < shard->range_end();
        if (begins_before && ends_after) {
            found.push_back(shard);
        }
    }
    return found;
}

// ---- where a command goes ----

Status Keyspace::check_in(const KeyspaceShard& shard, ByteView key) const {
    if (shard.contains(key)) {
        return {};
    }
    return {
        Code::kInvalidArgument,
        "keyspace '" + info_.name + "' has several shards, and key " + shown(key) +
            " is not in the one that holds the other keys of this command; a command over several "
            "shards needs cluster version 2: finalize the upgrade, or send a command for each"};
}

Status Keyspace::check_in(const KeyspaceShard& shard, const mvcc::Operation& operation) const {
    switch (mvcc::traits_of(operation.kind).target) {
        case mvcc::Target::kShard: return {};
        case mvcc::Target::kTwoKeys: KVSTORE_TRY_OK(check_in(shard, operation.argument)); break;
        case mvcc::Target::kRange: {
            const bool ends_within =
                shard.range_end().empty() ||
                (!operation.argument.empty() && operation.argument <= shard.range_end());
            if (!ends_within) {
                return {Code::kInvalidArgument,
                        "keyspace '" + info_.name +
                            "' has several shards, and the range spans more than one; a command "
                            "can change only one shard"};
            }
            break;
        }
        default: break;
    }
    return check_in(shard, operation.key);
}

Result<KeyspaceShard*> Keyspace::route(const mvcc::Operation& operation) const {
    if (shards_.size() == 1) {
        return shards_.front().get();
    }
    KVSTORE_TRY_OK(check_not_dropped());
    KeyspaceShard* const shard = shard_of(operation.key).get();
    KVSTORE_TRY_OK(check_in(*shard, operation));
    return shard;
}

Result<KeyspaceShard*> Keyspace::route(const mvcc::Command& command) const {
    if (shards_.size() == 1) {
        return shards_.front().get();
    }
    KVSTORE_TRY_OK(check_not_dropped());
    KeyspaceShard* shard = nullptr;
    for (const mvcc::KeyCondition& condition : command.conditions) {
        if (planted_bug(bugs::kRouteIgnoresConditionKeys)) {
            break;
        }
        shard = shard != nullptr ? shard : shard_of(condition.key).get();
        KVSTORE_TRY_OK(check_in(*shard, condition.key));
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            shard = shard != nullptr ? shard : shard_of(operation.key).get();
            KVSTORE_TRY_OK(check_in(*shard, operation));
        }
    }
    return shard != nullptr ? shard : shards_.front().get();
}

// ---- what the records say ----

std::vector<ShardId> Keyspace::update(KeyspaceInfo info, std::vector<Part> parts, ShardId next_id) {
    KVSTORE_ASSERT(!parts.empty());
    KVSTORE_ASSERT(info.shard == info_.shard);
    info_ = std::move(info);
    std::map<ShardId, ShardHandle> before;
    for (ShardHandle& shard : all_shards()) {
        before.emplace(shard->id(), std::move(shard));
    }
    const std::vector<ShardHandle> open_before = std::exchange(shards_, {});
    closed_.clear();
    for (Part& part : parts) {
        auto known = before.extract(part.id);
        ShardHandle shard = !known.empty()
                                ? std::move(known.mapped())
                                : std::make_shared<KeyspaceShard>(info_.name, part.id, part.group);
        shard->range_start_ = std::move(part.range_start);
        shard->range_end_ = std::move(part.range_end);
        shard->restoration_ = info_.restoration;
        shard->cache_ = {};
        shard->placement_check_due_ = {};
        route_change_count_ += shard->is_closing() != part.resharding.is_closing() ? 1U : 0U;
        shard->resharding_ = std::move(part.resharding);
        shard->first_unknown_id_ = may_have_split() ? next_id : ShardId();
        (shard->resharding_.is_closed() ? closed_ : shards_).push_back(std::move(shard));
    }
    for (const ShardHandle& shard : shards_) {
        shard->cache_ = cache_share(info_, shards_.size());
    }
    std::vector<Bytes> borders;
    for (std::size_t i = 1; i < shards_.size(); ++i) {
        borders.push_back(shards_[i]->range_start());
    }
    ranges_ = RangeIndex(std::move(borders));
    layout_ += shards_ != open_before ? 1U : 0U;
    route_change_count_ += shards_ != open_before ? 1U : 0U;
    has_closing_shard_ = std::ranges::any_of(shards_, &KeyspaceShard::is_closing);
    std::vector<ShardId> gone;
    for (const auto& [id, shard] : before) {
        shard->group_ = nullptr;
        shard->is_removed_parent_ = may_have_split();
        gone.push_back(id);
    }
    return gone;
}

bool Keyspace::was_parent(ShardId shard) const {
    return may_have_split() && !is_dropped() && shard != ShardId() &&
           std::ranges::count(shards_, shard, &KeyspaceShard::id) == 0;
}

ShardHandle Keyspace::find_closed(ShardId id) const {
    const auto found = std::ranges::find(closed_, id, &KeyspaceShard::id);
    return found != closed_.end() ? *found : nullptr;
}

std::vector<ShardHandle> Keyspace::all_shards() const {
    std::vector<ShardHandle> all = shards_;
    all.insert(all.end(), closed_.begin(), closed_.end());
    return all;
}

// A write that names several shards takes the slow way in any case.
bool Keyspace::names_closing_shard(const mvcc::Operation& operation) const {
    return shard_of(operation.key)->is_closing();
}

bool Keyspace::is_closing(const mvcc::Command& command) const {
    if (!has_closing_shard_) {
        return false;
    }
    const Result<KeyspaceShard*> shard = route(command);
    return shard.ok() && (*shard)->is_closing();
}

void Keyspace::show_as_quorum(KeyspaceInfo info) {
    const Part only{.id = info.shard, .group = &NoGroup::shared()};
    update(std::move(info), {only});
}

std::vector<ShardId> Keyspace::drop() {
    std::vector<ShardId> gone;
    for (const ShardHandle& shard : all_shards()) {
        shard->group_ = nullptr;
        gone.push_back(shard->id());
    }
    shards_.clear();
    closed_.clear();
    has_closing_shard_ = false;
    return is_quorum() ? std::vector<ShardId>() : gone;
}

CacheTotals cache_totals(const Keyspace& keyspace,
                         const std::vector<replication::ShardStatistics>& replicas) {
    CacheTotals totals;
    for (const ShardHandle& shard : keyspace.shards()) {
        const auto here = std::ranges::find(
            replicas, shard->id(), [](const auto& replica) { return replica.description.id; });
        if (here != replicas.end()) {
            totals.bytes += here->cache_bytes;
            totals.evicted_count += here->cache_evicted_count;
        }
    }
    return totals;
}

}  // namespace kvstore::kv
