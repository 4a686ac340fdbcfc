#include "kv/catalog/reshard_steps.h"

#include <algorithm>
#include <utility>

#include "base/fields.h"
#include "base/landmark.h"
#include "base/log.h"
#include "kv/planted_bugs.h"
#include "kv/types/keyspace_record.h"
#include "mvcc/internal_operations.h"

namespace kvstore::kv {

namespace {

using cluster::ClusterView;
using cluster::Resharding;
using cluster::ShardRecord;
using Notice = ReshardNotice::Kind;

constexpr int kFlushAttemptsMax = 20;
// Each waits two seconds for the long programs that began before the shard was marked.
constexpr int kDrainAttemptsMax = 30;
// A script across shards may hold its locks for seconds. Each attempt stops the shard's writes for a
// moment, so the later ones leave time for them.
constexpr int kCloseAttemptsMax = 30;
constexpr int kQuickCloseAttempts = 5;
constexpr Duration kClosePause = std::chrono::milliseconds(200);
constexpr Duration kStepTimeout = std::chrono::seconds(3);
constexpr Duration kFlushTimeout = std::chrono::seconds(30);
// The children may rewrite the whole shard before the parent's files go.
constexpr std::uint64_t kNeededBytesMax = 32ULL << 30U;

Status records_changed() {
    return {Code::kConflict, "the shard's replicas or settings changed meanwhile"};
}

std::vector<ShardId> ids_of(const auto& parents) {
    std::vector<ShardId> ids;
    ids.reserve(parents.size());
    for (const auto& parent : parents) {
        ids.push_back(parent.record.id);
    }
    return ids;
}

std::string node_text(const ClusterView& view, NodeId id) {
    const cluster::NodeRecord* const node = view.metadata.find_node(id);
    return "node '" + (node != nullptr ? node->name : std::to_string(id.value())) + "'";
}

Status check_answer(const ClusterView& view, const ReshardNotices::Answers& answers, NodeId node) {
    const auto answer = answers.find(node);
    if (answer == answers.end()) {
        return {Code::kUnavailable, node_text(view, node) + " does not respond"};
    }
    const Status& status = answer->second.status;
    return status.ok()
               ? status
               : Status(Code::kUnavailable,
                        node_text(view, node) + " is not ready: " + std::string(status.message()));
}

// A child that has all keys of its parent.
ShardRecord child_of(const ShardRecord& parent, ShardId id) {
    ShardRecord child = parent;
    child.id = id;
    child.epoch = kFounding;
    child.learners.clear();
    child.resharding = {.has_automatic_start = parent.resharding.has_automatic_start};
    return child;
}

}  // namespace

async::Task<Status> ReshardSteps::split(ShardRecord shard, Bytes key) {
    KVSTORE_ASSERT(shard.contains(key) && key != shard.range_start);
    return run({Parent{.record = std::move(shard)}}, std::move(key));
}

async::Task<Status> ReshardSteps::merge(ShardRecord left, ShardRecord right) {
    KVSTORE_ASSERT(left.range_end == right.range_start && left.voters == right.voters);
    return run({Parent{.record = std::move(left)}, Parent{.record = std::move(right)}}, Bytes());
}

async::Task<Status> ReshardSteps::replace(ShardRecord shard) {
    return run({Parent{.record = std::move(shard)}}, Bytes());
}

async::Task<Status> ReshardSteps::run(Parents parents, Bytes key) {
    Status done = co_await check_voters(&parents);
    for (std::size_t i = 0; i < parents.size() && done.ok(); ++i) {
        done = co_await announce(&parents[i], key);
    }
    // Measuring may have taken long, and the flush that follows the close has to be short. This also
    // finds a delete of all keys that came just before the announcement; a later one withdraws it.
    if (done.ok()) {
        done = co_await check_voters(&parents);
    }
    if (done.ok()) {
        done = co_await mark_closing(&parents);
    }
    if (done.ok()) {
        done = co_await drain(&parents);
    }
    if (done.ok() && planted_bug(bugs::kSplitPublishesEarly)) {
        Parents open = parents;
        open.front().closed = mvcc::SplitState{.key = key};
        done = co_await publish(&open);
    }
    for (std::size_t i = 0; i < parents.size() && done.ok(); ++i) {
        done = co_await close(&parents[i]);
    }
    const Status finished = co_await finish(&parents);
    co_return done.ok() ? finished : done;
}

async::Task<Status> ReshardSteps::recover(ShardRecord shard, std::uint64_t announcement) {
    Parents parents;
    const ShardRecord* const partner = core_.view()->map->find(shard.resharding.partner);
    if (partner != nullptr && partner->resharding.partner == shard.id) {
        parents.push_back({.record = *partner, .announcement = partner->resharding.announcement});
    }
    announcement = shard.resharding.is_closing() ? shard.resharding.announcement : announcement;
    parents.push_back({.record = std::move(shard), .announcement = announcement});
    std::ranges::sort(
        parents, {}, [](const Parent& parent) { return ByteView(parent.record.range_start); });
    co_return co_await finish(&parents);
}

// ---- before the close ----

// Also makes every replica flush.
async::Task<Status> ReshardSteps::check_voters(const Parents* parents) {
    constexpr std::uint64_t kLagEntriesMax = 10'000;
    const auto answers = co_await notices_.send(Notice::kFlush, ids_of(*parents), kFlushTimeout);
    const ShardRecord& last = parents->back().record;
    for (const NodeId voter : last.voters) {
        KVSTORE_CO_TRY_OK(check_answer(*core_.view(), answers, voter));
        // The children would have to wait for that sweep.
        if (answers.at(voter).has_cleared_rows) {
            co_return Status(Code::kConflict,
                             "the shard is still removing keys after a delete of all");
        }
        if (answers.at(voter).free_bytes < std::min(last.resharding.bytes, kNeededBytesMax)) {
            co_return Status(Code::kDiskFull,
                             node_text(*core_.view(), voter) +
                                 " has no disk space for a second copy of the shard");
        }
    }
    for (const replication::ShardStatistics& replica : core_.host().statistics()) {
        if (replica.description.id == last.id && replica.lag_entries > kLagEntriesMax) {
            co_return Status(Code::kUnavailable, "a replica is far behind its leader");
        }
        // A voter leaves the group before it leaves the record.
        const auto parent = std::ranges::find(
            *parents, replica.description.id, [](const Parent& each) { return each.record.id; });
        if (parent != parents->end() &&
            !std::ranges::is_permutation(replica.voters, parent->record.voters)) {
            co_return records_changed();
        }
    }
    co_return Status();
}

async::Task<Result<OperationOutcome>> ReshardSteps::propose(Parent* parent,
                                                            mvcc::Operation operation) {
    const Pending pending = reader_.proposer().propose_own(
        parent->record.id, {.operations = {operation}}, core_.deadline_after(kStepTimeout));
    KVSTORE_CO_TRY(CommandOutcome outcome, co_await pending->done());
    if (const Bytes& told = outcome.operations.at(0).text; !told.empty()) {
        KVSTORE_CO_TRY(parent->closed, mvcc::decode_split_state(told));
        parent->last = outcome.revision;
    }
    co_return std::move(outcome.operations.front());
}

async::Task<Status> ReshardSteps::announce(Parent* parent, Bytes key) {
    const mvcc::Operation announcing{.kind = mvcc::OperationKind::kAnnounceSplit, .key = key};
    KVSTORE_CO_TRY(const OperationOutcome outcome, co_await propose(parent, announcing));
    if (parent->closed) {
        co_return records_changed();
    }
    if (outcome.code != Code::kOk) {
        co_return Status(Code::kConflict, "the shard is still being restored");
    }
    parent->announcement = static_cast<std::uint64_t>(outcome.number);
    if (key.empty()) {
        co_return Status();
    }
    mvcc::Measurement measured;
    KVSTORE_CO_TRY_OK(co_await core_.host().measure_shard(parent->record.id, &measured));
    parent->base = measured.base;
    co_return measured.announcement == parent->announcement ? Status() : records_changed();
}

async::Task<Status> ReshardSteps::mark_closing(const Parents* parents) {
    return store_.update([this, parents](metadata::Transaction& transaction) {
        const ClusterView& view = *core_.view();
        const std::string& name = parents->front().record.keyspace;
        const KeyspaceHandle keyspace = core_.keyspaces().find(name);
        if (keyspace == nullptr || !keyspace->info().options.splits ||
            is_shelved(view, keyspace->info().shard)) {
            return records_changed();
        }
        transaction.require_unchanged(keyspace_key(name));
        for (std::size_t at = 0; at < parents->size(); ++at) {
            const Parent& parent = (*parents)[at];
            const ShardRecord* const newest = view.map->find(parent.record.id);
            if (newest == nullptr || newest->epoch != parent.record.epoch ||
                newest->resharding.is_closing() || newest->resharding.is_closed()) {
                return records_changed();
            }
            ShardRecord closing = *newest;
            closing.resharding.announcement = parent.announcement;
            closing.resharding.bytes = std::max<std::uint64_t>(parent.record.resharding.bytes, 1);
            closing.resharding.partner =
                parents->size() > 1 ? (*parents)[1 - at].record.id : ShardId();
            cluster::store_record(transaction, closing);
        }
        return Status();
    });
}

// The voters must know that the keyspace splits. Other nodes would only fail some requests.
async::Task<Status> ReshardSteps::drain(const Parents* parents) {
    const auto is_busy = [](const auto& answer) {
        return answer.second.status.code() == Code::kOverloaded;
    };
    ReshardNotices::Answers answers;
    for (int i = 0; i < kDrainAttemptsMax; ++i) {
        answers = co_await notices_.send(Notice::kDrain, ids_of(*parents), kStepTimeout);
        if (std::ranges::none_of(answers, is_busy) || core_.is_refusing()) {
            break;
        }
    }
    const NodeJudge* const judge = core_.options().cluster.judge;
    for (const cluster::NodeRecord& node : core_.view()->metadata.nodes) {
        if (lists(parents->front().record.voters, node.id) ||
            (cluster::is_member(node.state) && judge != nullptr && judge->is_usable(node.id))) {
            KVSTORE_CO_TRY_OK(check_answer(*core_.view(), answers, node.id));
        }
    }
    co_return Status();
}

async::Task<Status> ReshardSteps::close(Parent* parent) {
    const Bytes base = encode_fields(parent->base);
    const mvcc::Operation closing = mvcc::close_for_split(parent->announcement, base);
    for (int i = 0; i < kCloseAttemptsMax && !core_.is_refusing(); ++i) {
        if (i >= kQuickCloseAttempts) {
            co_await core_.env().clock.sleep(kClosePause);
        }
        const Result<OperationOutcome> outcome = co_await propose(parent, closing);
        const Code code = outcome.ok() ? outcome->code : outcome.status().code();
        if (code != Code::kLocked) {
            co_return code == Code::kConflict ? records_changed() : outcome.status();
        }
    }
    co_return Status(Code::kLocked, "transactions kept the shard locked");
}

// ---- after the close, or instead of it ----

async::Task<Status> ReshardSteps::withdraw(Parent* parent) {
    if (parent->closed || parent->announcement == 0) {
        co_return Status();
    }
    const mvcc::Operation withdrawing = mvcc::withdraw_split(parent->announcement);
    const Result<OperationOutcome> outcome = co_await propose(parent, withdrawing);
    if (!outcome.ok() || parent->closed) {
        co_return outcome.status();
    }
    Callback<bool(Resharding&)> reopen = [parent](Resharding& resharding) {
        if (resharding.announcement != parent->announcement) {
            return false;
        }
        resharding.announcement = 0;
        resharding.partner = ShardId();
        return true;
    };
    co_return co_await change_record(parent->record.id, std::move(reopen));
}

// A closed shard does not wait for its partner. It then gets one child with the same range.
async::Task<Status> ReshardSteps::finish(Parents* parents) {
    Status first;
    for (Parent& parent : *parents) {
        const Status withdrawn = co_await withdraw(&parent);
        first = first.ok() ? withdrawn : first;
    }
    std::erase_if(*parents, [](const Parent& parent) { return !parent.closed; });
    if (parents->empty() || (planted_bug(bugs::kMergeWaitsForPartner) && parents->size() == 1 &&
                             parents->front().closed->key.empty())) {
        co_return first;
    }
    KVSTORE_CO_TRY_OK(co_await wait_until_durable(parents));
    KVSTORE_CO_TRY_OK(co_await publish(parents));
    static_cast<void>(co_await notices_.send(Notice::kFollow, {}, kStepTimeout));
    co_return first;
}

// Where the log is not synced, a power loss could take back a close that has children.
async::Task<Status> ReshardSteps::wait_until_durable(const Parents* closed) {
    constexpr Duration kPause = std::chrono::milliseconds(5);
    for (int i = 0; i < kFlushAttemptsMax && !core_.options().is_log_synced; ++i) {
        const auto answers = co_await notices_.send(Notice::kFlush, ids_of(*closed), kStepTimeout);
        const auto count = std::ranges::count_if(answers, [](const auto& answer) {
            return answer.second.status.ok() && answer.second.are_superseded;
        });
        if (count > std::ssize(closed->front().record.voters) / 2) {
            co_return Status();
        }
        co_await core_.env().clock.sleep(kPause);
    }
    co_return core_.options().is_log_synced
        ? Status()
        : Status(Code::kUnavailable, "no majority has flushed the closed shard");
}

void ReshardSteps::plan_children(const Parents& closed, metadata::Transaction& transaction) const {
    const ClusterView& view = *core_.view();
    cluster::ClusterRecord cluster = view.metadata.cluster.value_or(cluster::ClusterRecord());
    const auto take_id = [&cluster] {
        return std::exchange(cluster.next_shard_id, cluster.next_shard_id.next());
    };
    std::vector<ShardRecord> children;
    for (const Parent& parent : closed) {
        const ShardRecord* const open = view.map->find(parent.record.id);
        if (open == nullptr ||
            (open->resharding.is_closed() && !planted_bug(bugs::kSplitPublishesTwice))) {
            continue;  // its keyspace was dropped, or another node was faster
        }
        const mvcc::SplitState split = parent.closed.value_or(mvcc::SplitState());
        const std::uint64_t date_ms = split.closing.value_or(mvcc::Closing()).date_ms;
        const bool joins = !children.empty() && split.key.empty() &&
                           children.back().range_start == closed.front().record.range_start &&
                           children.back().voters == open->voters;
        ShardRecord& child =
            joins ? children.back() : children.emplace_back(child_of(*open, take_id()));
        child.range_end = open->range_end;
        child.resharding.parents.push_back({.id = open->id,
                                            .last = parent.last,
                                            .range_start = open->range_start,
                                            .range_end = open->range_end});
        child.resharding.born_ms =
            std::max({child.resharding.born_ms, date_ms, open->resharding.born_ms});
        const std::uint64_t parts = split.key.empty() ? 1 : 2;
        child.resharding.bytes += std::max<std::uint64_t>(open->resharding.bytes / parts, 1);
        child.resharding.load += open->resharding.load / parts;
        if (open->resharding.load != 0) {
            child.resharding.load_reporter = open->resharding.load_reporter;
        }
        if (!split.key.empty()) {
            ShardRecord upper = child;
            upper.id = take_id();
            upper.range_start = child.range_end = split.key;
            upper.resharding.has_automatic_start =
                open->resharding.request != cluster::ReshardRequest::kSplit ||
                open->resharding.requested_key != split.key;
            children.push_back(std::move(upper));
        }
        ShardRecord ended = *open;
        ended.resharding = {.parents = open->resharding.parents,
                            .born_ms = open->resharding.born_ms,
                            .closed_at = parent.last,
                            .closed_ms = date_ms,
                            .bytes = std::max<std::uint64_t>(open->resharding.bytes, 1)};
        cluster::store_record(transaction, ended);
    }
    for (const ShardRecord& child : children) {
        cluster::store_record(transaction, child);
    }
    if (!children.empty()) {
        cluster::store_record(transaction, cluster);
    }
}

async::Task<Status> ReshardSteps::publish(const Parents* closed) {
    bool has_children = false;
    metadata::Edit edit = [&](metadata::Transaction& transaction) {
        plan_children(*closed, transaction);
        has_children = transaction.has_writes();
        return Status();
    };
    const Status written = co_await store_.update(std::move(edit));
    if (written.ok() && has_children) {
        const Parent& last = closed->back();
        const bool is_split = last.closed && !last.closed->key.empty();
        const bool is_merge = closed->size() > 1;
        reach(is_split   ? Landmark::kShardSplit
              : is_merge ? Landmark::kShardsMerged
                         : Landmark::kShardReplaced);
        log_info("shard closed, and its children published",
                 {{"keyspace", last.record.keyspace},
                  {"shard", last.record.id.value()},
                  {"change",
                   is_split   ? "split"
                   : is_merge ? "merge"
                              : "replace"}});
    }
    co_return written;
}

async::Task<Status> ReshardSteps::change_record(ShardId shard, Callback<bool(Resharding&)> change) {
    metadata::Edit edit = [&](metadata::Transaction& transaction) -> Status {
        const ShardRecord* const newest = core_.view()->map->find(shard);
        if (newest == nullptr) {
            return {Code::kNotFound, "no shard " + std::to_string(shard.value())};
        }
        if (ShardRecord changed = *newest; change(changed.resharding)) {
            cluster::store_record(transaction, changed);
        }
        return {};
    };
    co_return co_await store_.update(std::move(edit));
}

}  // namespace kvstore::kv
