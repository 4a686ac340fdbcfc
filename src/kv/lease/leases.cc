#include "kv/lease/leases.h"

#include "async/all_of.h"
#include "base/hash.h"
#include "kv/planted_bugs.h"
#include "kv/shard/internal/request.h"
#include "kv/shard/internal/ticket.h"
#include "kv/shard/lease_requests.h"
#include "mvcc/claims.h"
#include "mvcc/internal_operations.h"
#include "mvcc/ledger/ledger.h"

namespace kvstore::kv {
namespace {

using mvcc::OperationKind;

// Far below what one command takes.
constexpr std::size_t kKeptAtOnceMax = 100'000;

// Every attempt of one request draws the same.
LeaseId draw_lease(const CallContext& context, env::Env& env) {
    const txn::RequestId request = context.request;
    const std::uint64_t bits =
        request.is_set() ? mix64(mix64(request.high) ^ request.low) : env.entropy.next();
    return std::max<std::uint64_t>((bits >> 2U) << 1U, 2);
}

mvcc::Operation with_outage_rule(Outages outages, const mvcc::Operation& operation) {
    return outages == Outages::kOutlast ? mvcc::outlasting_outages(operation) : operation;
}

async::Task<Result<Code>> ask_home(ShardClient* reader,
                                   const CallContext* context,
                                   KeyspaceHandle keyspace,
                                   mvcc::Operation operation,
                                   std::optional<mvcc::Operation> first = std::nullopt) {
    mvcc::Command command{.operations = {operation}};
    if (first) {
        command.operations.insert(command.operations.begin(), *first);
    }
    add_request(*context, command);
    for (;;) {
        const ShardHandle home = home_of(*keyspace, operation.lease);
        const Pending pending = reader->proposer().propose(*context, *keyspace, *home, command);
        const Result<CommandOutcome> outcome = co_await pending->done();
        if (outcome.ok()) {
            context->note_seen(home->id(), outcome->revision);
            co_return outcome->operations.back().code;
        }
        KVSTORE_CO_TRY_OK(
            co_await reader->core().keyspaces().wait_for_move(context, keyspace, outcome.status()));
    }
}

// Renewing twice does no harm, so all of it may be tried again.
async::Task<Result<std::vector<std::uint64_t>>> keep_at_homes(ShardClient* reader,
                                                              const CallContext* context,
                                                              KeyspaceHandle keyspace,
                                                              const std::vector<LeaseId>* leases,
                                                              Outages outages) {
    struct Kept {
        mvcc::Command command;
        std::vector<std::size_t> places;
        Pending pending;
    };
    std::map<ShardId, Kept> homes;
    for (std::size_t i = 0; i < leases->size(); ++i) {
        Kept& kept = homes[home_of(*keyspace, (*leases)[i])->id()];
        kept.command.operations.push_back(with_outage_rule(
            outages, {.kind = mvcc::OperationKind::kKeepLease, .lease = (*leases)[i]}));
        kept.places.push_back(i);
    }
    for (auto& [home, kept] : homes) {
        kept.pending = reader->proposer().propose_own(home, kept.command, context->deadline);
    }
    std::vector<std::uint64_t> ttls(leases->size());
    for (auto& [home, kept] : homes) {
        const Result<CommandOutcome> outcome = co_await kept.pending->done();
        if (!outcome.ok()) {
            const bool is_partly_done = homes.size() > 1 && outcome.status().code() != Code::kMoved;
            co_return is_partly_done ? outcome.status().with_unknown_effect() : outcome.status();
        }
        for (std::size_t i = 0; i < kept.places.size(); ++i) {
            ttls[kept.places[i]] = static_cast<std::uint64_t>(outcome->operations[i].number);
        }
    }
    co_return ttls;
}

// Waits for the transactions that tie keys to the lease.
async::Task<Result<ListLeasedKeys::Response>> find_leased_keys(ShardClient* reader,
                                                               ShardHandle shard,
                                                               ListLeasedKeys asked,
                                                               async::Deadline deadline) {
    for (TransactionRetry retry(reader->proposer(), deadline);;) {
        auto found = co_await reader->read(internal_call(deadline), shard, asked);
        if (found.status().code() != Code::kLocked) {
            co_return found;
        }
        KVSTORE_CO_TRY_OK(co_await retry.pause(found.status()));
    }
}

// Requires: the lease's home has revoked it.
async::Task<Status> delete_leased(ShardClient* reader,
                                  const CallContext* context,
                                  ShardHandle shard,
                                  LeaseId lease) {
    const ListLeasedKeys asked{.lease = lease, .is_for_delete = true};
    std::optional<Bytes> last_first;
    for (TransactionRetry retry(reader->proposer(), context->deadline);;) {
        KVSTORE_CO_TRY(const auto found,
                       co_await find_leased_keys(reader, shard, asked, context->deadline));
        if (found.keys.empty()) {
            context->note_seen(shard->id(), found.revision);
            co_return Status();
        }
        mvcc::Command command;
        command.operations.push_back({.kind = mvcc::OperationKind::kRevokeLease, .lease = lease});
        for (const Bytes& key : found.keys) {
            command.operations.push_back(
                {.kind = mvcc::OperationKind::kDeleteLeased, .key = key, .lease = lease});
        }
        const Pending pending =
            reader->proposer().propose_own(shard->id(), command, context->deadline);
        KVSTORE_CO_TRY(const CommandOutcome outcome, co_await pending->done());
        // The shard's leader deletes these keys too, and may have been faster.
        const bool is_same_page =
            std::exchange(last_first, found.keys.front()) == found.keys.front();
        if (!outcome.changed && is_same_page) {
            KVSTORE_CO_TRY_OK(co_await retry.pause(mvcc::locked_status()));
        }
    }
}

async::Task<Status> delete_leased_everywhere(ShardClient* reader,
                                             const CallContext* context,
                                             KeyspaceHandle keyspace,
                                             LeaseId lease) {
    std::vector<async::Task<Status>> deleting;
    for (const ShardHandle& shard : keyspace->shards()) {
        deleting.push_back(delete_leased(reader, context, shard, lease));
    }
    const std::vector<Status> deleted =
        co_await all_of(&reader->core().env().scheduler, std::move(deleting));
    const auto failed = std::ranges::find(deleted, false, &Status::ok);
    co_return failed != deleted.end() ? *failed : Status();
}

async::Task<Result<std::vector<Bytes>>> find_key_page(ShardClient* reader,
                                                      KeyspaceHandle keyspace,
                                                      const ListLeasedKeys* asked,
                                                      async::Deadline deadline) {
    for (const ShardHandle& shard : keyspace->overlapping(asked->from, ByteView())) {
        KVSTORE_CO_TRY(auto found, co_await find_leased_keys(reader, shard, *asked, deadline));
        // A shard may have more than it gave, so the page ends with the first that has any.
        if (!found.keys.empty()) {
            co_return std::move(found.keys);
        }
    }
    co_return std::vector<Bytes>();
}

async::Task<Result<std::vector<LeaseInfo>>> find_lease_page(ShardClient* reader,
                                                            KeyspaceHandle keyspace,
                                                            LeaseId after,
                                                            async::Deadline deadline) {
    const ListLeases asked{.after = after};
    std::vector<LeaseInfo> leases;
    for (const ShardHandle& shard :
         keyspace->overlapping(home_of(*keyspace, after)->range_start(), ByteView())) {
        KVSTORE_CO_TRY(const auto found,
                       co_await reader->read(internal_call(deadline), shard, asked));
        leases.insert(leases.end(), found.begin(), found.end());
        if (leases.size() >= kLeasePageMax) {
            leases.resize(kLeasePageMax);
            break;
        }
    }
    co_return leases;
}

// ---- expiry ----

// Of one command, so that users' writes come in between.
constexpr std::size_t kLeasesAtOnce = 512;
constexpr std::size_t kLeasedKeysAtOnce = 1'000;
constexpr std::size_t kLeasedKeyBytesAtOnce = 4U << 20U;
constexpr Duration kHomeTimeout = std::chrono::milliseconds(500);
constexpr std::int64_t kAskHomeAgainMs = 200;

constexpr txn::Id kEndLeasesJob{.number = 1};
constexpr txn::Id kSpreadRevocationsJob{.number = 2};

// A shard with its replica on this core, in the keyspace that has it.
struct Tended {
    // Null when there is nothing to do any more.
    [[nodiscard]] const mvcc::Ledger* ledger() const {
        return proposer->core().gate().is_closing() || shard->is_gone() || keyspace->is_dropped()
                   ? nullptr
                   : shard->group().ledger();
    }
    // A revoked lease stays at its home until the other shards were told.
    [[nodiscard]] bool must_be_spread(const mvcc::Lease& lease) const {
        return lease.is_revoked && !lease.is_guest() && keyspace->shards().size() > 1;
    }

