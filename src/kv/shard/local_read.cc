#include "kv/shard/local_read.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>

#include "base/landmark.h"
#include "base/reason.h"
#include "kv/planted_bugs.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/transaction_requests.h"
#include "mvcc/claims.h"
#include "mvcc/ledger/ledger.h"

namespace kvstore::kv {
namespace {

// ---- keys that a transaction has locked for writing ----
//
// Such a transaction may be committed already, and then the rows are out of date. The reader waits
// a moment for it to settle, and then asks the deciding shard. It never waits for a coordinator.

// With the pauses of TransactionRetry these are about 1.5 ms: most transactions have settled by then.
constexpr std::uint32_t kWaitingTries = 4;
constexpr std::uint32_t kAskingTries = 3;
// Another node repeats its request after two seconds, and should learn the cause before that.
constexpr Duration kPeerDecisionTimeout = std::chrono::milliseconds(1500);

struct Writer {
    txn::Id id;
    ShardId deciding;
};

std::vector<Writer> find_writers(const KeyspaceShard& shard,
                                 const std::vector<txn::Claim>& claims) {
    const mvcc::Parts& parts = shard.group().ledger()->parts;
    std::vector<Writer> writers;
    for (const txn::Id id : parts.locks().find_in_the_way(claims)) {
        writers.push_back({.id = id, .deciding = parts.find(id)->head.deciding});
    }
    return writers;
}

// Settles the part in this shard if its transaction is committed. Returns: whether it is.
async::Task<Result<bool>> settle_if_committed(const LocalRead* here, Writer writer) {
    ShardClient* const client = &here->client();
    const async::Deadline deadline = here->context().deadline;
    reach(Landmark::kReadAsksDecision);
    ShardHandle deciding = client->core().keyspaces().find_shard(writer.deciding);
    if (deciding == nullptr) {
        co_return mvcc::locked_status();
    }
    const GetDecision request{.transaction = writer.id};
    async::Deadline limit = deadline;
    if (here->is_for_peer()) {
        limit.at = std::min(limit.at, here->core().deadline_after(kPeerDecisionTimeout).at);
    }
    auto found = co_await client->read(internal_call(limit), deciding, request);
    if (is_outage(found.status()) && !deadline.has_passed(here->core().env().clock.now())) {
        co_return Status(Code::kUnavailable,
                         "a key is locked by a transaction whose outcome is in shard " +
                             std::to_string(writer.deciding.value()) +
                             ", which is unavailable; retry when that shard has a leader")
            .with_reason(Reason::kLockUndecided);
    }
    KVSTORE_CO_TRY(const auto decision, std::move(found));
    if (decision.is_committed) {
        const mvcc::Control settle{
            .step = mvcc::Step::kSettle, .id = writer.id, .mark = decision.participants};
        const Pending pending =
            client->proposer().propose_step(here->shard()->id(), settle, deadline);
        static_cast<void>(co_await pending->done());  // a failure leaves the lock, which shows
    }
    co_return decision.is_committed;
}

// Whether the rows that were read under these locks were right. A decision is forgotten once all
// parts have settled, so "not committed" counts only if the lock is still there afterwards.
async::Task<Result<bool>> were_undecided(const LocalRead* here, std::vector<Writer> writers) {
    const ShardHandle& shard = here->shard();
    for (const Writer& writer : writers) {
        KVSTORE_CO_TRY(const bool is_committed, co_await settle_if_committed(here, writer));
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
        // A lock that has gone makes the other answers useless.
        if (is_committed || shard->group().ledger()->parts.find(writer.id) == nullptr) {
            co_return false;
        }
    }
    KVSTORE_CO_TRY_OK(co_await shard->group().read_barrier(here->context().deadline));
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    const mvcc::Parts& parts = shard->group().ledger()->parts;
    const std::uint64_t now_ms = shard->group().now_ms();
    co_return std::ranges::all_of(writers, [&parts, now_ms](const Writer& writer) {
        const mvcc::PreparedPart* const part = parts.find(writer.id);
        return part != nullptr && (part->head.lapses_ms == 0 || part->head.lapses_ms > now_ms);
    });
}

// Runs `read` until its last result is of one moment within this call.
// Requires: the replica is on this core, and begin_read() has passed.
// Errors:   those of `read`; kLocked; those of a read of the deciding shard.
async::Task<Status> read_past_locks(const LocalRead* here,
                                    std::vector<txn::Claim> claims,
                                    LocalRead::RowsRead read) {
    ShardClient* const client = &here->client();
    const CallContext* const context = &here->context();
    const ShardHandle& shard = here->shard();
    TransactionRetry retry(client->proposer(), context->deadline);
    for (;;) {
        std::optional<ReadLock> read_lock;
        if (retry.count() >= kWaitingTries + kAskingTries) {
            read_lock.emplace(client->proposer(), retry, context->deadline)
                .add(shard->id(), claims);
            static_cast<void>(
                co_await read_lock->wait());  // without it the read is right too, or waits
            KVSTORE_CO_TRY_OK(co_await begin_read(&client->core().env(), context, shard));
        }
        std::vector<Writer> writers = find_writers(*shard, claims);
        if (writers.empty()) {
            co_return co_await read();
        }
        if (retry.count() >= kWaitingTries) {
            KVSTORE_CO_TRY_OK(co_await read());
            KVSTORE_CO_TRY_OK(check_is_here(*shard));
            KVSTORE_CO_TRY(const bool was_right, co_await were_undecided(here, std::move(writers)));
            if (was_right) {
                co_return Status();
            }
        }
        read_lock.reset();
        KVSTORE_CO_TRY_OK(co_await retry.pause(mvcc::locked_status()));
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
    }
}

// ---- keys that expire about now ----

Status leader_decides_expiry() {
    return {Code::kUnavailable, "only the shard's leader can tell whether the key has expired"};
}

Status renewal_is_pending() {
    return {Code::kUnavailable,
            "the key has reached its expiry time, but an earlier write that may renew it is not "
            "committed yet; try again"};
}

struct DoubtfulKey {
    [[nodiscard]] bool may_be_renewed(replication::LocalReplica& replica) const {
        return replica.find_pending_renewal(what, key, expired_ms).has_value();
    }

