#include "simulation/internal/transactions/request_clients.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/parse.h"

namespace kvstore::simulation::internal::transactions {
namespace {

constexpr std::size_t kDigitBits = 3;
constexpr std::size_t kRequestsInCounter = 20;
// With the late one, fewer than a digit can count.
constexpr std::uint64_t kAttemptsMax = 4;
constexpr std::size_t kRepeatedLateMax = 3;

std::size_t shift_of(std::size_t request) {
    return request % kRequestsInCounter * kDigitBits;
}

Bytes result_text(const kv::CommandOutcome& outcome) {
    Bytes text = "revision " + std::to_string(outcome.revision.value()) + ", sums";
    for (const kv::OperationOutcome& operation : outcome.operations) {
        text += " " + std::to_string(operation.number);
    }
    return text;
}

}  // namespace

async::Task<void> RequestClients::request() {
    Random& random = caller_.random();
    const std::size_t number = requests_.size();
    const auto owned = std::make_shared<OwnedCommand>();
    // As a UUID of version 7. An id without a time may be done again once it is forgotten.
    owned->request = {.high = to_unix_ms(caller_.wall_now()) << 16U | 0x7000U,
                      .low = random.next()};
    std::vector<Bytes> counters;
    counters.reserve(caller_.shards());
    for (std::uint64_t shard = 0; shard < caller_.shards(); ++shard) {
        counters.push_back(key_of(shard, Family::kCounter, number / kRequestsInCounter));
    }
    for (Bytes& key : some_of(random, std::move(counters), random.between(1, 3))) {
        owned->add(mvcc::OperationKind::kIncrement, std::move(key)).delta = std::int64_t{1}
                                                                            << shift_of(number);
    }
    // An outcome that is remembered may show a record that has no revision yet.
    if (number % 2 == 1) {
        owned->add(mvcc::OperationKind::kGet, Bytes(owned->command.operations.back().key));
    }
    requests_.push_back({.command = owned});
    for (std::uint64_t left = random.between(2, kAttemptsMax); left > 0; --left) {
        if (random.chance(1, 3)) {
            caller_.spawn(attempt(number));
        } else if (!caller_.is_stopping()) {
            co_await attempt(number);
        }
    }
}

async::Task<void> RequestClients::repeat_oldest() {
    for (std::size_t number = 0; number < std::min(requests_.size(), kRepeatedLateMax); ++number) {
        co_await attempt(number);
    }
}

async::Task<void> RequestClients::attempt(std::size_t number) {
    const auto done = co_await execute(&caller_, requests_[number].command);
    history::RequestAttempt& attempt = requests_[number].attempts.emplace_back();
    attempt.call = done.call;
    if (done.result.ok()) {
        attempt.result = result_text(*done.result);
        attempt.is_repeat = done.result->is_repeat;
    }
}

history::CheckReport RequestClients::judge(const Reply<Values>& end) const {
    constexpr std::uint64_t kDigit = (1U << kDigitBits) - 1;
    std::vector<history::RepeatedRequest> all;
    for (std::size_t number = 0; number < requests_.size(); ++number) {
        history::RepeatedRequest& request = all.emplace_back();
        request.name = "request " + std::to_string(number);
        request.attempts = requests_[number].attempts;
        for (const mvcc::Operation& operation : requests_[number].command->command.operations) {
            const auto counter = end.result->find(Bytes(operation.key));
            const std::uint64_t sum =
                counter == end.result->end() ? 0 : parse_uint64(counter->second).value_or(~0ULL);
            request.name += " " + Bytes(operation.key);
            request.counts.push_back(sum >> shift_of(number) & kDigit);
        }
    }
    return history::check_once(all);
}

}  // namespace kvstore::simulation::internal::transactions
