#include "admin/single_node.h"

#include <algorithm>
#include <utility>

#include "base/build_info.h"

namespace kvstore::admin {
namespace {

using cluster::MemberChange;
using cluster::MemberInfo;
using cluster::MemberRole;
using cluster::NewMember;
using cluster::Progress;
using cluster::ShardInfo;
using cluster::Upgrade;

constexpr Duration kCatalogTimeout = std::chrono::seconds(2);

Status alone(std::string_view what) {
    return {Code::kConflict, "this is a single node: " + std::string(what)};
}

}  // namespace

AloneAdministration::AloneAdministration(kv::Kv& kv, cluster::NodeRecord self, Rise rise)
    : kv_(kv), self_(std::move(self)), rise_(std::move(rise)) {
    self_.protocol_version = kNewestLevel.value();
    self_.state = cluster::NodeState::kActive;
}

async::Task<Result<std::vector<MemberInfo>>> AloneAdministration::members() {
    KVSTORE_CO_TRY(const std::vector<ShardInfo> held, co_await shards());
    MemberInfo member;
    member.record = self_;
    member.replicas = held.size();
    member.leaders = held.size();
    std::vector<MemberInfo> members(1, member);
    co_return members;
}

async::Task<Result<std::vector<ShardInfo>>> AloneAdministration::shards() {
    const auto deadline = async::Deadline::after(kv_.env().clock.now(), kCatalogTimeout);
    KVSTORE_CO_TRY(metadata::SystemRows rows, co_await kv_.metadata().read(deadline));
    KVSTORE_CO_TRY(const auto view, cluster::ClusterView::build(std::move(rows)));
    std::vector<ShardInfo> shards;
    for (const cluster::ShardRecord& record : view->map->shards()) {
        shards.push_back({.record = record, .leader = self_.id});
    }
    co_return shards;
}

async::Task<Result<NewMember>> AloneAdministration::add_member(std::string /*name*/,
                                                               MemberRole /*role*/) {
    co_return alone("replication needs a log; start the node with another --durability");
}

async::Task<Result<Progress>> AloneAdministration::change_member(std::string node,
                                                                 MemberChange change,
                                                                 Duration /*wait*/) {
    KVSTORE_CO_TRY_OK(check_self(node));
    const bool is_so = change == MemberChange::kUndrain || change == MemberChange::kRecommission ||
                       change == MemberChange::kPromote;
    if (!is_so) {
        co_return alone("no other node could take over its shards");
    }
    Progress progress;
    progress.node = self_.id;
    co_return progress;
}

async::Task<Result<Progress>> AloneAdministration::move_leader(ShardId shard,
                                                               std::optional<std::string> node,
                                                               Duration /*wait*/) {
    KVSTORE_CO_TRY_OK(co_await check_shard(shard));
    if (node.has_value()) {
        KVSTORE_CO_TRY_OK(check_self(*node));
    }
    co_return Progress();
}

async::Task<Result<Progress>> AloneAdministration::move_shard(ShardId shard,
                                                              std::optional<Move> move,
                                                              Duration /*wait*/) {
    KVSTORE_CO_TRY_OK(co_await check_shard(shard));
    if (!move.has_value()) {
        co_return Progress();
    }
    KVSTORE_CO_TRY_OK(check_self(move->from));
    KVSTORE_CO_TRY_OK(check_self(move->to));
    co_return alone("there is no other node for the shard");
}

async::Task<Result<std::vector<std::string>>> AloneAdministration::judge_stop(std::string node) {
    KVSTORE_CO_TRY_OK(check_self(node));
    co_return std::vector<std::string>(1, self_.name + " is the only node");
}

async::Task<Result<Upgrade>> AloneAdministration::upgrade() {
    const auto deadline = async::Deadline::after(kv_.env().clock.now(), kCatalogTimeout);
    KVSTORE_CO_TRY(metadata::SystemRows rows, co_await kv_.metadata().read(deadline));
    KVSTORE_CO_TRY(const auto view, cluster::ClusterView::build(std::move(rows)));
    Upgrade upgrade;
    upgrade.level = view->level();
    upgrade.next = kNewestLevel;
    cluster::MemberProgram& member = upgrade.members.emplace_back();
    member.record = self_;
    member.program.newest = kNewestLevel;
    member.program.version = build_info().version;
    co_return upgrade;
}

async::Task<Result<Upgrade>> AloneAdministration::end_upgrade(Duration /*wait*/) {
    if (rise_) {
        KVSTORE_CO_TRY_OK(co_await rise_(kNewestLevel));
    }
    metadata::Edit raise = [this](metadata::Transaction& transaction) {
        cluster::ClusterRecord record = *kv_.view()->metadata.cluster;
        record.format_version = kNewestLevel.value();
        cluster::store_record(transaction, record);
        return Status();
    };
    KVSTORE_CO_TRY_OK(co_await kv_.metadata().update(std::move(raise)));
    kv_.host().set_level(kNewestLevel);
    co_return co_await upgrade();
}

Status AloneAdministration::check_self(std::string_view node) const {
    if (node == self_.name || node == std::to_string(self_.id.value())) {
        return {};
    }
    return {Code::kNotFound, "no node is named '" + std::string(node) + "'"};
}

async::Task<Status> AloneAdministration::check_shard(ShardId shard) {
    KVSTORE_CO_TRY(const std::vector<ShardInfo> held, co_await shards());
    const bool is_there = std::ranges::any_of(
        held, [shard](const ShardInfo& info) { return info.record.id == shard; });
    co_return is_there
        ? Status()
        : Status(Code::kNotFound, "there is no shard " + std::to_string(shard.value()));
}

}  // namespace kvstore::admin
