#include "history/checks/verify.h"

#include "base/assert.h"
#include "history/checks/counters.h"
#include "history/checks/durability.h"
#include "history/checks/expiry.h"
#include "history/checks/linearizability.h"
#include "history/checks/revisions.h"
#include "history/checks/sessions.h"
#include "history/checks/transactions.h"
#include "history/checks/weak_reads.h"

namespace kvstore::history {

Verdict Verification::verdict() const noexcept {
    Verdict worst = Verdict::kHolds;
    for (const CheckReport* const report : {&linearizability,
                                            &durability,
                                            &counters,
                                            &sessions,
                                            &weak_reads,
                                            &expiry,
                                            &revisions,
                                            &transactions,
                                            &answers}) {
        const Verdict verdict = report->verdict();
        if (verdict == Verdict::kViolated) {
            return verdict;
        }
        if (verdict == Verdict::kUndecided) {
            worst = verdict;
        }
    }
    return worst;
}

Verifier::Verifier(const History& history, const VerifyOptions& options)
    : history_(history), options_(options), keys_(partition_by_key(history)) {}

void Verifier::check_next_key() {
    KVSTORE_ASSERT(!is_done());
    const KeyOperations& key = keys_[done_++];
    Verification& to = verification_;
    const Consistency consistency = options_.consistency;
    const std::uint64_t budget = options_.budget;
    const bool has_order = find_order(key);
    check_durability(history_, key, {.consistency = consistency, .budget = budget}, to.durability);
    const std::size_t undecided = to.counters.undecided.size();
    check_counters(history_, key, consistency, to.counters);
    if (has_order) {
        // Then its sums are right too, however many there may be.
        to.counters.undecided.resize(undecided);
    }
    check_sessions(history_, key, consistency, to.sessions);
    check_weak_reads(history_,
                     key,
                     {.consistency = consistency,
                      .staleness_max = options_.staleness_max,
                      .patience = options_.patience},
                     to.weak_reads);
    check_expiry(history_, key, to.expiry);
    if (is_done()) {
        check_over_keys();
    }
}

bool Verifier::find_order(const KeyOperations& key) {
    CheckReport& report = verification_.linearizability;
    const std::size_t doubts = report.violation_count + report.undecided.size();
    check_linearizability(
        history_, key, {.consistency = options_.consistency, .budget = options_.budget}, report);
    return report.violation_count + report.undecided.size() == doubts;
}

void Verifier::check_over_keys() {
    verification_.revisions = check_revisions(history_, options_.consistency);
    verification_.transactions = check_transactions(history_, options_.consistency);
    verification_.answers = check_answers(history_, options_.answers);
}

Verification verify(const History& history, const VerifyOptions& options) {
    Verifier verifier(history, options);
    while (!verifier.is_done()) {
        verifier.check_next_key();
    }
    return verifier.verification();
}

}  // namespace kvstore::history
