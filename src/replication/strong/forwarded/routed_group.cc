#include "replication/strong/forwarded/routed_group.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/reason.h"
#include "mvcc/split/split_state.h"
#include "replication/long_command.h"
#include "replication/reads/round_confirmer.h"
#include "replication/replica/expiry_times.h"
#include "replication/strong/forward_codec.h"
#include "wire/topics.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kCommandHeadBytes = 12;

bool is_passing(const Status& why) {
    return why.code() == Code::kNotLeader || why.code() == Code::kUnavailable;
}

void mark_routed(Proposal* proposal) {
    if (proposal != nullptr) {
        proposal->is_routed = true;
    }
}

async::Task<Status> fail_without_replica() {
    co_return Status(Code::kUnavailable, "this node has no replica of the shard");
}

}  // namespace

RoutedGroup::RoutedGroup(RouteShared& shared, ShardId shard)
    : LocalGroup(shared.env),
      shared_(shared),
      shard_(shard),
      finder_(shared, shard, [this] { on_leader_change(); }),
      progress_(shared.env.scheduler),
      forwarder_(shared, shard, finder_, progress_),
      write_server_(shared, shard),
      asking_(shared.env.scheduler),
      no_replica_gate_(shared.env.scheduler) {
    async::spawn(no_replica_gate_.close());
}

RoutedGroup::~RoutedGroup() {
    set_replica(/*replica=*/nullptr);
}

void RoutedGroup::set_replica(RaftGroup* replica) {
    if (replica_ != nullptr) {
        replica_->set_leader_watcher(/*watcher=*/nullptr);
        replica_->show_in(nullptr);
    }
    if (shared_.confirmer != nullptr && replica != replica_) {
        shared_.confirmer->directory().set_replica(shard_, replica);
    }
    replica_ = replica;
    only_replica_ = shared_.transport == nullptr ? replica : nullptr;
    finder_.set_replica(replica);
    forwarder_.set_replica(replica);
    if (replica != nullptr) {
        replica->set_leader_watcher(this);
        replica->show_in(window_);
    }
    publish_leader();
    forwarder_.send_soon();
}

void RoutedGroup::show_in(const std::shared_ptr<Window>& window) {
    window_ = window;
    if (replica_ != nullptr) {
        replica_->show_in(window_);
    }
    publish_leader();
}

NodeId RoutedGroup::known_leader() const {
    return replica_ != nullptr ? replica_->leader() : NodeId();
}

void RoutedGroup::publish_leader() {
    if (window_ != nullptr) {
        window_->leader = RoutedGroup::known_leader();
    }
}

// ---- the replica ----

async::Task<Status> RoutedGroup::read_barrier(async::Deadline deadline) {
    if (shared_.confirmer != nullptr && shared_.level >= kConfirmRoundLevel &&
        readable_index() != Index() && !can_read_now()) {
        return shared_.confirmer->barrier(shard_, deadline);
    }
    return replica_ != nullptr ? replica_->read_barrier(deadline) : fail_without_replica();
}

async::Task<Status> RoutedGroup::wait_applied(Revision revision, async::Deadline deadline) {
    if (replica_ == nullptr) {
        co_return co_await fail_without_replica();
    }
    co_return co_await replica_->wait_applied(revision, deadline);
}

mvcc::Shard& RoutedGroup::shard() {
    KVSTORE_ASSERT(replica_ != nullptr);
    return replica_->shard();
}

async::Gate& RoutedGroup::gate() {
    return replica_ != nullptr ? replica_->gate() : no_replica_gate_;
}

async::Task<Result<LoadedRecord>> RoutedGroup::load(Bytes key,
                                                    std::uint64_t now_ms,
                                                    Bytes* stored) {
    return replica_ != nullptr ? replica_->load(std::move(key), now_ms, stored)
                               : LocalGroup::load(std::move(key), now_ms, stored);
}

async::Task<Status> RoutedGroup::read(ViewWork work) {
    return replica_ != nullptr ? replica_->read(std::move(work))
                               : LocalGroup::read(std::move(work));
}

