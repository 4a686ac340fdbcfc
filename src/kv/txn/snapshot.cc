// Shards that show the same revisions twice, without a lock, stood still in between. Where they do
// not, they are held. One moment serves all calls that came before it began.
#include "kv/txn/snapshot.h"

#include <array>

#include "kv/planted_bugs.h"
#include "kv/shard/internal/read_lock.h"
#include "kv/shard/replica_requests.h"

namespace kvstore::kv {

// The calls that want a moment of the same shards.
struct MomentLine {
    struct Round {
        explicit Round(async::Scheduler& scheduler) : done(scheduler) {}

        MonotonicTime until;
        Result<std::vector<Revision>> revisions = std::vector<Revision>();
        async::Event done;
    };

    std::shared_ptr<Round> next;  // that has not begun
    MonotonicTime may_hold_at;
};

namespace {

using Revisions = std::vector<Revision>;

constexpr Duration kBetweenReadLocks = std::chrono::milliseconds(50);

std::vector<ShardId> line_key(const std::vector<ShardHandle>& shards) {
    std::vector<ShardId> ids;
    ids.reserve(shards.size());
    for (const ShardHandle& shard : shards) {
        ids.push_back(shard->id());
    }
    return ids;
}

// Empty where a shard has a write lock.
async::Task<Result<Revisions>> look_at_shards(ShardClient* reader,
                                              const std::vector<ShardHandle>* shards,
                                              async::Deadline deadline) {
    KVSTORE_CO_TRY(const auto responses,
                   co_await reader->read_all(internal_call(deadline), *shards, GetRevisions()));
    Revisions revisions;
    for (const ShardRevisions& response : responses) {
        if (response.has_write_locks && !planted_bug(bugs::kTxnSnapshotIgnoresLocks)) {
            co_return Revisions();
        }
        revisions.push_back(response.revision);
    }
    co_return revisions;
}

async::Task<Result<Revisions>> read_lock_shards(ShardClient* reader,
                                                const std::vector<ShardHandle>* shards,
                                                const TransactionRetry* retry,
                                                async::Deadline deadline) {
    constexpr std::array<txn::Claim, 1> kEverything{{{.is_range = true}}};
    ReadLock read_lock(reader->proposer(), *retry, deadline);
    for (const ShardHandle& shard : *shards) {
        read_lock.add(shard->id(), kEverything);
    }
    KVSTORE_CO_TRY(Revisions revisions, co_await read_lock.wait());
    const bool has_held = co_await read_lock.release();
    if (!has_held) {
        co_return Status(Code::kLocked,
                         "the shards could not be locked at the same time; try again");
    }
    co_return revisions;
}

async::Task<Result<Revisions>> find_moment(ShardClient* reader,
                                           const std::vector<ShardHandle>* shards,
                                           MomentLine* line,
                                           async::Deadline deadline) {
    env::Clock& clock = reader->core().env().clock;
    for (TransactionRetry retry(reader->proposer(), deadline);;) {
        KVSTORE_CO_TRY(Revisions first, co_await look_at_shards(reader, shards, deadline));
        if (!first.empty() &&
            (shards->size() == 1 || planted_bug(bugs::kTxnSnapshotIgnoresLocks))) {
            co_return first;
        }
        if (!first.empty()) {
            KVSTORE_CO_TRY(const Revisions second,
                           co_await look_at_shards(reader, shards, deadline));
            if (first == second) {
                co_return first;
            }
        }
        if (clock.now() < line->may_hold_at) {
            co_await clock.sleep(line->may_hold_at - clock.now());
        }
        Result<Revisions> held = co_await read_lock_shards(reader, shards, &retry, deadline);
        line->may_hold_at = clock.now() + kBetweenReadLocks;
        if (!retry.may_pass(held.status())) {
            co_return held;
        }
        KVSTORE_CO_TRY_OK(co_await retry.pause(held.status()));
    }
}

}  // namespace

async::Task<void> Snapshots::serve_line(std::vector<ShardHandle> shards,
                                        std::shared_ptr<MomentLine> line) {
    env::Clock& clock = core_.env().clock;
    while (line->next != nullptr) {
        const std::shared_ptr<MomentLine::Round> round = std::exchange(line->next, nullptr);
        const async::Deadline deadline{.at = round->until};
        round->revisions = co_await find_moment(&reader_, &shards, line.get(), deadline);
        round->done.set();
        if (clock.now() < line->may_hold_at) {
            co_await clock.sleep(line->may_hold_at - clock.now());
        }
    }
    const std::size_t removed = lines_.erase(line_key(shards));
    KVSTORE_ASSERT(removed == 1);
}

async::Task<Result<Position>> Snapshots::take(CallContext context,
                                              KeyspaceHandle keyspace,
                                              Bytes from,
                                              Bytes to) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kRevisions));
    const auto attempt = [&] {
        return take_once(&context, keyspace, from, to);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace, attempt);
}

async::Task<Result<Position>> Snapshots::take_once(const CallContext* context,
                                                   KeyspaceHandle keyspace,
                                                   ByteView from,
                                                   ByteView to) {
    KVSTORE_CO_TRY_OK(core_.enter().status());
    std::vector<ShardHandle> shards = keyspace->overlapping(from, to);
    if (shards.empty()) {
        shards.push_back(keyspace->shard_of(from));
    }
    std::shared_ptr<MomentLine>& line = lines_[line_key(shards)];
    const bool is_new = line == nullptr;
    if (is_new) {
        line = std::make_shared<MomentLine>();
    }
    if (line->next == nullptr) {
        line->next = std::make_shared<MomentLine::Round>(core_.env().scheduler);
    }
    const std::shared_ptr<MomentLine::Round> round = line->next;
    round->until = std::max(round->until, context->deadline.at);
    if (is_new) {
        core_.gate().spawn(serve_line(shards, line));
    }
    co_await round->done;
    KVSTORE_CO_TRY_OK(round->revisions.status());
    Position position = Position::in(*keyspace, core_.options());
    for (std::size_t i = 0; i < shards.size(); ++i) {
        position.places.push_back({.shard = shards[i]->id(), .revision = (*round->revisions)[i]});
        context->note_seen(shards[i]->id(), (*round->revisions)[i]);
    }
    co_return position;
}

}  // namespace kvstore::kv
