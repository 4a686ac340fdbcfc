// The checks over several keys, by seed: no false alarm over what a store with lagging replicas can
// have answered, and none missed that matters; transactions against the definition.
#include <cstdlib>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/parse.h"
#include "base/random.h"
#include "history/checks/linearizability.h"
#include "history/checks/transactions.h"
#include "history/checks/verify.h"
#include "history/testing/brute_force.h"
#include "history/testing/generate.h"
#include "history/testing/replicas.h"

namespace kvstore::history {
namespace {

using testing::Lie;
using testing::ReplicaOptions;

std::uint64_t first_seed() {
    const char* const seed = std::getenv("KVSTORE_SEED");
    return seed == nullptr ? 1 : parse_uint64(seed).value_or(1);
}

std::string text_of(const History& history) {
    std::string text;
    for (const Operation& operation : history) {
        text += "client " + std::to_string(operation.client.value()) + " " +
                std::to_string(operation.called.time_since_epoch().count()) + " .. " +
                std::to_string(operation.returned.time_since_epoch().count()) + " " +
                operation.key + " ";
        if (operation.consistency) {
            text += std::string(consistency_name(*operation.consistency)) + " ";
        }
        text += operation_text(operation);
        if (operation.revision) {
            text += " at " + std::to_string(operation.revision->value());
        }
        text += "\n";
    }
    return text;
}

std::string reasons(const Verification& verification) {
    std::string text;
    for (const CheckReport* const report : {&verification.linearizability,
                                            &verification.durability,
                                            &verification.counters,
                                            &verification.sessions,
                                            &verification.weak_reads,
                                            &verification.revisions,
                                            &verification.transactions,
                                            &verification.answers}) {
        for (const Violation& violation : report->violations) {
            text += violation.key + ": " + violation.reason + "\n";
        }
    }
    return text;
}

VerifyOptions promises(const ReplicaOptions& options) {
    return {.staleness_max = options.staleness_max, .patience = options.patience};
}

ReplicaOptions options_of(std::uint64_t seed) {
    return {.names_shard = seed % 2 == 0};
}

TEST(ReplicatedHistory, OfAStoreThatKeepsItsWordHolds) {
    constexpr std::uint64_t kSeeds = 5'000;
    for (std::uint64_t seed = first_seed(); seed < first_seed() + kSeeds; ++seed) {
        Random random(seed);
        const ReplicaOptions options = options_of(seed);
        const History history = testing::replicated(options, random);

        const Verification verification = verify(history, promises(options));

        ASSERT_EQ(verification.verdict(), Verdict::kHolds)
            << "seed " << seed << "\n"
            << reasons(verification) << text_of(history);
    }
}

class ReplicatedLie : public ::testing::TestWithParam<Lie> {};

TEST_P(ReplicatedLie, IsFoundAlways) {
    constexpr std::uint64_t kSeeds = 1'000;
    std::uint64_t told = 0;
    for (std::uint64_t seed = first_seed(); seed < first_seed() + kSeeds; ++seed) {
        Random random(seed);
        const ReplicaOptions options{.names_shard = true};
        History history = testing::replicated(options, random);
        if (!testing::tell(GetParam(), history, random)) {
            continue;
        }
        ++told;
        ASSERT_EQ(verify(history, promises(options)).verdict(), Verdict::kViolated)
            << "seed " << seed << "\n"
            << text_of(history);
    }
    EXPECT_GT(told, kSeeds / 10) << "too few lies to prove anything";
}

INSTANTIATE_TEST_SUITE_P(Each,
                         ReplicatedLie,
                         ::testing::Values(Lie::kGarbage,
                                           Lie::kFuture,
                                           Lie::kRevisionTwice,
                                           Lie::kRevisionBack,
                                           Lie::kOldSum));

// At most five commands of one or two operations on two keys.
History small_transactions(Random& random) {
    History history;
    const std::uint64_t commands = random.between(2, 5);
    for (std::uint64_t command = 0; command < commands; ++command) {
        const std::uint64_t size = random.between(1, 2);
        const std::uint64_t first = random.below(2);
        const auto called = static_cast<std::int64_t>(random.below(60));
        const auto returned = called + static_cast<std::int64_t>(random.below(40));
        const bool is_unknown = random.chance(1, 8);
        for (std::uint64_t i = 0; i < size; ++i) {
            Operation operation;
            operation.client = ClientId(command);
            operation.transaction = 1;
            operation.key = (first + i) % 2 == 0 ? "a" : "b";
            operation.called = MonotonicTime(Duration(called));
            operation.returned = MonotonicTime(Duration(returned));
            operation.outcome = is_unknown ? Outcome::kUnknown : Outcome::kOk;
            const bool is_write = is_unknown || random.chance(1, 2);
            operation.kind = is_write ? OperationKind::kWrite : OperationKind::kRead;
            if (is_write) {
                operation.argument = "v" + std::to_string(command);
            } else {
                const std::uint64_t writer = random.below(commands + 1);
                operation.observed =
                    writer == commands ? MaybeValue() : MaybeValue("v" + std::to_string(writer));
            }
            history.push_back(std::move(operation));
        }
    }
    return history;
}

TEST(TransactionsAgainstTheDefinition, AreNeverBlamedWrongly) {
    constexpr std::uint64_t kSeeds = 60'000;
    std::uint64_t good = 0;
    std::uint64_t subtle = 0;  // each key has an order, and all of them have none
    std::uint64_t found = 0;
    for (std::uint64_t seed = first_seed(); seed < first_seed() + kSeeds; ++seed) {
        Random random(seed);
        const History history = small_transactions(random);
        const bool is_serial = testing::are_transactions_serial_by_brute_force(history);
        const bool is_blamed = check_transactions(history).verdict() == Verdict::kViolated;
        ASSERT_FALSE(is_serial && is_blamed) << "seed " << seed << "\n" << text_of(history);
        good += is_serial ? 1 : 0;
        if (!is_serial && check_linearizability(history).verdict() == Verdict::kHolds) {
            ++subtle;
            found += is_blamed ? 1 : 0;
        }
    }
    EXPECT_GT(good, kSeeds / 20);
    EXPECT_GT(subtle, 100U);
    EXPECT_GT(5 * found, 4 * subtle) << found << " of " << subtle;
}

}  // namespace
}  // namespace kvstore::history