async::Task<Result<mvcc::ScanPage>> RoutedGroup::scan_past(mvcc::ScanRequest request,
                                                           async::Deadline deadline) {
    return replica_ != nullptr ? replica_->scan_past(std::move(request), deadline)
                               : LocalGroup::scan_past(std::move(request), deadline);
}

void RoutedGroup::note_damage(const Status& why) {
    if (replica_ != nullptr) {
        replica_->note_damage(why);
    }
}

const Status& RoutedGroup::health() const {
    static const Status kNothingWrong;
    return replica_ != nullptr ? replica_->health() : kNothingWrong;
}

// ---- commands ----

// Those that still may be tried again come first.
bool RoutedGroup::leads_here() const {
    return forwarder_.may_be_bypassed() && replica_ != nullptr && replica_->takes_proposals() &&
           !replica_->has_stranded_proposals();
}

// A replica that was just made, or started, does not know the shard's time yet, and may be at 0 or
// hours behind; a leader of the first release takes what is sent for a date.
std::uint64_t RoutedGroup::sending_ms() const {
    return std::max(now_ms(), shared_.clock.wall_ms());
}

Status RoutedGroup::propose(const mvcc::Operation& operation, Proposal* proposal) {
    if (only_replica_ != nullptr) {
        return only_replica_->propose(operation, proposal);
    }
    mark_routed(proposal);
    if (leads_here()) {
        return replica_->propose(operation, proposal);
    }
    Bytes command;
    command.reserve(kCommandHeadBytes + mvcc::encoded_bytes_max(operation));
    if (names_end(operation)) {
        const Version sent(sending_ms(), 0);
        mvcc::Operation packed = operation;
        pack_end(packed, sent.milliseconds());
        mvcc::encode_command(sent, packed, command);
    } else {
        mvcc::encode_command(Version(), operation, command);
    }
    return forward(std::move(command), WriteForwarder::Kind::kCommand, proposal);
}

Status RoutedGroup::propose(const mvcc::Command& command, Proposal* proposal) {
    if (only_replica_ != nullptr) {
        return only_replica_->propose(command, proposal);
    }
    mark_routed(proposal);
    if (leads_here()) {
        return replica_->propose(command, proposal);
    }
    if (replica_ != nullptr && replica_->shard().state().is_superseded &&
        !mvcc::is_allowed_after_close(command)) {
        return mvcc::moved_status();
    }
    Bytes encoded = encode_for_leader(command, sending_ms());
    if (is_long(command, encoded.size())) {
        return long_command_status(command, encoded.size());
    }
    using enum WriteForwarder::Kind;
    return forward(std::move(encoded), mvcc::is_batch(command) ? kPrograms : kCommand, proposal);
}

std::size_t RoutedGroup::propose_run(std::span<const mvcc::Operation> operations,
                                     Proposal* proposal) {
    mark_routed(proposal);
    return leads_here() ? replica_->propose_run(operations, proposal) : 0;
}

Status RoutedGroup::forward(Bytes command, WriteForwarder::Kind kind, Proposal* proposal) {
    if (is_refusing_) {
        return refusal_;
    }
    if (replica_ != nullptr && replica_->shard().state().is_closed() &&
        !mvcc::is_reopening(command)) {
        return closed_status();
    }
    KVSTORE_TRY_OK(check_somewhere());
    if (replica_ != nullptr && !replica_->health().ok() && shared_.others(shard_).empty()) {
        return {Code::kUnavailable,
                std::string(replica_->health().message())};  // no leader will come
    }
    if (shared_.transport == nullptr) {
        return {Code::kUnavailable, "this node has no replica of the shard, and knows no other"};
    }
    return forwarder_.add(std::move(command), kind, proposal);
}

// Errors: kCorruption: the only replica is damaged.
Status RoutedGroup::check_somewhere() {
    const bool is_lost = replica_ == nullptr && !damage_.ok() && shared_.others(shard_).empty();
    return is_lost ? Status(damage_.code(), Effect::kNone, std::string(damage_.message()))
                   : Status();
}

void RoutedGroup::on_leader_change() {
    publish_leader();
    progress_.set();
    give_up_questions();
    forwarder_.send_soon();
}

void RoutedGroup::take_back(std::vector<ReturnedCommand> commands) {
    forwarder_.put_back(std::move(commands));
}

