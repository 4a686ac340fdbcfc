#include "cluster/controller.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "cluster/directory.h"
#include "cluster/idle_pace.h"
#include "cluster/internal/shard_step.h"
#include "cluster/internal/survey.h"

namespace kvstore::cluster {
namespace {

using internal::ShardStep;

constexpr Duration kStorePatience = std::chrono::seconds(2);
constexpr Duration kActPatience = std::chrono::seconds(3);
// Steps that are carried out side by side, each of another shard.
constexpr int kWorkers = 8;

std::string_view name_of(ActionKind kind) {
    switch (kind) {
        case ActionKind::kTransferLeader: return "transfer leader";
        case ActionKind::kPromoteLearner: return "promote learner";
        case ActionKind::kRemoveVoter: return "remove voter";
        case ActionKind::kRemoveLearner: return "remove learner";
        case ActionKind::kAddLearner: return "add learner";
    }
    return "unknown";
}

// For people.
std::string_view name_of(const ShardStep& step) {
    return step.acts.empty() ? "write record" : name_of(step.acts.front().kind);
}

// A founder makes a child out of its own replicas of the parents, so those must stay where they are.
std::set<ShardId> parents_in_use(const ClusterView& view) {
    std::set<ShardId> parents;
    for (const ShardRecord& record : view.metadata.shards) {
        for (const ShardParent& parent : record.resharding.parents) {
            if (record.epoch == kFounding) {
                parents.insert(parent.id);
            }
        }
    }
    return parents;
}

}  // namespace

// One pass: read, ask, put right, plan, carry out.
//
// Lifetime  In the frame of run().
class Controller::Round {
public:
    explicit Round(Controller& controller)
        : owner_(controller),
          survey_({.env = controller.env_,
                   .store = controller.store_,
                   .members = controller.members_,
                   .gossip = controller.gossip_,
                   .self = controller.self_,
                   .factor_of = controller.options_.factor_of}),
          work_(controller.env_.scheduler) {}

    // Returns: whether anything was changed.
    async::Task<bool> run() {
        const Status read = co_await survey_.read();
        if (!read.ok()) {
            fail("the system shard cannot be read", read);
            co_return false;
        }
        view_ = survey_.view();
        if (!view_->metadata.cluster.has_value()) {
            co_return false;  // being formed
        }
        co_await survey_.ask();
        owner_.obstacles_.clear();
        put_right();
        plan();
        co_await carry_out_steps();
        co_await dismiss_emptied_nodes();
        ++owner_.statistics_.rounds;
        co_return has_changed_;
    }

    // Null: the round could not read it.
    [[nodiscard]] const ClusterView* view() const { return view_.get(); }

    // Whether the round found nothing to do and nothing to wait for.
    [[nodiscard]] bool was_idle() const {
        const auto is_settled = [](const PlacementShard& shard) {
            return shard.leader != NodeId() && !shard.is_changing && shard.learners.empty();
        };
        return view_ != nullptr && steps_.empty() && std::ranges::all_of(input_.shards, is_settled);
    }

private:
    void put_right() {
        input_.now = owner_.env_.clock.now();
        input_.nodes = survey_.nodes();
        Callback<bool(NodeId)> can_take = [this](NodeId id) {
            const auto node = std::ranges::find(input_.nodes, id, &PlacementNode::id);
            return node != input_.nodes.end() && node->state == NodeState::kActive &&
                   node->liveness != Liveness::kDead && !node->is_learner;
        };
        const std::set<ShardId> needed = parents_in_use(*view_);
        for (const ShardRecord& record : view_->metadata.shards) {
            PlacementShard shard = survey_.shard_of(record);
            shard.is_changing = shard.is_changing || is_being_founded(shard);
            shard.is_changing =
                shard.is_changing || record.resharding.is_closing() || needed.contains(record.id);
            shard.heirs_in_vain = owner_.transfers_.waiting(record.id, input_.now);
            const LedShard* const group = survey_.find_group(record.id);
            if (group != nullptr && !group->is_changing) {
                auto repair = internal::repair_of(record, *group, can_take);
                if (repair.has_value()) {
                    shard.is_changing = true;
                    steps_.push_back(*std::move(repair));
                }
            }
            input_.shards.push_back(std::move(shard));
        }
    }

