#include "simulation/internal/transactions/bank_clients.h"

#include <limits>
#include <string>
#include <utility>

#include "base/parse.h"

namespace kvstore::simulation::internal::transactions {
namespace {

Bytes account_in(std::uint64_t shard) {
    return key_of(shard, Family::kAccount, 0);
}

Bytes purse_in(std::uint64_t shard) {
    return key_of(shard, Family::kAccount, 1);
}

// A value that is no number spoils the sum.
std::int64_t balance_of(const Values& values, const Bytes& key) {
    const auto found = values.find(key);
    return found == values.end()
               ? 0
               : parse_int64(found->second).value_or(std::numeric_limits<std::int32_t>::max());
}

history::Audit audit_of(const Reply<Values>& read) {
    history::Audit audit{.call = read.call, .balances = {}};
    for (const auto& [key, value] : *read.result) {
        if (is_of(Family::kAccount, key)) {
            audit.balances.emplace(key, balance_of(*read.result, key));
        }
    }
    return audit;
}

}  // namespace

async::Task<void> BankClients::transfer() {
    Random& random = caller_.random();
    const std::uint64_t way = random.below(6);
    if (way == 0) {
        co_return co_await empty_purse();
    }
    const auto owned = std::make_shared<OwnedCommand>();
    const std::uint64_t from = caller_.any_shard();
    if (way < 3) {
        const std::uint64_t to =
            (from + random.between(1, caller_.shards() - 1)) % caller_.shards();
        owned->add(mvcc::OperationKind::kMove, purse_in(from), purse_in(to)).condition.kind =
            mvcc::ConditionKind::kAbsent;
    } else {
        std::int64_t sum = 0;
        for (std::uint64_t left = random.between(1, 2); left > 0; --left) {
            const auto amount = static_cast<std::int64_t>(random.between(1, 1'000'000));
            const std::uint64_t to = caller_.any_shard();
            Bytes key = random.chance(1, 4) ? purse_in(to) : account_in(to);
            owned->add(mvcc::OperationKind::kIncrement, std::move(key)).delta = amount;
            sum += amount;
        }
        owned->add(mvcc::OperationKind::kIncrement, account_in(from)).delta = -sum;
    }
    co_await execute(&caller_, owned);
}

async::Task<void> BankClients::empty_purse() {
    const Bytes purse = purse_in(caller_.any_shard());
    const Bytes account = account_in(caller_.any_shard());
    Dialogue dialogue{.keys = {purse, account}};
    dialogue.decide = [purse, account](const Values& seen) {
        const std::int64_t sum = balance_of(seen, purse) + balance_of(seen, account);
        return Dialogue::Writes{{purse, std::nullopt}, {account, std::to_string(sum)}};
    };
    co_await interact(&caller_, std::move(dialogue));
}

async::Task<void> BankClients::audit() {
    std::vector<Bytes> keys;
    for (std::uint64_t shard = 0; shard < caller_.shards(); ++shard) {
        keys.insert(keys.end(), {account_in(shard), purse_in(shard)});
    }
    const auto read = co_await read_together(&caller_, std::move(keys));
    if (read.result.ok()) {
        audits_.push_back(audit_of(read));
    }
}

history::CheckReport BankClients::judge(const Reply<Values>& end) const {
    std::vector<history::Audit> all = audits_;
    all.push_back(audit_of(end));
    return history::check_bank(all, 0);
}

}  // namespace kvstore::simulation::internal::transactions
