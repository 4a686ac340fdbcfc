#include "kv/shard/internal/read_lock.h"

#include <limits>

#include "base/landmark.h"

namespace kvstore::kv {
namespace {

constexpr std::uint32_t kReadLockTimeoutMs = 50;
// More keys are held as the range from the first to the last.
constexpr std::size_t kHeldKeysMax = 256;

}  // namespace

Status as_harmless(const Status& why) {
    if (why.code() == Code::kDeadlineExceeded && why.effect() == Effect::kUnknown) {
        return {why.code(), "the deadline passed before the keys were locked; nothing was done"};
    }
    const bool may_pass = why.code() == Code::kNotLeader ||
                          (why.code() == Code::kUnavailable && why.effect() == Effect::kUnknown);
    return {may_pass ? Code::kLocked : why.code(), std::string(why.message())};
}

ReadLock::ReadLock(Proposer& proposer, const TransactionRetry& retry, async::Deadline deadline)
    : proposer_(proposer),
      ticket_(proposer),
      timeout_ms_(retry.timeout_ms(kReadLockTimeoutMs)),
      deadline_(deadline) {
    reach(Landmark::kShardHeld);
}

void ReadLock::prepare(ShardId shard, mvcc::Command command) {
    mvcc::Control& control = command.control.emplace(ticket_.control(mvcc::Step::kPrepare));
    control.seniority = std::numeric_limits<std::uint32_t>::max();
    control.timeout_ms = timeout_ms_;
    shards_.push_back(shard);
    prepares_.push_back(proposer_.propose_own(shard, command, deadline_));
}

void ReadLock::add_whole(ShardId shard) {
    prepare(shard,
            {.conditions = {{.condition = {.kind = mvcc::ConditionKind::kRange}}},
             .operations = {{.kind = mvcc::OperationKind::kTellDigest}}});
}

void ReadLock::add(ShardId shard, std::span<const txn::Claim> claims) {
    Bytes end;
    std::vector<txn::Claim> held(claims.begin(), claims.end());
    if (held.size() > kHeldKeysMax) {
        const auto [first, last] = std::ranges::minmax(claims, {}, &txn::Claim::key);
        end = Bytes(last.key) + '\0';
        held = {{.key = first.key, .end = end, .is_range = true}};
    }
    mvcc::Command command;
    for (const txn::Claim& claim : held) {
        // No stored key is longer, so the claim covers the same.
        command.conditions.push_back(
            {.key = claim.key.substr(0, mvcc::kKeyBytesMax),
             .condition = {
                 .kind = claim.is_range ? mvcc::ConditionKind::kRange : mvcc::ConditionKind::kNone,
                 .value = claim.end.substr(0, mvcc::kKeyBytesMax + 1)}});
    }
    prepare(shard, std::move(command));
}

async::Task<Result<std::vector<Revision>>> ReadLock::wait() {
    std::vector<Revision> revisions;
    for (const Pending& prepare : prepares_) {
        const Result<CommandOutcome> prepared = co_await prepare->done();
        if (!prepared.ok()) {
            co_return as_harmless(prepared.status());
        }
        revisions.push_back(prepared->revision);
        for (const OperationOutcome& told : prepared->operations) {
            digests_.push_back(static_cast<std::uint64_t>(told.number));
        }
    }
    co_return revisions;
}

std::vector<Pending> ReadLock::let_go() {
    std::vector<Pending> aborts;
    for (const ShardId shard : std::exchange(shards_, {})) {
        aborts.push_back(
            proposer_.propose_step(shard, ticket_.control(mvcc::Step::kAbort), deadline_));
    }
    return aborts;
}

async::Task<bool> ReadLock::release() {
    bool has_held = true;
    for (const Pending& abort : let_go()) {
        const Result<CommandOutcome> aborted = co_await abort->done();
        has_held = has_held && aborted.ok() && aborted->conditions_held;
    }
    co_return has_held;
}

}  // namespace kvstore::kv
