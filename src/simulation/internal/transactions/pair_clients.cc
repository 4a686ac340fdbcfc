#include "simulation/internal/transactions/pair_clients.h"

namespace kvstore::simulation::internal::transactions {
namespace {

constexpr std::uint64_t kWritesInRace = 3;
constexpr std::uint64_t kReadsInRace = 2;

}  // namespace

async::Task<void> PairClients::race() {
    const std::uint64_t group = ++race_count_;
    std::vector<Bytes> keys;
    std::uint64_t shard = caller_.any_shard();
    for (std::uint64_t number = 0; number < kWritesInRace; ++number) {
        keys.push_back(key_of(shard, Family::kPair, group, number));
        shard = (shard + caller_.random().between(1, caller_.shards() - 1)) % caller_.shards();
    }
    caller_.spawn(read(some_of(caller_.random(), keys, keys.size())));
    for (const Bytes& key : keys) {
        const auto owned = std::make_shared<OwnedCommand>();
        owned->add(mvcc::OperationKind::kPut, key, "1");
        const auto done = co_await execute(&caller_, owned);
        writes_.emplace(key, done.call);
        if (!done.result.ok()) {
            break;
        }
    }
}

async::Task<void> PairClients::read(std::vector<Bytes> keys) {
    for (std::uint64_t i = 0; i < kReadsInRace; ++i) {
        const auto done = co_await read_together(&caller_, keys);
        if (!done.result.ok()) {
            break;
        }
        history::PairRead& read = reads_.emplace_back();
        read.call = done.call;
        for (const Bytes& key : keys) {
            read.is_present.emplace(key, done.result->contains(key));
        }
    }
}

}  // namespace kvstore::simulation::internal::transactions