    Proposer* proposer;
    KeyspaceHandle keyspace;
    ShardHandle shard;
};

// Returns: whether any operation was done.
async::Task<bool> carry_out(Tended tended, const mvcc::Command* command) {
    if (command->operations.empty()) {
        co_return false;
    }
    const Pending pending =
        tended.proposer->propose_own(tended.shard->id(), *command, async::Deadline::never());
    const Result<CommandOutcome> done = co_await pending->done();
    co_return done.ok() &&
        std::ranges::find(done->operations, Code::kOk, &OperationOutcome::code) !=
            done->operations.end();
}

// The keys of one lease go in one command, unless they are too many or some are locked.
mvcc::Command plan_ends(const Tended& tended,
                        const mvcc::Ledger& ledger,
                        std::vector<Bytes>& keys) {
    keys.reserve(kLeasedKeysAtOnce);  // the command views them, so they must not move
    const std::uint64_t now_ms = tended.shard->group().now_ms();
    mvcc::Command command;
    std::size_t bytes = 0;
    for (const auto& [due_ms, id] : ledger.leases.ends()) {
        const mvcc::Lease& lease = *ledger.leases.find(id);
        const bool fits = keys.empty() || (keys.size() + lease.keys.size() <= kLeasedKeysAtOnce &&
                                           bytes < kLeasedKeyBytesAtOnce / 2);
        if (due_ms > now_ms || !fits || command.operations.size() - keys.size() >= kLeasesAtOnce) {
            break;
        }
        const std::size_t before = keys.size();
        for (auto key = lease.keys.begin();
             key != lease.keys.end() && keys.size() < kLeasedKeysAtOnce &&
             bytes < kLeasedKeyBytesAtOnce;
             ++key) {
            if (!ledger.parts.locks().is_in_the_way(txn::Claim{.key = *key, .is_write = true})) {
                bytes += key->size();
                command.operations.push_back({.kind = OperationKind::kDeleteLeased,
                                              .key = keys.emplace_back(*key),
                                              .lease = id});
            }
        }
        if (keys.size() - before == lease.keys.size() && !lease.is_guest() &&
            !tended.must_be_spread(lease)) {
            command.operations.push_back({.kind = OperationKind::kDropLease, .lease = id});
        }
    }
    return command;
}

// Leaves at most `count` deletes. Only the first lease with keys is ever split by that.
void keep_deletes(mvcc::Command& command, std::size_t count) {
    std::vector<mvcc::Operation>& operations = command.operations;
    std::size_t seen = 0;
    const auto end = std::ranges::find_if(operations, [&](const mvcc::Operation& operation) {
        return operation.kind == OperationKind::kDeleteLeased && ++seen > count;
    });
    if (end == operations.end()) {
        return;
    }
    const auto first =
        std::ranges::find(operations, OperationKind::kDeleteLeased, &mvcc::Operation::kind);
    const auto lease_start = std::ranges::find(operations, end->lease, &mvcc::Operation::lease);
    operations.erase(lease_start == first ? end : lease_start, operations.end());
}

// Takes steps for as long as each does some work.
template <auto Step, typename... Arguments>
async::Task<void> repeat(Tended tended, Arguments... arguments) {
    for (bool goes_on = true; goes_on && tended.ledger() != nullptr;) {
        goes_on = co_await Step(tended, arguments...);
    }
}

async::Task<bool> end_some(Tended tended) {
    if (const mvcc::Leases& leases = tended.ledger()->leases;
        leases.is_restart_due() && !leases.all().empty()) {
        // Any command restarts them.
        const mvcc::Command any{.operations = {{.kind = OperationKind::kLookAtLease,
                                                .lease = leases.all().begin()->first}}};
        co_return co_await carry_out(tended, &any);
    }
    std::vector<Bytes> keys;
    mvcc::Command command = plan_ends(tended, *tended.ledger(), keys);
    const Result<std::size_t> count = co_await count_deletable(tended.shard, &keys);
    if (!count.ok() || tended.ledger() == nullptr) {
        co_return false;
    }
    keep_deletes(command, *count);
    co_return co_await carry_out(tended, &command);
}

// Through the home's log, so that no renewal is still on its way when it says "ended".
async::Task<bool> ask_home_once(Tended tended, ShardId home) {
    mvcc::Command command;
    const std::uint64_t now_ms = tended.shard->group().now_ms();
    for (const auto& [due_ms, id] : tended.ledger()->leases.questions()) {
        if (due_ms > now_ms || command.operations.size() == kLeasesAtOnce) {
            break;
        }
        if (home_of(*tended.keyspace, id)->id() == home) {
            command.operations.push_back(
                {.kind = OperationKind::kLookAtLease, .expires_at_ms = due_ms, .lease = id});
        }
    }
    if (command.operations.empty()) {
        co_return false;
    }
    const auto deadline = tended.proposer->core().deadline_after(kHomeTimeout);
    const Pending pending = tended.proposer->propose_own(home, command, deadline);
    const Result<CommandOutcome> told = co_await pending->done();
    for (std::size_t i = 0; i < command.operations.size(); ++i) {
        mvcc::Operation& note = command.operations[i];
        const bool has_ended = told.ok() && told->operations[i].code == Code::kNoLease;
        note.kind = has_ended ? OperationKind::kRevokeLease : OperationKind::kPostponeLease;
        note.delta = told.ok() ? told->operations[i].number : kAskHomeAgainMs;
    }
    co_return co_await carry_out(tended, &command);
}

// One job for each, so that a silent home delays only its own leases.
void ask_homes(const Tended& tended, Jobs& jobs) {
    std::set<ShardId> homes;
    const std::uint64_t now_ms = tended.shard->group().now_ms();
    for (const auto& [due_ms, id] : tended.ledger()->leases.questions()) {
        // After a merge, a shard may hold a guest of a lease that it has ended itself.
        const std::size_t own_count = tended.keyspace->may_have_split() ? 0 : 1;
        if (due_ms > now_ms || homes.size() + own_count == tended.keyspace->shards().size()) {
            break;
        }
        homes.insert(home_of(*tended.keyspace, id)->id());
    }
    for (const ShardId home : homes) {
        jobs.start(tended.shard->id(),
                   {.number = home.value() << 8U},
                   repeat<ask_home_once>(tended, home));
    }
}

async::Task<bool> spread_some(Tended tended) {
    const mvcc::Leases& leases = tended.ledger()->leases;
    mvcc::Command command;
    for (const auto& [due_ms, id] : leases.ends()) {
        if (due_ms > 0 || command.operations.size() == kLeasesAtOnce) {
            break;
        }
        if (tended.must_be_spread(*leases.find(id))) {
            command.operations.push_back({.kind = OperationKind::kRevokeLease, .lease = id});
        }
    }
    std::vector<Pending> pending;
    for (const ShardHandle& other : tended.keyspace->shards()) {
        if (other != tended.shard && !command.operations.empty()) {
            pending.push_back(
                tended.proposer->propose_own(other->id(), command, async::Deadline::never()));
        }
    }
    for (const Pending& answer : pending) {
        const Result<CommandOutcome> told = co_await answer->done();
        if (!told.ok()) {
            co_return false;
        }
    }
    for (mvcc::Operation& operation : command.operations) {
        operation.kind = OperationKind::kDropLease;
    }
    co_return co_await carry_out(tended, &command);
}

}  // namespace

async::Task<Status> Leases::check_puts(KeyspaceHandle keyspace,
                                       std::vector<mvcc::Operation>* operations,
                                       async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    std::map<LeaseId, std::vector<mvcc::Operation*>> foreign;
    for (mvcc::Operation& put : *operations) {
        if (names_lease(put) && put.expiry_mode >= mvcc::ExpiryMode::kAt) {
            co_return Status(Code::kInvalidArgument,
                             "give a key a lease or a time to live, not both");
        }
        if (names_lease(put) && home_of(*keyspace, put.lease) != keyspace->shard_of(put.key)) {
            foreign[put.lease].push_back(&put);
        }
    }
    const std::uint64_t layout = keyspace->layout();
    std::vector<async::Task<Result<GetLease::Response>>> asked;
    asked.reserve(foreign.size());
    for (const auto& [lease, writes] : foreign) {
        asked.push_back(reader_.read(
            internal_call(deadline), home_of(*keyspace, lease), GetLease{.lease = lease}));
    }
    const auto responses = co_await all_of(&core_.env().scheduler, std::move(asked));
    for (const auto& response : responses) {
        KVSTORE_CO_TRY_OK(response.status());
        if (const std::optional<LeaseInfo>& alive = *response) {
            for (mvcc::Operation* const put : foreign[alive->lease]) {
                put->delta = mvcc::kLeaseWasChecked;
            }
        }
    }
    // Other puts may have another shard than their lease by now.
    co_return keyspace->layout() == layout ? keyspace->check_not_dropped() : mvcc::moved_status();
}

async::Task<Result<LeaseId>> Leases::grant(CallContext context,
                                           KeyspaceHandle keyspace,
                                           std::uint64_t ttl_ms,
                                           LeaseId wanted,
                                           Outages outages) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kLeases));
    if (ttl_ms < kLeaseMsMin || ttl_ms > kLeaseMsMax) {
        co_return Status(Code::kInvalidArgument,
                         "the TTL of a lease must be between 100 ms and ten years");
    }
    const mvcc::Operation grant = with_outage_rule(
        outages,
        mvcc::grant_lease(wanted != 0 ? wanted : draw_lease(context, core_.env()), ttl_ms));
    // An id is free as soon as its lease has ended and has no keys.
    std::optional<mvcc::Operation> drop;
    if (wanted != 0) {
        drop = {.kind = mvcc::OperationKind::kDropLease, .lease = wanted};
    }
    KVSTORE_CO_TRY(const Code code, co_await ask_home(&reader_, &context, keyspace, grant, drop));
    if (code != Code::kOk) {
        co_return Status(code,
                         code == Code::kOverloaded ? "the shard has too many leases; revoke some"
                                                   : "the request id was already used for a lease");
    }
    co_return grant.lease;
}