    replication::Expired what;
    ByteView key;
    std::uint64_t expired_ms = 0;
};

Result<std::vector<DoubtfulKey>> find_doubtful_keys(storage::View& view,
                                                    const std::vector<Bytes>& keys,
                                                    mvcc::RecordReader records,
                                                    ExpiryDoubt doubt) {
    records.now_ms = 0;
    std::vector<DoubtfulKey> doubtful;
    for (const Bytes& key : keys) {
        mvcc::Record record;
        KVSTORE_TRY(const storage::Lookup found, records.find(view, key, record));
        if (found == storage::Lookup::kFound && doubt.covers(record)) {
            doubtful.push_back({.what = replication::Expired::kKey,
                                .key = key,
                                .expired_ms = record.expires_at_ms});
        }
        if (found == storage::Lookup::kFound && doubt.covers_fields(record)) {
            doubtful.push_back(
                {.what = replication::Expired::kFields, .key = key, .expired_ms = doubt.until_ms});
        }
    }
    return doubtful;
}

// Later writes get later stamps, so they do not prolong the wait.
async::Task<Status> wait_for_renewals(const LocalRead* here, std::vector<DoubtfulKey> keys) {
    TransactionRetry retry(here->client().proposer(), here->context().deadline);
    for (const DoubtfulKey& key : keys) {
        while (key.may_be_renewed(here->replica())) {
            KVSTORE_CO_TRY_OK(co_await retry.pause(renewal_is_pending()));
            KVSTORE_CO_TRY_OK(check_is_here(*here->shard()));
        }
    }
    co_return Status();
}

}  // namespace

async::Task<Status> LocalRead::wait_until_readable() {
    KVSTORE_CO_TRY_OK(shard_->check_not_gone());
    const ReadPolicy policy = call_.policy();
    began_ = beginning_of(core().env(), shard_->group());
    if (policy.target == ReadPolicy::Target::kLeader) {
        // A peer has chosen this node already.
        needs_other_node_ = !is_for_peer() && !core().own_host().standing(shard_->id()).is_leader;
    } else if (policy.target != ReadPolicy::Target::kReceiver) {
        const Tense tense = policy.accepts_closed ? Tense::kPast : Tense::kPresent;
        KVSTORE_CO_TRY(const Place place,
                       co_await find_place(&core(), &context_, shard_, policy.as_of, tense));
        needs_other_node_ = place == Place::kElsewhere;
    }
    co_return needs_other_node_
        ? Status(Code::kUnavailable, "this node does not serve the shard now")
        : Status();
}

storage::Lookup LocalRead::ExpiryCheck::of(const mvcc::Record& record) const {
    if (doubt.covers(record) || doubt.covers_fields(record)) {
        return storage::Lookup::kMustWait;
    }
    return record.has_expired(hiding_ms) ? storage::Lookup::kAbsent : storage::Lookup::kFound;
}

LocalRead::ExpiryCheck LocalRead::expiry_check() const {
    const std::uint64_t hiding_ms = now_ms();
    return {.hiding_ms = hiding_ms, .doubt = expiry_doubt(core(), context_, *shard_, hiding_ms)};
}

bool LocalRead::must_check_locks() const {
    const mvcc::Ledger* const ledger = replica().ledger();
    return ledger != nullptr && ledger->parts.locks().has_writes() &&
           (is_linearizable(context_.consistency) ||
            (context_.session != nullptr && context_.session->has_forgotten(shard_->id()))) &&
           !planted_bug(bugs::kTxnReadsPassLocks);
}

async::Task<Status> LocalRead::read_range(ByteView from, ByteView to, RowsRead read) {
    const txn::Claim range{.key = from, .end = to, .is_range = true};
    async::Task<Status> reading =
        must_check_locks() ? read_past_locks(this, {range}, std::move(read)) : read();
    KVSTORE_CO_TRY_OK(co_await std::move(reading));
    co_return shard_->check_not_gone();
}

async::Task<Status> LocalRead::read_view(const std::vector<Bytes>* keys, ViewReader read) {
    mvcc::RecordReader records;
    ExpiryDoubt doubt;
    std::vector<DoubtfulKey> doubtful;
    const auto read_unless_in_doubt = [&](storage::View* view,
                                          const replication::ReplicaFacts& facts) -> Status {
        note_seen(facts.revision);
        records.cleared_below = facts.cleared_below;
        if (!doubt.empty() && facts.has_expiring_records()) {
            KVSTORE_TRY(doubtful, find_doubtful_keys(*view, *keys, records, doubt));
        }
        return doubtful.empty() ? read(view, records) : leader_decides_expiry();
    };
    for (bool has_waited = false;; has_waited = true) {
        RowsRead read_rows = [&] {
            const ExpiryCheck check = expiry_check();
            records = {.now_ms = check.hiding_ms, .ahead_ms = replica().ahead_ms()};
            doubt = check.doubt.is_on_leader && has_waited ? ExpiryDoubt() : check.doubt;
            return replica().read(std::ref(read_unless_in_doubt));
        };
        async::Task<Status> reading =
            must_check_locks() ? read_past_locks(this, read_claims(*keys), std::move(read_rows))
                               : read_rows();
        const Status done = co_await std::move(reading);
        if (doubtful.empty() || !doubt.is_on_leader) {
            needs_other_node_ = !doubtful.empty();
            co_return done.ok() ? shard_->check_not_gone() : done;
        }
        KVSTORE_CO_TRY_OK(check_is_here(*shard_));
        // A program then joins the leader's queue. The reads of a pipeline share one commit there,
        // but would each wait for another renewal here.
        if (call_.policy().target == ReadPolicy::Target::kLocalOnly &&
            std::ranges::any_of(doubtful,
                                [this](auto key) { return key.may_be_renewed(replica()); })) {
            needs_other_node_ = true;
            co_return done;
        }
        KVSTORE_CO_TRY_OK(co_await wait_for_renewals(this, std::exchange(doubtful, {})));
    }
}

}  // namespace kvstore::kv
