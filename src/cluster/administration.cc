#include "cluster/administration.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "cluster/internal/administration_rules.h"
#include "cluster/internal/stop_rules.h"
#include "cluster/internal/survey.h"

namespace kvstore::cluster {
namespace {

using internal::ClusterState;

// How long writing down what is wanted is tried.
constexpr Duration kPatience = std::chrono::seconds(5);
// Longer than an election takes.
constexpr Duration kReadPatience = std::chrono::seconds(3);
constexpr Duration kWritePatience = std::chrono::seconds(2);
// The positions of replicas on other cores are up to a second old.
constexpr Duration kCatchUpPatience = std::chrono::seconds(2);
constexpr Duration kPause = std::chrono::milliseconds(50);
constexpr std::size_t kJoinAddressesMax = 5;

}  // namespace

std::string_view member_change_name(MemberChange change) {
    switch (change) {
        case MemberChange::kDrain: return "drain";
        case MemberChange::kUndrain: return "undrain";
        case MemberChange::kDecommission: return "decommission";
        case MemberChange::kRecommission: return "recommission";
        case MemberChange::kPromote: return "promote";
        case MemberChange::kRemove: return "remove";
    }
    return "unknown";
}

// One call: looks, judges, writes, and looks again until it is done.
//
// Lifetime  In the frame of the call.
class ClusterAdministration::Request {
public:
    // Adds what is to be written, by the current state; nothing, if it is stored already.
    using Judge = Callback<Status(const ClusterState& state, metadata::Transaction& transaction)>;
    using Left = Callback<std::vector<std::string>(const ClusterState& state)>;

    explicit Request(ClusterAdministration& owner)
        : owner_(owner), parts_(owner.parts_), begun_(parts_.env.clock.now()) {}

    // Looks until the system shard can be read, or for a moment; then goes by what this node knows,
    // since whoever looks has the more need of it when the cluster is in trouble.
    async::Task<Status> read() {
        for (;;) {
            const Status looked = co_await look();
            const bool is_unreachable =
                looked.code() == Code::kUnavailable || looked.code() == Code::kDeadlineExceeded;
            if (!is_unreachable) {
                co_return looked;
            }
            if (parts_.env.clock.now() - begun_ > kReadPatience) {
                internal::Survey survey = make_survey();
                survey.take(parts_.members.view());
                co_await complete(&survey);
                doubt_ = "the system shard cannot be read, so this is what node " +
                         std::to_string(parts_.self.value()) +
                         " knows: " + std::string(looked.message());
                co_return Status();
            }
            co_await parts_.env.clock.sleep(kPause);
        }
    }

    // Writes until what is wanted is stored. state() then includes it.
    async::Task<Status> write(Judge judge) {
        metadata::AsyncEdit edit = [this, &judge](metadata::Transaction* transaction) {
            return plan(&judge, transaction);
        };
        metadata::UpdateOptions options{
            .timeout = kWritePatience,
            .retry_until = async::Deadline::after(begun_, kPatience),
            .after_write = metadata::AfterWrite::kEditAgain,
            .is_idempotent = true,
            .on_contention = Status(Code::kUnavailable, "the records were changed concurrently")};
        co_return co_await parts_.store.update(std::move(edit), std::move(options));
    }

    // Returns: what is left when `wait` is over.
    async::Task<Progress> wait(Left left, Duration wait) {
        const MonotonicTime end = parts_.env.clock.now() + wait;
        Progress progress;
        progress.left = left(state_);
        while (!progress.is_done() && owner_.is_waiting_ && parts_.env.clock.now() < end) {
            co_await parts_.env.clock.sleep(2 * kPause);
            // A failed look keeps the state, but `left` may depend on more than that.
            (void)co_await look();
            progress.left = left(state_);
        }
        co_return progress;
    }

    [[nodiscard]] const ClusterState& state() const { return state_; }
    [[nodiscard]] const Doubt& doubt() const { return doubt_; }

private:
    [[nodiscard]] internal::Survey make_survey() const {
        return internal::Survey({.env = parts_.env,
                                 .store = parts_.store,
                                 .members = parts_.members,
                                 .gossip = parts_.gossip,
                                 .self = parts_.self,
                                 .factor_of = parts_.factor_of});
    }