    // A founder that has not made its replica yet would take it for lost once others have changed
    // the record. Nobody waits for one that has left, is dead, has no room for it, or has lost it.
    [[nodiscard]] bool is_being_founded(const PlacementShard& shard) const {
        const auto is_expected = [this](NodeId voter) {
            const auto node = std::ranges::find(input_.nodes, voter, &PlacementNode::id);
            return node != input_.nodes.end() && is_member(node->state) &&
                   node->liveness != Liveness::kDead && node->disk != DiskState::kFull &&
                   node->disk != DiskState::kFailed && node->disk != DiskState::kHung;
        };
        return shard.epoch == kFounding && shard.damaged.empty() &&
               std::ranges::all_of(shard.voters, is_expected);
    }

    void plan() {
        PlacementOptions options = owner_.options_.placement;
        options.replace_after = view_->metadata.cluster->replace_after;
        Plan planned = plan_placement(input_, options);
        owner_.obstacles_ = std::move(planned.obstacles);
        for (const Action& action : planned.actions) {
            const ShardRecord* record = view_->map->find(action.shard);
            KVSTORE_ASSERT(record != nullptr);
            steps_.push_back(internal::step_of(action, *record));
        }
    }

    async::Task<void> carry_out_steps() {
        for (int i = 0; i < kWorkers; ++i) {
            work_.spawn(work());
        }
        co_await work_.close();
    }

    async::Task<void> work() {
        while (next_step_ < steps_.size() && owner_.may_go_on()) {
            const ShardStep step = std::move(steps_[next_step_++]);
            log_info("shard step",
                     {{"step", name_of(step)},
                      {"shard", step.shard.value()},
                      {"node_number", step.node.value()},
                      {"reason", step.reason}});
            const Status done = co_await carry_out(&step);
            if (done.ok()) {
                ++owner_.statistics_.actions;
                has_changed_ = true;
                continue;
            }
            ++owner_.statistics_.failures;
            log_warning("a shard rebalancing step failed",
                        {{"step", name_of(step)},
                         {"shard", step.shard.value()},
                         {"node_number", step.node.value()},
                         {"error", done.to_string()}});
        }
    }

    async::Task<Status> carry_out(const ShardStep* step) {
        if (step->record_before.has_value()) {
            const Status founded = co_await check_founded(step->shard);
            KVSTORE_CO_TRY_OK(founded);
            const Status written = co_await write(step->record_before, step->taker);
            KVSTORE_CO_TRY_OK(written);
        }
        for (std::size_t i = 0; i < step->acts.size(); ++i) {
            if (!owner_.may_go_on()) {
                co_return Status(Code::kNotLeader, "another node controls the cluster now");
            }
            const ShardStep::Act act = step->acts[i];
            const async::Deadline deadline = in(kActPatience);
            if (act.kind == ActionKind::kTransferLeader) {
                owner_.transfers_.begin(step->shard, act.node, owner_.env_.clock.now());
            }
            const Status done = co_await owner_.members_.act(
                survey_.leader_of(step->shard), act.kind, step->shard, act.node, deadline);
            KVSTORE_CO_TRY_OK(done);
        }
        if (step->record_after.has_value()) {
            const Status written = co_await write(step->record_after, NodeId());
            KVSTORE_CO_TRY_OK(written);
        }
        co_return Status();
    }

    // A change of the record ends the founding, and founders that have no replica by then cannot
    // vote. So the leader first proves that a majority still answers: a transfer to itself does.
    async::Task<Status> check_founded(ShardId shard) {
        if (view_->map->find(shard)->epoch != kFounding) {
            co_return Status();
        }
        const NodeId leader = survey_.leader_of(shard);
        const async::Deadline deadline = in(kActPatience);
        co_return co_await owner_.members_.act(
            leader, ActionKind::kTransferLeader, shard, leader, deadline);
    }

