// A member's commands, from their proposer to the end of the turn.
#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "mvcc/cost/cost_share.h"
#include "mvcc/cost_limit.h"
#include "mvcc/split/split_state.h"
#include "replication/long_command.h"
#include "replication/planted_bugs.h"
#include "replication/replica/expiry_times.h"
#include "replication/replica/renewal_search.h"
#include "replication/strong/raft_group.h"
#include "replication/strong/table_room.h"

namespace kvstore::replication {
namespace {

// What is kept of the memory in which commands are encoded.
constexpr std::size_t kKeptScratchMax = 1U << 20U;

// A new shard rises before it, since the first level deletes record by record.
bool deletes_range(const mvcc::Operation& operation) {
    return operation.kind == mvcc::OperationKind::kDeleteRange;
}

// A group without a consensus core has no log whose entries it could save.
bool uses_bundles(const std::optional<raft::Node>& node, const mvcc::Shard& shard) {
    return node.has_value() && shard.allows(mvcc::kBundleLevel);
}

bool is_bundled_operation(const mvcc::Command& command) {
    return command.operations.size() == 1 && command.conditions.empty() && !command.control &&
           mvcc::may_be_bundled(command.operations.front());
}

// Also after its end is settled, which adds no more than encoded_bytes_max() allows for.
std::size_t bundled_bytes(const mvcc::Operation& operation) {
    return mvcc::BundleWriter::kItemOverhead + mvcc::encoded_bytes_max(operation);
}

// A shard that was closed at level 1 must rise before it understands kReopen.
bool is_step_of_reopening(ByteView encoded) {
    mvcc::Command command;
    return mvcc::decode_command(encoded, command).ok() && command.operations.size() == 1 &&
           (mvcc::is_reopening(command) ||
            command.operations[0].kind == mvcc::OperationKind::kRaiseLevel);
}

}  // namespace

Status RaftGroup::admit(std::size_t command_size, bool is_reopening) {
    KVSTORE_ASSERT(life_ != Life::kRecovering);
    if (!health_.ok()) {
        return Status(health_.code(), Effect::kNone, std::string(health_.message()));
    }
    if (shard_->state().is_closed() && !is_reopening) {
        return closed_status();
    }
    if (life_ >= Life::kEnding) {
        return {Code::kUnavailable, "the server is stopping"};
    }
    if (node_ && !node_->is_leader()) {
        return not_leader();
    }
    if (shared_.proposal_bytes.value() + command_size > shared_.proposal_bytes_max ||
        (shared_.wal != nullptr && shared_.wal->is_backed_up())) {
        return {Code::kOverloaded, "too many writes in progress; try again"};
    }
    if (apply_.is_out_of_room()) {
        return {Code::kDiskFull, "the disk has no space for the shard's data"};
    }
    // It would wait in the log for room, and hold up every write behind it.
    if (command_size > mvcc::kShortCommandBytesMax && command_size > shared_.free_bytes) {
        return {Code::kDiskFull,
                "the disk has no space for a command this long; divide it into several"};
    }
    if (writer_.is_waiting()) {
        return {Code::kDiskFull, "the disk has no space for the shard's pending writes"};
    }
    if (shared_.wal != nullptr) {
        KVSTORE_TRY_OK(
            shared_.wal->check_append(kEntryChecksumSize + command_size, shared_.gathered_bytes));
    }
    return check_commits();
}

bool RaftGroup::may_meet_locks() const {
    return !queue_.is_idle() || !parts().locks().empty();
}

Status RaftGroup::not_leader() const {
    const NodeId leader = node_->leader();
    return {Code::kNotLeader,
            leader == raft::kNoNode ? "no leader is known"
                                    : "node " + std::to_string(leader.value()) + " leads"};
}

Status RaftGroup::propose(const mvcc::Operation& operation, Proposal* proposal) {
    if (may_meet_locks()) [[unlikely]] {
        return propose(mvcc::Command{.operations = {operation}}, proposal);
    }
    KVSTORE_TRY_OK(rise_to(mvcc::level_of(operation)));
    KVSTORE_TRY_OK(deletes_range(operation) ? rise_to(shared_.level) : Status());
    KVSTORE_TRY_OK(check_table_room(engine_->fill(), shard_->state().history_ms != 0, operation));
    const Version stamp = clock_.stamp();
    const auto settled = with_settled_end(operation, stamp.milliseconds(), clock_);
    const mvcc::Operation& proposed = settled ? *settled : operation;
    if (!node_ && apply_.can_apply_at_once() && !deletes_range(operation)) {
        KVSTORE_TRY_OK(admit(0));
        const trace::Span span = meter_.span_of(proposal);
        apply_.apply_at_once(stamp, proposed, proposal);
        // on_applied() follows only when the engine's batch is committed, which can take long.
        if (waiters_.count() != 0) [[unlikely]] {
            waiters_.on_applied(shard_->state().revision);
        }
        return {};
    }
    if (uses_bundles(node_, *shard_) && mvcc::may_be_bundled(proposed) &&
        bundled_bytes(proposed) <= OpenBundle::kAddedBytesMax) {
        KVSTORE_TRY_OK(admit_to_bundle(bundled_bytes(proposed), 1));
        bundle_.writer().add(stamp, proposed);
        note_bundled(proposal);
        note_proposed(proposed, stamp);
        return {};
    }
    Bytes encoded = std::move(scratch_);
    encoded.clear();
    mvcc::encode_command(stamp, proposed, encoded);
    Status status = gather(encoded, proposal);
    scratch_ = std::move(encoded);
    if (status.ok()) {
        note_proposed(proposed, stamp);
    }
    return status;
}

void RaftGroup::note_proposed(const mvcc::Operation& operation, Version stamp) {
    programs_.note(operation, stamp.milliseconds());
    if (queue_.quota().is_on()) [[unlikely]] {
        charge_quota(queue_.quota().cost_of_run(*shard_, {&operation, 1}));
    }
}

void RaftGroup::charge_quota(const SizeQuota::Cost& cost) {
    const Index index = last_index().plus(gathered_.size() + (bundle_.is_open() ? 1 : 0));
    if (index > apply_.applied()) {
        queue_.quota().charge(cost, index);
    }
}

std::size_t RaftGroup::propose_run(std::span<const mvcc::Operation> run, Proposal* proposal) {
    if (!uses_bundles(node_, *shard_) || may_meet_locks()) {
        return 0;
    }
    const storage::TableFill fill = engine_->fill();
    std::size_t count = 0;
    std::size_t bytes = 0;
    bool has_end = false;
    const mvcc::Operation* checked = nullptr;
    for (const mvcc::Operation& operation :
         run.first(std::min(run.size(), OpenBundle::kCommandsMax))) {
        // Of an operation without an end or a lease, these checks look at the kind alone.
        if (checked == nullptr || operation.kind != checked->kind || operation.lease != 0 ||
            operation.expiry_mode != mvcc::ExpiryMode::kClear) {
            checked = &operation;
            has_end = has_end || names_end(operation);
            if (!mvcc::may_be_bundled(operation) || !shard_->allows(mvcc::level_of(operation)) ||
                !check_table_room(fill, shard_->state().history_ms != 0, operation).ok()) {
                break;
            }
        }
        if (bytes + bundled_bytes(operation) > OpenBundle::kAddedBytesMax) {
            break;
        }
        bytes += bundled_bytes(operation);
        ++count;
    }
    const bool has_quota = queue_.quota().is_on();
    const SizeQuota::Cost cost = has_quota ? queue_.quota().cost_of_run(*shard_, run.first(count))
                                           : SizeQuota::Cost{.operation_count = count, .bytes = {}};
    count = cost.operation_count;
    if (count == 0 || !admit_to_bundle(bytes, count).ok()) {
        return 0;
    }
    if (has_quota) [[unlikely]] {
        charge_quota(cost);
    }
    const Version stamp = clock_.stamp();
    mvcc::BundleWriter& writer = bundle_.writer();
    if (has_end || programs_.wants_notes()) {
        for (const mvcc::Operation& operation : run.first(count)) {
            const auto settled = with_settled_end(operation, stamp.milliseconds(), clock_);
            writer.add(stamp, settled ? *settled : operation);
            programs_.note(settled ? *settled : operation, stamp.milliseconds());
        }
    } else {
        writer.add(stamp, run.first(count));
    }
    note_bundled(proposal);
    return count;
}

Status RaftGroup::propose(const mvcc::Command& command, Proposal* proposal) {
    // Applying refuses it too. This keeps retries out of the log.
    if (shard_->state().is_superseded && !mvcc::is_allowed_after_close(command)) [[unlikely]] {
        return mvcc::moved_status();
    }
    if (mvcc::is_batch(command)) {
        KVSTORE_TRY_OK(admit(command.operations.front().argument.size()));
        return programs_.propose(command, proposal);
    }
    // Replicas apply the operations of a bundle faster than its commands.
    if (is_bundled_operation(command) && uses_bundles(node_, *shard_) && !may_meet_locks()) {
        return propose(command.operations.front(), proposal);
    }
    const bool has_step = command.control && command.control->step != mvcc::Step::kNone;
    if ((!has_step && !may_meet_locks()) || mvcc::is_reopening(command)) {
        return propose_now(command, proposal);
    }
    KVSTORE_TRY_OK(admit(0));
    return queue_.propose(command, proposal);
}

bool RaftGroup::may_run_out(const txn::Claim& claim) {
    if (shard_->state().expiring_key_count == 0) {
        return false;
    }
    mvcc::Record record;
    return claim.is_range ||
           shard_->find(claim.key, /*now_ms=*/0, &record) == storage::Lookup::kMustWait ||
           record.expires_at_ms != 0;
}

std::optional<std::uint64_t> RaftGroup::find_pending_renewal(Expired what,
                                                             ByteView key,
                                                             std::uint64_t expired_ms) {
    RenewalSearch search(what, key, expired_ms, ahead_ms());
    const auto search_entry = [&search](const raft::Entry* entry, std::size_t count_max) {
        if (entry != nullptr && entry->kind == raft::EntryKind::kCommand) {
            search.search(peek_command(entry->data.view()), count_max);
        }
    };
    if (!node_) {
        for (const raft::Entry& entry : apply_.queued()) {
            search_entry(&entry, SIZE_MAX);
        }
        return search.found_ms();
    }
    Index index = apply_.applied();
    if (is_in_outcome() && shard_->bundled_commands_left() > 0) {
        search_entry(log_.find(index), shard_->bundled_commands_left());
    }
    while (index < log_.last_index() && !search.has_ended()) {
        index = index.next();
        search_entry(log_.find(index), SIZE_MAX);
    }
    for (const raft::Payload& payload : gathered_) {
        search.search(peek_command(payload.view()));
    }
    if (bundle_.is_open() && bundle_.writer().count() > 0) {
        search.search(bundle_.writer().finish());
    }
    return search.found_ms();
}

void RaftGroup::expect_earlier_locks() {
    for (Index index = log_.last_index(); index > apply_.applied();
         index = Index(index.value() - 1)) {
        const raft::Entry* const entry = log_.find(index);
        if (entry != nullptr && entry->kind == raft::EntryKind::kCommand &&
            mvcc::is_prepare(peek_command(entry->data.view()))) {
            queue_.expect_locks_until(index);
            return;
        }
    }
}

Status RaftGroup::propose_now(const mvcc::Command& command, Proposal* proposal) {
    KVSTORE_TRY_OK(rise_to(mvcc::level_of(command)));
    const auto cost_limit = shared_.level >= mvcc::kCostLimitLevel
                                ? mvcc::choose_cost_limit(command, shared_.command_bytes_max)
                                : std::nullopt;
    if (!shard_->allows(shared_.level) &&
        (cost_limit || std::ranges::any_of(command.operations, deletes_range))) {
        KVSTORE_TRY_OK(rise_to(shared_.level));
    }
    KVSTORE_TRY_OK(check_table_room(engine_->fill(), shard_->state().history_ms != 0, command));
    Bytes encoded = std::move(scratch_);
    encoded.clear();
    mvcc::Command stamped = command;
    stamped.stamp = clock_.stamp();
    settle_ends(stamped, clock_);
    if (cost_limit) {
        mvcc::put_cost_limit(encoded, *cost_limit);
    }
    mvcc::encode_command(stamped, encoded);
    Status status;
    if (const std::size_t size = mvcc::without_cost_limit(encoded).size(); is_long(command, size)) {
        status = is_alone_ ? rise_to(Level(2)) : long_command_status(command, size);
    }
    const std::size_t bytes = mvcc::BundleWriter::kItemOverhead + encoded.size();
    if (uses_bundles(node_, *shard_) && bytes <= OpenBundle::kAddedBytesMax &&
        mvcc::may_be_bundled(command)) {
        status = admit_to_bundle(bytes, 1);
        if (status.ok()) {
            bundle_.writer().add(encoded);
            note_bundled(proposal);
        }
    } else if (status.ok()) {
        status = gather(encoded, proposal);
    }
    if (status.ok()) {
        programs_.note(stamped);
        if (queue_.quota().is_on()) [[unlikely]] {
            charge_quota(queue_.quota().cost_of(*shard_, stamped));
        }
    }
    if (encoded.capacity() <= kKeptScratchMax) {
        scratch_ = std::move(encoded);
    }
    return status;
}

Status RaftGroup::gather(ByteView command, Proposal* proposal) {
    KVSTORE_TRY_OK(
        admit(command.size(), shard_->state().is_closed() && is_step_of_reopening(command)));
    close_bundle();
    pending_.gather(proposal, command.size());
    if (!node_) {
        const trace::Span span = meter_.span_of(proposal);
        const Index index = last_index().next();
        raft::Payload never_lost;
        pending_.place_gathered({.term = apply_.meta().term, .first = index}, {&never_lost, 1});
        // It may be applied before it could be noted.
        programs_.forget_pending();
        programs_.on_placed(index);
        apply_.push({.term = apply_.meta().term, .index = index, .data = arena_.seal(command)});
        if (engine_->is_resident()) {
            apply_.run();
        } else {
            // A log makes groups of what comes in a turn; without one the turn does.
            apply_.commit_later();
        }
        return {};
    }
    if (is_traced(proposal)) [[unlikely]] {
        meter_.on_gathered(*proposal, gathered_.size());
    }
    reserve_room(command.size());
    EntryOrigins origins;
    if (proposal != nullptr && proposal->origin != nullptr) {
        origins.add(/*position=*/0, *proposal->origin);
    }
    gathered_.push_back(origins.seal(arena_, command));
    run_soon();
    return {};
}

// Leaves a bundle open that has room for `count` commands of `bytes` together.
Status RaftGroup::admit_to_bundle(std::size_t bytes, std::size_t count) {
    KVSTORE_TRY_OK(admit(bytes));
    if (!bundle_.has_room(bytes, count)) {
        close_bundle();
        bundle_.open(bytes);
        run_soon();
    }
    return {};
}

void RaftGroup::note_bundled(Proposal* proposal) {
    if (is_traced(proposal)) [[unlikely]] {
        meter_.on_gathered(*proposal, gathered_.size());
    }
    const std::size_t bytes = bundle_.assign(proposal);
    shared_.proposal_bytes += bytes;
    reserve_room(bytes);
}

void RaftGroup::close_bundle() {
    if (bundle_.is_open()) {
        OpenBundle::Closed closed = bundle_.close();
        shared_.proposal_bytes -= closed.bytes;  // pending_ counts them from now on
        pending_.gather(closed.proposal, closed.bytes);
        gathered_.push_back(std::move(closed.payload));
    }
}

void RaftGroup::propose_gathered() {
    close_bundle();
    if (gathered_.empty()) {
        return;
    }
    const Result<raft::Proposed> proposed = node_->propose(gathered_);
    if (!proposed.ok()) {
        if (takes_proposals() || !health_.ok()) {
            refuse_gathered(proposed.status());
        } else {
            return_unlogged(proposed.status());
        }
        return;
    }
    programs_.on_placed(Index(proposed->first.value() + gathered_.size() - 1));
    pending_.place_gathered(*proposed, gathered_);
    gathered_.clear();
    meter_.on_placed(proposed->first);
}

void RaftGroup::take_gathered(ReturnedCommands& to) {
    close_bundle();
    const std::vector<Proposal*> proposals = pending_.take_gathered();
    KVSTORE_ASSERT(proposals.size() == gathered_.size());
    for (std::size_t i = 0; i < proposals.size(); ++i) {
        to.add_entry(gathered_[i].view(), proposals[i]);
    }
    gathered_.clear();
    programs_.forget_pending();
    queue_.quota().end_round();
    meter_.on_refused();
}

void RaftGroup::refuse_gathered(const Status& why) {
    ReturnedCommands refused(/*route=*/nullptr);
    take_gathered(refused);
    refused.hand_back(why);
}

// All of the route's commands leave together. If a transfer fails, one that stayed could otherwise
// overtake those that left. The senders of programs retry by themselves.
void RaftGroup::return_unlogged(const Status& why) {
    ReturnedCommands returned(watcher_);
    take_gathered(returned);
    queue_.take_routed([&](const mvcc::Command& command, Proposal* proposal) {
        returned.add_waiting(command, proposal, std::max(now_ms(), clock_.wall_ms()));
    });
    const bool refuses_programs = returned.has_routed() || !node_->is_leader();
    returned.hand_back(why);
    if (refuses_programs) {
        programs_.refuse_all({Code::kUnavailable, "the leader changed before the command had run"});
    }
}

void RaftGroup::return_lost(const std::vector<PendingProposals::Lost>& lost) {
    ReturnedCommands returned(watcher_);
    for (const PendingProposals::Lost& each : lost) {
        returned.add_entry(each.entry.view(), each.proposal);
    }
    returned.hand_back({Code::kUnavailable, "leadership was lost; the command was not applied"});
}

bool RaftGroup::has_stranded_proposals() const {
    if (!node_ || node_->is_leader()) {
        return node_ && pending_.has_placed_before(node_->term());
    }
    return !pending_.empty() || bundle_.is_open() || queue_.has_waiting_up_to(queue_.last_number());
}

// Of commands that are being applied the loop tells what becomes of them, unless they wait for room
// on a full disk: that may take days.
void RaftGroup::fail_pending(const Status& why) {
    const Status undone(why.code(), Effect::kNone, std::string(why.message()));
    queue_.refuse_all(undone);
    programs_.refuse_all(undone);
    refuse_gathered(undone);
    const Status unknown =
        planted_bug(bugs::kGroupDeniesLostProposals) ? why : why.with_unknown_effect();
    const Index applying = apply_.is_out_of_room() ? apply_.applied() : apply_.last_pushed();
    pending_.give_up(apply_.is_quiet() ? Index() : applying, unknown);
    changes_.give_up(unknown);
    lost_at_.reset();
    note_idle();
}

void RaftGroup::reserve_room(std::size_t bytes) {
    reserved_bytes_ += bytes;
    shared_.gathered_bytes += bytes;
}

void RaftGroup::release_room() {
    shared_.gathered_bytes -= std::exchange(reserved_bytes_, 0);
}

}  // namespace kvstore::replication
