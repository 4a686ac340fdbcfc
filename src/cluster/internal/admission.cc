#include "cluster/internal/admission.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "cluster/internal/ring_rules.h"
#include "cluster/placement.h"
#include "cluster/planted_bugs.h"
#include "env/network.h"

namespace kvstore::cluster::internal {
namespace {

std::string called(const NodeRecord& node) {
    return "node " + std::to_string(node.id.value()) + " (" + node.name + ")";
}

Status check_facts(const NodeRecord& record) {
    if (record.store == 0) {
        return {Code::kInvalidArgument, "the node's data directory has no ID"};
    }
    if (auto address = env::Address::parse(record.peer_address); !address.ok()) {
        return Status(address.status()).with_context("the node's peer address");
    }
    return check_record(record);
}

// The handshake has shown it already, to those who knew the level then.
Status check_level(const ClusterView& view, const NodeFacts& facts) {
    return check_program(Level(facts.protocol_version), view.level());
}

NodeRecord record_of(NodeId id, const NodeFacts& facts) {
    NodeRecord record;
    record.id = id;
    record.name = facts.name;
    record.store = facts.store;
    record.is_learner = facts.joins_as_learner;
    return updated(std::move(record), facts);
}

// Nothing, the member that it is or was replaced as, or why nobody may join with this store.
Result<const NodeRecord*> find_by_store(const Metadata& metadata, const NodeFacts& facts) {
    const auto found = std::ranges::find(metadata.nodes, facts.store, &NodeRecord::store);
    if (found == metadata.nodes.end()) {
        return nullptr;
    }
    const bool is_replaced = found->state == NodeState::kReplaced && found->name == facts.name;
    if (has_left(found->state) && !is_replaced) {
        return Status(Code::kConflict,
                      "this data directory belonged to " + called(*found) + ", which was " +
                          std::string(node_state_name(found->state)) +
                          " and cannot rejoin; start with an empty one");
    }
    if (found->name != facts.name) {
        return Status(Code::kConflict,
                      "this data directory belongs to " + called(*found) +
                          "; start it under that name, or use a directory of its own");
    }
    return &*found;
}

// Whether a dead node may give its name, and with it its place, to another. Its old data directory
// counts for nothing from then on: so no shard may need what is on it.
Status check_replaceable(const ClusterView& view,
                         const NodeRecord& holder,
                         Callback<Liveness(NodeId)>& liveness) {
    PlacementInput input;
    for (const NodeRecord& record : view.metadata.nodes) {
        PlacementNode& node = input.nodes.emplace_back();
        node.id = record.id;
        node.state = record.state;
        node.liveness = liveness(record.id);
    }
    for (const ShardRecord& record : view.metadata.shards) {
        PlacementShard& shard = input.shards.emplace_back();
        shard.id = record.id;
        shard.voters = record.voters;
    }
    Status needed = check_removal(input, holder.id);
    needed = needed.ok() ? check_rings_bear(view.metadata, input, holder.id) : needed;
    if (needed.ok()) {
        return {};
    }
    return {Code::kConflict,
            "the name " + holder.name + " belongs to " + called(holder) +
                ", and an empty data directory cannot take its place: " +
                std::string(needed.message()) +
                ". Start it with the data directory that it had, or choose another name. If most "
                "nodes are permanently lost, see `kvstore recover --help`"};
}

// Takes the name from `holder`, which is found dead, for another node.
void replace(NodeRecord holder, Admission& admission) {
    holder.state = NodeState::kReplaced;
    store_record(admission.transaction, holder);
    admission.gives_place_away = true;
}

// An empty node took the name of this one, and here is its old data directory after all. It takes
// its name back as the other one took it: its replicas are as good as they were, and records that
// list it no more have it remove them.
Result<Admission> take_back(const ClusterView& view,
                            const NodeRecord& known,
                            const NodeFacts& facts,
                            Callback<Liveness(NodeId)>& liveness) {
    Admission admission(view);
    admission.id = known.id;
    if (const NodeRecord* const holder = view.metadata.find_named(known.name)) {
        if (holder->state == NodeState::kExpected) {
            return Status(Code::kConflict,
                          "the name " + known.name + " is reserved for a new node");
        }
        if (liveness(holder->id) != Liveness::kDead) {
            return Status(Code::kUnavailable,
                          called(*holder) + " has taken the place of " + called(known) +
                              " and is not known to be dead; stop it first");
        }
        KVSTORE_TRY_OK(check_replaceable(view, *holder, liveness));
        replace(*holder, admission);
    }
    NodeRecord back = updated(known, facts);
    back.state = NodeState::kActive;
    store_record(admission.transaction, back);
    return admission;
}

}  // namespace

NodeRecord updated(NodeRecord record, const NodeFacts& facts) {
    record.peer_address = facts.peer_address;
    record.http_address = facts.http_address;
    record.grpc_address = facts.grpc_address;
    record.resp_address = facts.resp_address;
    record.zone = facts.zone;
    record.protocol_version = facts.protocol_version;
    return record;
}

Result<Admission> judge_newcomer(const ClusterView& view,
                                 const NodeFacts& facts,
                                 Callback<Liveness(NodeId)>& liveness) {
    if (!view.metadata.cluster.has_value()) {
        return Status(Code::kUnavailable, "the cluster is being formed; try again");
    }
    KVSTORE_TRY_OK(check_level(view, facts));
    ClusterRecord cluster = *view.metadata.cluster;
    const NodeRecord newcomer = record_of(cluster.next_node_id, facts);
    KVSTORE_TRY_OK(check_facts(newcomer));
    KVSTORE_TRY(const NodeRecord* known, find_by_store(view.metadata, facts));
    if (known != nullptr && has_left(known->state)) {
        return take_back(view, *known, facts, liveness);
    }
    Admission admission(view);
    if (known != nullptr) {
        admission.id = known->id;
        return admission;
    }
    const NodeRecord* const holder = view.metadata.find_named(facts.name);
    if (holder != nullptr && holder->state == NodeState::kExpected) {
        NodeRecord expected = updated(*holder, facts);
        expected.store = facts.store;
        expected.is_learner = expected.is_learner || facts.joins_as_learner;
        expected.state = NodeState::kJoining;
        admission.id = holder->id;
        store_record(admission.transaction, expected);
        return admission;
    }
    if (holder != nullptr) {
        if (liveness(holder->id) != Liveness::kDead) {
            return Status(Code::kConflict,
                          "the name " + facts.name + " belongs to " + called(*holder) +
                              ", which is not known to be dead and has a different data directory; "
                              "choose another name, wait until it is declared dead, or remove it");
        }
        if (!planted_bug(bugs::kNewcomerTakesNeededName)) {
            KVSTORE_TRY_OK(check_replaceable(view, *holder, liveness));
        }
        replace(*holder, admission);
    }
    admission.id = newcomer.id;
    store_record(admission.transaction, newcomer);
    cluster.next_node_id = cluster.next_node_id.next();
    store_record(admission.transaction, cluster);
    return admission;
}

Result<Admission> judge_announcement(const ClusterView& view, NodeId id, const NodeFacts& facts) {
    const NodeRecord* record = view.metadata.find_node(id);
    if (record == nullptr) {
        return Status(Code::kNotFound,
                      "there is no node " + std::to_string(id.value()) + " in this cluster");
    }
    if (has_left(record->state)) {
        return Status(Code::kConflict,
                      called(*record) + " was " + std::string(node_state_name(record->state)) +
                          " and cannot rejoin with its old data; start it with an empty data "
                          "directory and --join");
    }
    // A node that began with durability `memory` has not recorded its store.
    const bool is_unrecorded = record->store == 0 && view.metadata.nodes.size() == 1;
    if (record->store != facts.store && !is_unrecorded) {
        return Status(Code::kConflict,
                      called(*record) +
                          " has a different data directory; a node that has lost its disk must "
                          "join as a new node");
    }
    KVSTORE_TRY_OK(check_level(view, facts));
    NodeRecord next = updated(*record, facts);
    next.store = facts.store;
    if (next.state == NodeState::kJoining) {
        next.state = NodeState::kActive;
    }
    KVSTORE_TRY_OK(check_facts(next));
    Admission admission(view);
    admission.id = id;
    if (next != *record) {
        store_record(admission.transaction, next);
    }
    if (next.protocol_version < record->protocol_version) {
        // An older program than before: only while the cluster has not risen above it.
        admission.transaction.require_unchanged(kClusterKey);
    }
    return admission;
}

// judge_newcomer(), where only those are counted on who have just answered.
async::Task<Result<Admission>> judge_by_roll_call(std::shared_ptr<const ClusterView> view,
                                                  const NodeFacts* facts,
                                                  Callback<Liveness(NodeId)>* liveness,
                                                  AskWhoIsThere* who_is_there) {
    std::vector<NodeId> expected;
    for (const NodeRecord& record : view->metadata.nodes) {
        if (is_member(record.state) && (*liveness)(record.id) == Liveness::kAlive) {
            expected.push_back(record.id);
        }
    }
    const std::vector<NodeId> present = co_await (*who_is_there)(std::move(expected));
    Callback<Liveness(NodeId)> seen = [&](NodeId node) {
        const Liveness told = (*liveness)(node);
        const bool is_silent = std::ranges::find(present, node) == present.end();
        return told == Liveness::kAlive && is_silent ? Liveness::kSuspected : told;
    };
    co_return judge_newcomer(*view, *facts, seen);
}

namespace {

metadata::UpdateOptions options_until(async::Deadline deadline, const char* busy) {
    return {.deadline = deadline,
            .after_write = metadata::AfterWrite::kReturn,
            .on_contention = Status(Code::kUnavailable, busy)};
}

// Sets `joined` once the rows hold the node.
async::Task<Status> plan_admission(metadata::Transaction* transaction,
                                   const NodeFacts* facts,
                                   Callback<Liveness(NodeId)>* liveness,
                                   AskWhoIsThere* who_is_there,
                                   Joined* joined) {
    KVSTORE_CO_TRY(const auto view, ClusterView::build(transaction->rows()));
    KVSTORE_CO_TRY(Admission admission, judge_newcomer(*view, *facts, *liveness));
    if (admission.gives_place_away) {
        KVSTORE_CO_TRY(admission, co_await judge_by_roll_call(view, facts, liveness, who_is_there));
    }
    transaction->merge(admission.transaction);
    if (!transaction->has_writes()) {
        joined->cluster_id = view->metadata.cluster->cluster_id;
        joined->id = admission.id;
        joined->rows = view->rows;
    }
    co_return Status();
}

}  // namespace

// The answer always comes from rows that hold the node.
async::Task<Result<Joined>> admit_newcomer(metadata::Store* store,
                                           NodeFacts facts,
                                           Callback<Liveness(NodeId)>* liveness,
                                           AskWhoIsThere* who_is_there,
                                           async::Deadline deadline) {
    Joined joined;
    int edit_count = 0;
    metadata::AsyncEdit edit = [&](metadata::Transaction* transaction) {
        ++edit_count;
        return plan_admission(transaction, &facts, liveness, who_is_there, &joined);
    };
    metadata::UpdateOptions options =
        options_until(deadline, "too many nodes are joining at once; try again");
    options.after_write = metadata::AfterWrite::kEditAgain;
    KVSTORE_CO_TRY_OK(co_await store->update(std::move(edit), std::move(options)));
    if (edit_count > 1) {
        log_info("node admitted", {{"node_number", joined.id.value()}, {"node", facts.name}});
    }
    co_return joined;
}

async::Task<Status> admit_announcement(metadata::Store* store,
                                       NodeId id,
                                       NodeFacts facts,
                                       async::Deadline deadline) {
    bool is_news = false;
    metadata::Edit edit = [&](metadata::Transaction& transaction) -> Status {
        KVSTORE_TRY(const auto view, ClusterView::build(transaction.rows()));
        KVSTORE_TRY(const Admission admission, judge_announcement(*view, id, facts));
        transaction.merge(admission.transaction);
        is_news = transaction.has_writes();
        return {};
    };
    metadata::UpdateOptions options =
        options_until(deadline, "the node's record keeps changing; try again");
    KVSTORE_CO_TRY_OK(co_await store->update(std::move(edit), std::move(options)));
    if (is_news) {
        log_info("node announced", {{"node_number", id.value()}, {"address", facts.peer_address}});
    }
    co_return Status();
}

}  // namespace kvstore::cluster::internal