    async::Task<Status> look() {
        internal::Survey survey = make_survey();
        const Status read = co_await survey.read();
        KVSTORE_CO_TRY_OK(read);
        co_await complete(&survey);
        co_return Status();
    }

    async::Task<Status> plan(Judge* judge, metadata::Transaction* transaction) {
        KVSTORE_CO_TRY(auto view, ClusterView::build(transaction->rows()));
        internal::Survey survey = make_survey();
        survey.take(std::move(view));
        co_await complete(&survey);
        co_return (*judge)(state_, *transaction);
    }

    async::Task<void> complete(internal::Survey* survey) {
        co_await survey->ask();
        state_.view = survey->view();
        state_.input = PlacementInput();
        state_.input.now = parts_.env.clock.now();
        state_.input.nodes = survey->nodes();
        for (const ShardRecord& record : state_.view->metadata.shards) {
            state_.input.shards.push_back(survey->shard_of(record));
        }
    }

    ClusterAdministration& owner_;
    Parts& parts_;
    MonotonicTime begun_;
    ClusterState state_;
    Doubt doubt_;
};

namespace {

// It rests on the records of all other nodes too: what two operators may each ask of one node alone
// would leave nobody when both are given it.
void store_node(const ClusterState& state,
                const NodeRecord& next,
                metadata::Transaction& transaction) {
    store_record(transaction, next);
    for (const NodeRecord& node : state.view->metadata.nodes) {
        if (!has_left(node.state)) {
            transaction.require_unchanged(node_key(node.id));
        }
    }
}

Status reserve(const ClusterState& state,
               const std::string& name,
               MemberRole role,
               metadata::Transaction& transaction) {
    if (!state.view->metadata.cluster.has_value()) {
        return Status(Code::kUnavailable, "the cluster is being formed; try again");
    }
    ClusterRecord cluster = *state.view->metadata.cluster;
    const bool is_learner = role == MemberRole::kLearner;
    const NodeRecord* const holder = state.view->metadata.find_named(name);
    if (holder != nullptr) {
        if (holder->state == NodeState::kExpected && holder->is_learner == is_learner) {
            return {};
        }
        return Status(Code::kAlreadyExists,
                      "the name " + name + " belongs to node " +
                          std::to_string(holder->id.value()) + ", which is " +
                          std::string(node_state_name(holder->state)));
    }
    NodeRecord node;
    node.id = cluster.next_node_id;
    node.name = name;
    node.state = NodeState::kExpected;
    node.is_learner = is_learner;
    KVSTORE_TRY_OK(check_record(node));
    if (std::ranges::any_of(name, [](char c) { return c <= ' ' || c > '~'; })) {
        return Status(Code::kInvalidArgument,
                      "no node can have this name as its --id; use only a-z A-Z 0-9 . _ -");
    }
    cluster.next_node_id = cluster.next_node_id.next();
    store_record(transaction, node);
    store_record(transaction, cluster);
    return {};
}

std::vector<std::string> join_addresses(const ClusterState& state) {
    std::vector<std::string> addresses;
    for (const NodeRecord& node : state.view->metadata.nodes) {
        if (node.state == NodeState::kActive && addresses.size() < kJoinAddressesMax) {
            addresses.push_back(node.peer_address);
        }
    }
    return addresses;
}

// Whether `called` is this node, and the cluster has removed it.
bool is_removed_self(const Members& members, NodeId self, std::string_view called) {
    if (!members.is_removed()) {
        return false;
    }
    const auto view = members.view();
    const NodeRecord* const named = view->metadata.find_named(called);
    return named != nullptr ? named->id == self
                            : called == view->metadata.find_node(self)->name ||
                                  called == std::to_string(self.value());
}

async::Task<void> ask_for_positions(Members* members,
                                    env::Clock* clock,
                                    const ClusterState* state,
                                    internal::ReplicaFacts* facts) {
    facts->positions.clear();
    facts->silent.clear();
    for (const PlacementNode& node : state->input.nodes) {
        if (!is_member(node.state) || node.liveness != Liveness::kAlive) {
            continue;
        }
        const auto deadline = async::Deadline::after(clock->now(), std::chrono::seconds(1));
        auto told = co_await members->positions(node.id, deadline);
        if (told.ok()) {
            facts->positions[node.id] = *std::move(told);
        } else if (told.status().code() != Code::kInvalidArgument) {
            facts->silent.push_back(node.id);
        }
    }
}

}  // namespace

async::Task<Result<std::vector<MemberInfo>>> ClusterAdministration::members() {
    Request request(*this);
    const Status looked = co_await request.read();
    KVSTORE_CO_TRY_OK(looked);
    const ClusterState& state = request.state();
    std::vector<MemberInfo> members;
    for (const NodeRecord& record : state.view->metadata.nodes) {
        if (has_left(record.state)) {
            continue;
        }
        MemberInfo member;
        member.record = record;
        member.doubt = request.doubt();
        const PlacementNode& node =
            *std::ranges::find(state.input.nodes, record.id, &PlacementNode::id);
        member.liveness = node.liveness;
        member.disk = node.disk;
        for (const ShardRecord& shard : state.view->metadata.shards) {
            member.replicas +=
                static_cast<std::size_t>(std::ranges::count(shard.voters, record.id) +
                                         std::ranges::count(shard.learners, record.id));
        }
        member.leaders = static_cast<std::size_t>(
            std::ranges::count(state.input.shards, record.id, &PlacementShard::leader));
        for (const PlacementShard& shard : state.input.shards) {
            member.damaged +=
                static_cast<std::size_t>(std::ranges::count(shard.damaged, record.id));
        }
        members.push_back(std::move(member));
    }
    std::ranges::sort(members, {}, [](const MemberInfo& member) { return member.record.id; });
    co_return members;
}

async::Task<Result<std::vector<ShardInfo>>> ClusterAdministration::shards() {
    Request request(*this);
    const Status looked = co_await request.read();
    KVSTORE_CO_TRY_OK(looked);
    const ClusterState& state = request.state();
    std::vector<ShardInfo> shards;
    for (const ShardRecord& record : state.view->map->shards()) {
        ShardInfo shard;
        shard.record = record;
        shard.doubt = request.doubt();
        shard.leader =
            std::ranges::find(state.input.shards, record.id, &PlacementShard::id)->leader;
        shards.push_back(std::move(shard));
    }
    co_return shards;
}

// Under load no two replicas are level. So a replica is behind only if it does not soon reach the
// place where the foremost one stood at the first look.
async::Task<Result<std::vector<std::string>>> ClusterAdministration::judge_stop(std::string node) {
    Request request(*this);
    KVSTORE_CO_TRY_OK(co_await request.read());
    const ClusterState& state = request.state();
    KVSTORE_CO_TRY(const NodeRecord* const record, internal::find_node(state, node));
    if (!request.doubt().empty()) {
        co_return std::vector<std::string>(1, request.doubt());
    }
    internal::ReplicaFacts facts;
    if (parts_.survey_rings) {
        facts.rings = co_await parts_.survey_rings();
    }
    std::vector<std::string> reasons = internal::reasons_against_stop(state, facts, record->id);
    if (!reasons.empty()) {
        co_return reasons;
    }
    env::Clock& clock = parts_.env.clock;
    co_await ask_for_positions(&parts_.members, &clock, &state, &facts);
    facts.goals = internal::foremost_of(facts.positions);
    const MonotonicTime end = clock.now() + kCatchUpPatience;
    for (;;) {
        reasons = internal::reasons_against_stop(state, facts, record->id);
        if (reasons.empty() || !is_waiting_ || clock.now() >= end) {
            co_return reasons;
        }
        co_await clock.sleep(kPause);
        co_await ask_for_positions(&parts_.members, &clock, &state, &facts);
    }
}

async::Task<Result<NewMember>> ClusterAdministration::add_member(std::string name,
                                                                 MemberRole role) {
    Request request(*this);
    Request::Judge judge = [&](const ClusterState& state, metadata::Transaction& transaction) {
        return reserve(state, name, role, transaction);
    };
    const Status written = co_await request.write(std::move(judge));
    KVSTORE_CO_TRY_OK(written);
    NewMember member;
    member.record = *request.state().view->metadata.find_named(name);
    member.join = join_addresses(request.state());
    log_info("node expected", {{"node_number", member.record.id.value()}, {"node", name}});
    co_return member;
}

async::Task<Result<Progress>> ClusterAdministration::change_member(std::string node,
                                                                   MemberChange change,
                                                                   Duration wait) {
    Request request(*this);
    NodeId id;
    Request::Judge judge = [&](const ClusterState& state,
                               metadata::Transaction& transaction) -> Status {
        if (id == NodeId()) {
            KVSTORE_TRY(const NodeRecord* found, internal::find_node(state, node));
            id = found->id;
        }
        KVSTORE_TRY(const NodeRecord next, internal::changed_member(state, id, change));
        store_node(state, next, transaction);
        return {};
    };
    const auto has_gone = [&] {
        return change == MemberChange::kDecommission &&
               is_removed_self(parts_.members, parts_.self, node);
    };
    Status written;
    if (!has_gone()) {
        written = co_await request.write(std::move(judge));
    }
    if (has_gone()) {
        Progress done;
        done.node = parts_.self;
        co_return done;
    }
    KVSTORE_CO_TRY_OK(written);
    log_info("member change requested",
             {{"change", member_change_name(change)}, {"node_number", id.value()}});
    Request::Left left = [&](const ClusterState& state) {
        return has_gone() ? std::vector<std::string>() : internal::left_of(state, id, change);
    };
    Progress progress = co_await request.wait(std::move(left), wait);
    progress.node = id;
    co_return progress;
}

async::Task<Result<Progress>> ClusterAdministration::move_leader(ShardId shard,
                                                                 std::optional<std::string> node,
                                                                 Duration wait) {
    Request request(*this);
    Request::Judge judge = [&](const ClusterState& state,
                               metadata::Transaction& transaction) -> Status {
        NodeId leader;
        if (node.has_value()) {
            KVSTORE_TRY(const NodeRecord* found, internal::find_node(state, *node));
            leader = found->id;
        }
        KVSTORE_TRY(const ShardRecord next, internal::led_by(state, shard, leader));
        store_record(transaction, next);
        return {};
    };
    const Status written = co_await request.write(std::move(judge));
    KVSTORE_CO_TRY_OK(written);
    Request::Left left = [&](const ClusterState& state) {
        return internal::left_of_leader(state, shard);
    };
    Progress progress = co_await request.wait(std::move(left), wait);
    co_return progress;
}

async::Task<Result<Progress>> ClusterAdministration::move_shard(ShardId shard,
                                                                std::optional<Move> move,
                                                                Duration wait) {
    Request request(*this);
    Request::Judge judge = [&](const ClusterState& state,
                               metadata::Transaction& transaction) -> Status {
        std::optional<internal::ReplicaMove> nodes;
        if (move.has_value()) {
            KVSTORE_TRY(const NodeRecord* from, internal::find_node(state, move->from));
            KVSTORE_TRY(const NodeRecord* to, internal::find_node(state, move->to));
            nodes = internal::ReplicaMove{.from = from->id, .to = to->id};
        }
        KVSTORE_TRY(const ShardRecord next, internal::moved(state, shard, nodes));
        store_record(transaction, next);
        return {};
    };
    const Status written = co_await request.write(std::move(judge));
    KVSTORE_CO_TRY_OK(written);
    Request::Left left = [&](const ClusterState& state) {
        return internal::left_of_move(state, shard);
    };
    Progress progress = co_await request.wait(std::move(left), wait);
    co_return progress;
}

}  // namespace kvstore::cluster