    // Errors: kInvalidArgument: no record may be so; those of the store.
    async::Task<Status> write(std::optional<ShardRecord> next, NodeId taker) {
        KVSTORE_CO_TRY_OK(check_record(*next));
        metadata::Transaction transaction(view_->rows);
        store_record(transaction, *next);
        if (taker != NodeId()) {
            transaction.require_unchanged(node_key(taker));
        }
        const async::Deadline deadline = in(kStorePatience);
        Status written = co_await owner_.store_.commit(std::move(transaction), deadline);
        co_return written;
    }

    // Nobody can give them a replica meanwhile: see ShardStep::taker.
    async::Task<void> dismiss_emptied_nodes() {
        for (std::size_t i = 0; i < view_->metadata.nodes.size() && owner_.may_go_on(); ++i) {
            NodeRecord node = view_->metadata.nodes[i];
            if (node.state != NodeState::kDecommissioning || has_replica(node.id)) {
                continue;
            }
            node.state = NodeState::kRemoved;
            metadata::Transaction transaction(view_->rows);
            store_record(transaction, node);
            const async::Deadline deadline = in(kStorePatience);
            const Status written = co_await owner_.store_.commit(std::move(transaction), deadline);
            if (!written.ok()) {
                fail("a decommissioned node could not be removed", written);
                continue;
            }
            has_changed_ = true;
            ++owner_.statistics_.actions;
            log_info(
                "node decommissioned",
                {{"node_number", node.id.value()}, {"reason", "all its replicas have been moved"}});
        }
    }

    [[nodiscard]] bool has_replica(NodeId node) const {
        if (std::ranges::any_of(view_->metadata.rings, [node](const quorum::RingHandle& ring) {
                return ring->find_member(node) != nullptr;
            })) {
            return true;
        }
        return std::ranges::any_of(view_->metadata.shards, [node](const ShardRecord& shard) {
            return std::ranges::find(shard.voters, node) != shard.voters.end() ||
                   std::ranges::find(shard.learners, node) != shard.learners.end();
        });
    }

    void fail(std::string_view what, const Status& why) {
        ++owner_.statistics_.failures;
        log_warning(what, {{"error", why.to_string()}});
    }

    [[nodiscard]] async::Deadline in(Duration span) const {
        return async::Deadline::after(owner_.env_.clock.now(), span);
    }

    Controller& owner_;
    internal::Survey survey_;
    std::shared_ptr<const ClusterView> view_;
    PlacementInput input_;
    std::vector<ShardStep> steps_;
    std::size_t next_step_ = 0;
    bool has_changed_ = false;
    async::Gate work_;
};

Controller::Controller(env::Env& env,
                       metadata::Store& store,
                       Members& members,
                       const Gossip& gossip,
                       NodeId self,
                       ControllerOptions options)
    : env_(env),
      store_(store),
      members_(members),
      gossip_(gossip),
      self_(self),
      options_(std::move(options)),
      worker_(env) {
    KVSTORE_ASSERT(options_.factor_of);
}

Controller::~Controller() {
    KVSTORE_ASSERT(!is_running_);
}

void Controller::start() {
    KVSTORE_ASSERT(!is_running_);
    is_running_ = true;
    worker_.spawn(run());
}

async::Task<void> Controller::stop() {
    is_running_ = false;
    co_await worker_.stop();
}

async::Task<void> Controller::run() {
    IdlePace pace;
    MapVersion version;
    std::size_t shard_count = 0;
    while (is_running_) {
        bool has_changed = false;
        if (!store_.is_leader()) {
            obstacles_.clear();
            pace.note_change();
        } else if (pace.is_due(shard_count) || store_.read_local(version).has_value()) {
            Round round(*this);
            has_changed = co_await round.run();
            if (!round.was_idle() || round.view()->rows.version != version) {
                pace.note_change();
            }
            if (round.view() != nullptr) {
                version = round.view()->rows.version;
                shard_count = round.view()->metadata.shards.size();
            }
        }
        co_await worker_.wait(has_changed ? options_.interval / 10 : options_.interval);
    }
}

}  // namespace kvstore::cluster
