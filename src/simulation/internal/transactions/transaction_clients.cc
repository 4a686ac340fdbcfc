#include "simulation/internal/transactions/transaction_clients.h"

#include <utility>

#include "mvcc/ledger/ledger.h"
#include "simulation/internal/judgement.h"
#include "simulation/internal/replica_watch.h"

namespace kvstore::simulation::internal::transactions {
namespace {

// About as long as a transaction over shards takes.
constexpr Duration kRushWidth = std::chrono::milliseconds(8);
// Longer than any clock is ahead.
constexpr Duration kHistoryKept = std::chrono::hours(24 * 365);

std::string leftover_in(const std::string& name, replication::LocalGroup& group) {
    const mvcc::Ledger& ledger = group.shard().ledger();
    const char* const what = !ledger.parts.all().empty()             ? "a prepared part"
                             : !ledger.decisions.unsettled().empty() ? "an unsettled decision"
                             : !ledger.leases.all().empty() && !group.facts().is_superseded
                                 ? "a lease"
                                 : nullptr;
    return what != nullptr ? name + " keeps " + what : std::string();
}

// Empty: it holds.
std::string first_violation(std::string_view check, const history::CheckReport& report) {
    if (report.violations.empty()) {
        return {};
    }
    const history::Violation& first = report.violations.front();
    return std::string(check) + (first.key.empty() ? "" : " of '" + first.key + "'") + ": " +
           first.reason;
}

}  // namespace

TransactionClients::TransactionClients(sim::World& world,
                                       Fleet& fleet,
                                       const Faults& faults,
                                       const Plan& plan)
    : world_(world),
      fleet_(fleet),
      faults_(faults),
      plan_(plan),
      caller_(world, fleet, plan.transactions->seed, plan.transactions->shards),
      keyspace_(
          world, fleet, {plan_keyspace(kKeyspaceName, plan.transactions->shards, kHistoryKept)}) {
    const std::pair<Deed, std::size_t> weights[] = {
        {[](TransactionClients& self) { return self.lists_.transact(); }, 6},
        {[](TransactionClients& self) { return self.lists_.interact(); }, 3},
        {[](TransactionClients& self) { return self.lists_.append(); }, 1},
        {[](TransactionClients& self) { return self.lists_.burst(); }, 1},
        {[](TransactionClients& self) { return self.lists_.read(); }, 5},
        {[](TransactionClients& self) { return self.bank_.transfer(); }, 3},
        {[](TransactionClients& self) { return self.bank_.audit(); }, 2},
        {[](TransactionClients& self) { return self.pairs_.race(); }, 1},
        {[](TransactionClients& self) { return self.requests_.request(); }, 1},
        {[](TransactionClients& self) { return self.leases_.begin_one(); }, 1}};
    // Some runs do much more of a deed than others.
    for (const auto& [deed, weight] : weights) {
        deeds_.insert(deeds_.end(), weight * (caller_.random().chance(1, 4) ? 4 : 1), deed);
    }
    if (plan.transactions->has_all_or_nothing) {
        deeds_.insert(deeds_.end(), deeds_.size() / 2, [](TransactionClients& self) {
            return self.all_or_nothing_.transact();
        });
    }
}

void TransactionClients::start() {
    keyspace_.start();
    caller_.spawn(begin());
}

async::Task<void> TransactionClients::begin() {
    const Terms terms{.name = "the first snapshot", .may_be_hasty = false};
    while (!has_begun_) {
        co_await caller_.sleep(Fleet::kLookInterval);
        if (keyspace_.are_made()) {
            const auto origin = co_await caller_.call(terms, snapshot_range, KeyRange());
            has_begun_ = origin.result.ok();
            if (has_begun_) {
                watches_.start(*origin.result);
            }
        }
    }
    for (std::uint32_t i = 0; i < plan_.transactions->clients; ++i) {
        caller_.spawn(act());
    }
}

Duration TransactionClients::until_next_rush() {
    const Duration beat = plan_.transactions->beat;
    const Duration until_beat = beat - world_.now().time_since_epoch() % beat;
    const Duration shift = caller_.some(Duration(0), kRushWidth);
    const MonotonicTime fault = faults_.next_at();
    const bool is_fault_first = fault > world_.now() + shift && fault < world_.now() + until_beat;
    return is_fault_first ? fault - world_.now() - shift : until_beat + shift;
}

async::Task<void> TransactionClients::act() {
    // A beat may be longer than the run waits for its clients to end.
    constexpr Duration kSleepMax = std::chrono::seconds(2);
    Random& random = caller_.random();
    while (!caller_.is_stopping()) {
        const Duration rest = until_next_rush();
        co_await caller_.sleep(rest > 2 * kSleepMax ? kSleepMax : rest);
        for (std::uint64_t left = rest > 2 * kSleepMax ? 0 : random.between(1, 2);
             left > 0 && !caller_.is_stopping();
             --left) {
            co_await deeds_[random.below(deeds_.size())](*this);
        }
    }
}

// ---- the end ----

std::string TransactionClients::find_leftover() {
    return ReplicaWatch::find_in_replicas(fleet_, leftover_in);
}

void TransactionClients::finish() {
    caller_.spawn(read_the_end());
}

async::Task<void> TransactionClients::read_the_end() {
    co_await requests_.repeat_oldest();
    const Terms terms{.name = "the last scan", .may_be_hasty = false};
    while (!end_ || !end_->result.ok()) {
        // The last attempt may go on behind its deadline.
        co_await caller_.sleep(kAnswerMax);
        if (find_leftover().empty()) {
            end_ = co_await caller_.call(terms, scan_range, KeyRange(), 0);
        }
    }
    co_await watches_.catch_up();
}

std::string TransactionClients::judge(std::vector<history::Fault> faults) const {
    for (history::Fault& fault : faults) {
        fault.from = caller_.since_begin(fault.from);
        fault.until = caller_.since_begin(fault.until);
    }
    history::LeaseOptions lease_options{
        .doubt = plan_.clock_error(), .late_max = LeaseClients::kLateMax, .faults = faults};
    // Only runs in which keys run out keep their clocks together.
    if (!plan_.has_expiry &&
        (plan_.has(FaultKind::kClockJump) || plan_.has(FaultKind::kClockFarAhead))) {
        lease_options.doubt.reset();
    }
    if (std::string found = first_violation("list-append", lists_.judge(*end_)); !found.empty()) {
        return found;
    }
    const history::AnswerOptions answer_options{.faults = faults, .answer_max = kAnswerMax};
    for (const std::string& found :
         {first_violation("bank", bank_.judge(*end_)),
          first_violation("pairs", pairs_.judge()),
          first_violation("once", requests_.judge(*end_)),
          first_violation("all-or-nothing", all_or_nothing_.judge(*end_)),
          first_violation("leases", leases_.judge(*end_, lease_options)),
          first_violation("watches", watches_.judge_lists(lists_.commits(*end_))),
          first_violation("watches", watches_.judge_all(*end_)),
          first_violation("answers", history::check_answers(calls(), answer_options))}) {
        if (!found.empty()) {
            return found;
        }
    }
    return {};
}

}  // namespace kvstore::simulation::internal::transactions