async::Task<Result<std::vector<std::uint64_t>>> Leases::keep(CallContext context,
                                                             KeyspaceHandle keyspace,
                                                             std::vector<LeaseId> leases,
                                                             Outages outages) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kLeases));
    if (leases.size() > kKeptAtOnceMax) {
        co_return Status(Code::kTooLarge, "a request can renew at most 100,000 leases; split it");
    }
    const auto attempt = [&] {
        return keep_at_homes(&reader_, &context, keyspace, &leases, outages);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace, attempt);
}

async::Task<Status> Leases::revoke(CallContext context, KeyspaceHandle keyspace, LeaseId lease) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kLeases));
    const mvcc::Operation revoke{.kind = mvcc::OperationKind::kRevokeLease, .lease = lease};
    KVSTORE_CO_TRY(const Code code, co_await ask_home(&reader_, &context, keyspace, revoke));
    if (code != Code::kOk) {
        co_return mvcc::no_lease_status();
    }
    const auto attempt = [&] {
        return delete_leased_everywhere(&reader_, &context, keyspace, lease);
    };
    const Status deleted = co_await core_.keyspaces().follow_moves(&context, keyspace, attempt);
    co_return deleted.with_context("the lease is revoked, and its keys will be deleted later")
        .with_unknown_effect();
}