// ---- questions ----

// One question on its way to a leader.
struct RoutedGroup::Asked {
    Asked(async::Scheduler& scheduler, KnownLeader whom, MonotonicTime now)
        : told(scheduler), to(whom), at(now) {}
    async::OneShot<Result<Bytes>> told;
    KnownLeader to;
    MonotonicTime at;
};

// Owns itself until it is told, which may be after nobody waits any more.
class RoutedGroup::Question final : public rpc::CallSink {
public:
    explicit Question(const std::shared_ptr<Asked>& asked) : asked_(asked) {}
    virtual ~Question() = default;

    void on_answer(rpc::Received answer) override { tell(Bytes(answer.bytes)); }
    void on_failed(const Status& why) override { tell(why); }

private:
    void tell(Result<Bytes> answer) {
        const std::unique_ptr<Question> self(this);
        if (const auto asked = asked_.lock(); asked != nullptr && !asked->told.is_set()) {
            asked->told.set(std::move(answer));
        }
    }

    std::weak_ptr<Asked> asked_;
};

async::Task<Result<Bytes>> RoutedGroup::ask_node(KnownLeader to,
                                                 Bytes* request,
                                                 async::Deadline deadline) {
    auto asked = std::make_shared<Asked>(shared_.env.scheduler, to, shared_.env.clock.now());
    auto question = std::make_unique<Question>(asked);
    KVSTORE_CO_TRY_OK(shared_.transport->start_call(
        to.node, wire::kForwardTopic, *request, deadline, question.get()));
    static_cast<void>(question.release());
    asked_.push_back(asked);
    Result<Bytes> answer = co_await asked->told;
    std::erase(asked_, asked);
    co_return answer;
}

void RoutedGroup::give_up_questions() {
    const std::optional<KnownLeader> leader = asked_.empty() ? std::nullopt : finder_.find();
    if (!leader) {
        return;
    }
    for (const std::shared_ptr<Asked>& asked : asked_) {
        // One without a term was asked as any replica.
        if (asked->to.term != Term() && asked->to.term < leader->term && !asked->told.is_set()) {
            asked->told.set(Status(Code::kUnavailable, "another node has become the leader"));
        }
    }
}

async::Task<Result<Bytes>> RoutedGroup::ask(Bytes request, AskWhom whom, async::Deadline deadline) {
    const std::size_t size = request.size() + WriteForwarder::kOverheadBytes;
    KVSTORE_CO_TRY_OK(check_somewhere());
    if (shared_.transport == nullptr) {
        co_return Status(Code::kUnavailable, "there is no other node to forward the request to");
    }
    if (shared_.bytes.value() + size > shared_.bytes_max) {
        co_return Status(Code::kOverloaded, "too many requests wait for other nodes; try again");
    }
    if (is_refusing_) {
        co_return refusal_;
    }
    if (!asking_.try_enter()) {
        co_return Status(Code::kUnavailable, "the server is stopping");
    }
    shared_.bytes += size;
    const bool is_for_each = whom == AskWhom::kEachFollower;
    Bytes message;
    encode_forward_request({.kind = ForwardKind::kAsk,
                            .shard = shard_,
                            .whom = is_for_each ? AskWhom::kAnyReplica : whom,
                            .body = request},
                           message);
    auto asking = is_for_each ? ask_each_follower(std::move(message), deadline)
                              : ask_inside(std::move(message), whom, deadline);
    auto answer = co_await std::move(asking);
    shared_.bytes -= size;
    asking_.leave();
    co_return answer;
}

