#include "kv/txn/transactions.h"

#include "base/landmark.h"
#include "kv/planted_bugs.h"
#include "mvcc/ledger/ledger.h"
#include "txn/mark.h"

namespace kvstore::kv {
namespace {

async::Task<Result<CommandOutcome>> take_step(Proposer* proposer,
                                              ShardId shard,
                                              mvcc::Control control) {
    const Pending pending = proposer->propose_step(shard, control, async::Deadline::never());
    co_return co_await pending->done();
}

// Whether it was a parent and is removed. It then had no part, and no decision that a part needs.
// A shard of the cluster's past has a lower id than the next one, so an old map cannot mislead.
bool is_removed_parent(CoreContext& core, ShardId own, ShardId other) {
    const ShardHandle shard = core.keyspaces().find_shard(own);
    return shard != nullptr && other < shard->first_unknown_id() &&
           core.keyspaces().find_shard(other) == nullptr;
}

// A lock never ends by time: the deciding shard is made to say no, or tells that it said yes.
async::Task<void> recover_part(Proposer* proposer, ShardId shard, txn::Id id, ShardId deciding) {
    mvcc::Control control{.step = mvcc::Step::kAbort, .id = id};
    Bytes mark;
    if (deciding != ShardId() && !is_removed_parent(proposer->core(), shard, deciding) &&
        !planted_bug(bugs::kTxnRecoversByTime)) {
        const mvcc::Control refuse{.step = mvcc::Step::kRefuse, .id = id};
        Result<CommandOutcome> told = co_await take_step(proposer, deciding, refuse);
        const Code code = told.status().code();
        if (told.ok()) {
            mark = std::move(told->operations.back().text);
            control.step = mvcc::Step::kSettle;
            control.mark = mark;
        } else if (code != Code::kConflict && code != Code::kCompacted) {
            co_return;
        }
    }
    reach(Landmark::kTransactionRecovered);
    static_cast<void>(co_await take_step(proposer, shard, control));
}

async::Task<void> settle_parts(Proposer* proposer, ShardId shard, Bytes encoded) {
    const txn::Mark mark = txn::decode_mark(encoded).value_or(txn::Mark());
    std::vector<Pending> pending;
    for (const txn::Mark::Part& part : mark.parts) {
        if (part.is_prepared && !is_removed_parent(proposer->core(), shard, part.shard)) {
            pending.push_back(proposer->propose_step(
                part.shard,
                {.step = mvcc::Step::kSettle, .id = mark.id, .mark = encoded},
                async::Deadline::never()));
        }
    }
    for (const Pending& settling : pending) {
        const Result<CommandOutcome> settled = co_await settling->done();
        if (!settled.ok()) {
            co_return;
        }
    }
    Bytes id;
    txn::put_id(id, mark.id);
    const mvcc::Control forget{.step = mvcc::Step::kForget, .settled = id};
    static_cast<void>(co_await take_step(proposer, shard, forget));
}

async::Task<void> forget_old(Proposer* proposer, ShardHandle shard) {
    const mvcc::Control forget{.step = mvcc::Step::kForget};
    for (bool has_old = true; has_old && !proposer->core().gate().is_closing();) {
        const Result<CommandOutcome> done = co_await take_step(proposer, shard->id(), forget);
        const mvcc::Ledger* const ledger = shard->is_gone() ? nullptr : shard->group().ledger();
        has_old = done.ok() && ledger != nullptr && !shard->group().facts().is_superseded &&
                  ledger->has_old(done->stamp.milliseconds() - 1'000);
    }
}

}  // namespace

void Transactions::note_settled(ShardId deciding, txn::Id id) {
    // The shard's leader finds the others by itself.
    constexpr std::size_t kSettledBytesMax = 16U << 10U;
    if (Bytes& ids = settled_[deciding]; ids.size() < kSettledBytesMax) {
        txn::put_id(ids, id);
    }
}

Bytes Transactions::take_settled(ShardId deciding) {
    auto taken = settled_.extract(deciding);
    return taken.empty() ? Bytes() : std::move(taken.mapped());
}

void Transactions::start_recovery(ShardId shard, txn::Id id, ShardId deciding) {
    jobs_.start(shard, id, recover_part(&proposer(), shard, id, deciding));
}

void Transactions::tend(const ShardHandle& shard) {
    const mvcc::Ledger& ledger = *shard->group().ledger();
    const std::uint64_t now_ms = shard->group().now_ms();
    // Gathered first: without a log, a job changes the ledger before it suspends.
    std::vector<std::pair<txn::Id, async::Task<void>>> due;
    for (const auto& [id, part] : ledger.parts.all()) {
        if (part.head.due_ms <= now_ms) {
            due.emplace_back(id, recover_part(&proposer(), shard->id(), id, part.head.deciding));
        }
    }
    for (const txn::Id id : ledger.decisions.unsettled()) {
        const mvcc::CommitDecision& decision = *ledger.decisions.find(id);
        if (decision.at_ms + mvcc::Ledger::kTimeoutMs <= now_ms) {
            due.emplace_back(id, settle_parts(&proposer(), shard->id(), decision.mark));
        }
    }
    if (ledger.has_old(now_ms) && !shard->group().facts().is_superseded) {
        jobs_.start(shard->id(), {.number = 1}, forget_old(&proposer(), shard));
    }
    for (auto& [id, job] : due) {
        jobs_.start(shard->id(), id, std::move(job));
    }
}

}  // namespace kvstore::kv