async::Task<Result<LeaseInfo>> Leases::describe(CallContext context,
                                                KeyspaceHandle keyspace,
                                                LeaseId lease) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kLeases));
    const GetLease asked{.lease = lease};
    const auto attempt = [&] {
        return reader_.read(internal_call(context.deadline), home_of(*keyspace, lease), asked);
    };
    KVSTORE_CO_TRY(const auto found,
                   co_await core_.keyspaces().follow_moves(&context, keyspace, attempt));
    if (!found) {
        co_return mvcc::no_lease_status();
    }
    co_return *found;
}

async::Task<Result<std::vector<Bytes>>> Leases::list_keys(CallContext context,
                                                          KeyspaceHandle keyspace,
                                                          LeaseId lease,
                                                          Bytes from) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kLeases));
    const ListLeasedKeys asked{.lease = lease, .from = from};
    const auto attempt = [&] {
        return find_key_page(&reader_, keyspace, &asked, context.deadline);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace, attempt);
}

async::Task<Result<std::vector<LeaseInfo>>> Leases::list(CallContext context,
                                                         KeyspaceHandle keyspace,
                                                         LeaseId after) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY(keyspace,
                   co_await core_.keyspaces().begin(&context, keyspace, Capability::kLeases));
    const auto attempt = [&] {
        return find_lease_page(&reader_, keyspace, after, context.deadline);
    };
    co_return co_await core_.keyspaces().follow_moves(&context, keyspace, attempt);
}

void Leases::tend(const ShardHandle& shard) {
    const Tended tended{.proposer = &reader_.proposer(),
                        .keyspace = core_.keyspaces().find(shard->keyspace_name()),
                        .shard = shard};
    if (tended.keyspace == nullptr || tended.ledger() == nullptr ||
        tended.ledger()->leases.all().empty() ||
        std::ranges::find(tended.keyspace->shards(), shard) == tended.keyspace->shards().end()) {
        return;
    }
    jobs_.start(shard->id(), kEndLeasesJob, repeat<end_some>(tended));
    if (!planted_bug(bugs::kLeaseSparesOtherShards)) {
        ask_homes(tended, jobs_);
        jobs_.start(shard->id(), kSpreadRevocationsJob, repeat<spread_some>(tended));
    }
}

}  // namespace kvstore::kv