async::Task<Result<Bytes>> RoutedGroup::ask_inside(Bytes request,
                                                   AskWhom whom,
                                                   async::Deadline deadline) {
    const MonotonicTime timeout_at = shared_.env.clock.now() + WriteForwarder::kLeaderTimeout;
    Status last(Code::kUnavailable, "no node with a replica of the shard could be reached");
    std::size_t failures = 0;
    while (!is_refusing_) {
        const MonotonicTime now = shared_.env.clock.now();
        if (deadline.has_passed(now)) {
            co_return Status(Code::kDeadlineExceeded, std::string(last.message()));
        }
        if (now >= timeout_at) {
            co_return recover_reason({Code::kUnavailable, std::string(last.message())});
        }
        const std::optional<KnownLeader> to = choose_node(whom);
        if (to && to->node == shared_.self) {
            co_return Status(Code::kUnavailable, "this node leads the shard itself");
        }
        if (to) {
            const async::Deadline limit{
                .at = std::min({deadline.at, timeout_at, now + kAskPatience})};
            auto answer = co_await ask_node(*to, &request, limit);
            if (answer.ok()) {
                co_return answer;
            }
            const Status& why = answer.status();
            // An attempt that was cut short says less than the one before it.
            if (why.code() != Code::kDeadlineExceeded || limit.at != timeout_at || failures == 0) {
                last = Status(why.code(), std::string(why.message()));
            }
            if (!is_passing(last) && last.code() != Code::kDeadlineExceeded) {
                co_return last;
            }
            ++failures;
            if (last.code() == Code::kNotLeader && whom == AskWhom::kLeader) {
                finder_.note_refused(*to);
                continue;
            }
            finder_.note_lost(*to);
            const std::optional<KnownLeader> newer = finder_.find();
            if (whom == AskWhom::kLeader && newer && newer->term > to->term) {
                continue;
            }
        }
        const bool has_more = whom == AskWhom::kAnyReplica && to.has_value() &&
                              failures % (shared_.others(shard_).size() + 1) != 0;
        if (!has_more && !is_refusing_) {
            progress_.reset();
            co_await progress_;
        }
    }
    co_return refusal_;
}

async::Task<Result<Bytes>> RoutedGroup::ask_each_follower(Bytes request, async::Deadline deadline) {
    Status failure(Code::kCompacted, "the shard has no other follower");
    const std::optional<KnownLeader> leader = finder_.find();
    std::vector<NodeId> nodes = shared_.others(shard_);
    // The caller has asked a leader, but this may be its successor.
    if (leader && std::erase(nodes, leader->node) > 0) {
        nodes.push_back(leader->node);
    }
    for (const NodeId node : nodes) {
        if (is_refusing_) {
            co_return refusal_;
        }
        const async::Deadline limit{
            .at = std::min(deadline.at, shared_.env.clock.now() + kAskPatience)};
        const KnownLeader follower{.node = node, .term = Term()};
        Result<Bytes> answer = co_await ask_node(follower, &request, limit);
        if (answer.ok()) {
            co_return answer;
        }
        if (failure.code() == Code::kCompacted) {
            failure = answer.status();
        }
    }
    co_return failure;
}

// Whom to ask next; of a replica that does not lead without a term.
std::optional<KnownLeader> RoutedGroup::choose_node(AskWhom whom) {
    const std::vector<NodeId> nodes =
        whom == AskWhom::kAnyReplica ? shared_.others(shard_) : std::vector<NodeId>();
    if (nodes.empty()) {
        // Where no other has a replica, one may have been made here meanwhile, and leads.
        std::optional<KnownLeader> leader = finder_.find();
        if (!leader) {
            finder_.look_up();
        }
        return leader;
    }
    return KnownLeader{.node = nodes[next_replica_++ % nodes.size()], .term = Term()};
}

// ---- time and the end ----

void RoutedGroup::tick() {
    progress_.set();
    forwarder_.tick();
    write_server_.tick();
    if (!asked_.empty() &&
        shared_.env.clock.now() - asked_.front()->at > WriteForwarder::kOldLeaderTimeout) {
        finder_.look_up();
    }
}

void RoutedGroup::refuse(Status why) {
    if (!is_refusing_) {
        is_refusing_ = true;
        refusal_ = std::move(why);
    }
    progress_.set();
    forwarder_.refuse(refusal_);
}

bool RoutedGroup::is_idle() const {
    return forwarder_.is_idle() && asking_.count() == 0;
}

async::Task<void> RoutedGroup::finish(async::Deadline deadline) {
    KVSTORE_ASSERT(is_refusing_);
    while (!forwarder_.is_idle() && !deadline.has_passed(shared_.env.clock.now())) {
        progress_.reset();
        co_await progress_;
    }
    forwarder_.abandon();
    co_await asking_.close();
}

}  // namespace kvstore::replication
