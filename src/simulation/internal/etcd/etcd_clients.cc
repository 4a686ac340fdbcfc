#include "simulation/internal/etcd/etcd_clients.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include <etcd/lock.pb.h>

#include "simulation/internal/etcd/client.h"
#include "simulation/internal/etcd/watcher.h"
#include "simulation/internal/judgement.h"

namespace kvstore::simulation::internal::etcd {
namespace {

using history::MaybeValue;
using history::OperationKind;

constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";
// The registers change after so many operations, which keeps the search for an order short.
constexpr std::size_t kOperationsPerRegisterSet = 40;
// All clients act at the same times, so that their calls overlap.
constexpr Duration kBurstInterval = std::chrono::milliseconds(300);
constexpr int kWatcherCount = 2;

template <typename Request>
void set_prefix(Request& request, const Bytes& name) {
    request.set_key(name + "/");
    request.set_range_end(name + "0");
}

pb::RequestOp put_of(const Bytes& key, const Bytes& value) {
    pb::RequestOp operation;
    operation.mutable_request_put()->set_key(key);
    operation.mutable_request_put()->set_value(value);
    return operation;
}

class EtcdClients final : public OwnClients {
public:
    EtcdClients(sim::World& world, Fleet& fleet, std::uint64_t seed)
        : OwnClients(world, fleet, seed, /*shards=*/1, kv::kEtcdKeyspaceName) {}

    void start() override {
        for (std::uint64_t left = caller_.random().between(3, 5); left > 0; --left) {
            caller_.spawn(repeat(&EtcdClients::use_keys, 3));
        }
        for (std::uint64_t left = caller_.random().between(2, 3); left > 0; --left) {
            caller_.spawn(repeat(&EtcdClients::use_lock, 1));
        }
        for (int i = 0; i < kWatcherCount; ++i) {
            caller_.spawn(watchers_.emplace_back(shared_).run());
        }
    }
    [[nodiscard]] bool has_begun() const override { return shared_.has_write; }
    void finish() override { caller_.spawn(read_final_state()); }
    [[nodiscard]] const history::History& calls() const override { return registers_; }

    [[nodiscard]] std::string judge() const override {
        if (!is_idle()) {
            return "an etcd watcher did not reach the last revision after everything was healed";
        }
        return judge_registers(registers_);
    }

private:
    using Step = async::Task<void> (EtcdClients::*)(Client*);

    async::Task<void> repeat(Step step, int steps_per_burst) {
        Client client(shared_);
        while (!caller_.is_stopping()) {
            co_await caller_.sleep(kBurstInterval -
                                   (caller_.stamp().time_since_epoch() % kBurstInterval));
            for (int i = 0; i < steps_per_burst && !caller_.is_stopping(); ++i) {
                co_await (this->*step)(&client);
            }
        }
    }

    async::Task<void> use_keys(Client* client) {
        using enum OperationKind;
        constexpr std::array kKinds{
            kRead, kRead, kRead, kWrite, kCompareAndSet, kCompareAndSet, kDelete};
        Random& random = caller_.random();
        if (random.chance(1, 200)) {
            return compact(client);
        }
        if (random.chance(1, 5)) {
            return change_range(client);
        }
        history::Operation operation;
        operation.kind = kKinds.at(random.below(kKinds.size()));
        operation.key =
            key_name(kRegister, registers_.size() / kOperationsPerRegisterSet, random.below(2));
        return use_register(client, std::move(operation));
    }

    // ---- registers ----

    async::Task<void> use_register(Client* client, history::Operation operation) {
        history::Call call;
        if (operation.kind == OperationKind::kRead) {
            call = co_await read(client, &operation);
        } else if (operation.kind == OperationKind::kDelete) {
            call = co_await erase(client, &operation);
        } else if (operation.kind == OperationKind::kWrite) {
            call = co_await put(client, &operation);
        } else {
            call = co_await compare_and_set(client, &operation);
        }
        operation.client = history::ClientId(registers_.size());
        operation.outcome = call.outcome;
        operation.called = call.called;
        operation.returned = call.returned;
        operation.node = call.node;
        if (call.is_ok() && operation.is_matched) {
            last_seen_[operation.key] = operation.observed.value_or(operation.argument);
        }
        registers_.push_back(std::move(operation));
    }

    static async::Task<history::Call> read(Client* client, history::Operation* operation) {
        pb::RangeRequest request;
        request.set_key(operation->key);
        pb::RangeResponse response;
        const history::Call call = co_await client->call(kRangePath, &request, &response);
        if (call.is_ok()) {
            operation->observed.emplace(response.kvs().empty() ? MaybeValue()
                                                               : response.kvs(0).value());
        }
        co_return call;
    }

    static async::Task<history::Call> erase(Client* client, history::Operation* operation) {
        pb::DeleteRangeRequest request;
        request.set_key(operation->key);
        pb::DeleteRangeResponse response;
        const history::Call call =
            co_await client->call("/etcdserverpb.KV/DeleteRange", &request, &response);
        operation->number = call.is_ok() ? std::optional(response.deleted()) : std::nullopt;
        co_return call;
    }

    async::Task<history::Call> put(Client* client, history::Operation* operation) {
        const pb::RequestOp request =
            put_of(operation->key, operation->argument.emplace(fresh_value()));
        pb::PutResponse response;
        co_return co_await client->call("/etcdserverpb.KV/Put", &request.request_put(), &response);
    }

    // The shard decides a plain transaction, and the front end a nested one.
    async::Task<history::Call> compare_and_set(Client* client, history::Operation* operation) {
        operation->expected = last_seen_[operation->key];
        pb::TxnRequest request;
        pb::Compare& compare = *request.add_compare();
        compare.set_key(operation->key);
        compare.set_target(operation->expected ? pb::Compare::VALUE : pb::Compare::CREATE);
        if (operation->expected) {
            compare.set_value(*operation->expected);
        }
        pb::TxnRequest& writing =
            caller_.random().chance(1, 2) ? request : *request.add_success()->mutable_request_txn();
        *writing.add_success() = put_of(operation->key, operation->argument.emplace(fresh_value()));
        pb::TxnResponse response;
        const history::Call call = co_await client->call(kTxnPath, &request, &response);
        operation->is_matched = !call.is_ok() || response.succeeded();
        co_return call;
    }

    // ---- ranges ----

    // Writes two keys or deletes all of a prefix, and reads the prefix in the same transaction.
    async::Task<void> change_range(Client* client) {
        pb::TxnRequest request;
        if (caller_.random().chance(1, 4)) {
            set_prefix(*request.add_success()->mutable_request_delete_range(), "range");
        } else {
            for (const Bytes start : {"range/a", "range/b"}) {
                const Bytes key = start + std::to_string(caller_.random().below(4));
                *request.add_success() = put_of(key, fresh_value());
            }
        }
        pb::RangeRequest& range = *request.add_success()->mutable_request_range();
        set_prefix(range, "range");
        pb::TxnResponse response;
        const history::Call changed = co_await client->call(kTxnPath, &request, &response);
        if (!changed.is_ok()) {
            co_return;
        }
        shared_.has_write = shared_.has_write || request.success(0).has_request_put();
        range.set_revision(response.header().revision());
        pb::RangeResponse later;
        const history::Call reread = co_await client->call(kRangePath, &range, &later);
        pb::RangeResponse within = response.responses().rbegin()->response_range();
        within.clear_header();
        later.clear_header();
        if (reread.is_ok() && within.SerializeAsString() != later.SerializeAsString()) {
            caller_.fail("the etcd transaction of revision " + std::to_string(range.revision()) +
                         " read other records than a later read at that revision");
        }
    }

    async::Task<void> compact(Client* client) {
        const auto kept = static_cast<std::int64_t>(caller_.random().below(30));
        pb::CompactionRequest request;
        request.set_revision(std::max<std::int64_t>(1, shared_.newest - kept));
        shared_.compactions.insert(request.revision());
        pb::CompactionResponse response;
        static_cast<void>(co_await client->call("/etcdserverpb.KV/Compact", &request, &response));
    }

    // ---- locks ----

    // Afterwards it revokes its lease, or lets it expire.
    async::Task<void> use_lock(Client* client) {
        pb::LeaseGrantRequest grant;
        grant.set_ttl(2);
        pb::LeaseGrantResponse lease;
        const history::Call granted =
            co_await client->call("/etcdserverpb.Lease/LeaseGrant", &grant, &lease);
        if (!granted.is_ok() || caller_.is_stopping()) {
            co_return;
        }
        v3lockpb::LockRequest request;
        request.set_name("lock");
        request.set_lease(lease.id());
        v3lockpb::LockResponse held;
        const history::Call locked = co_await client->call("/v3lockpb.Lock/Lock", &request, &held);
        if (locked.is_ok()) {
            co_await check_owner(client, held.key());
        }
        if (caller_.random().chance(7, 8) && !caller_.is_stopping()) {
            pb::LeaseRevokeRequest revoke;
            revoke.set_id(lease.id());
            pb::LeaseRevokeResponse revoked;
            static_cast<void>(
                co_await client->call("/etcdserverpb.Lease/LeaseRevoke", &revoke, &revoked));
        }
    }

    async::Task<void> check_owner(Client* client, Bytes key) {
        pb::RangeRequest request;
        set_prefix(request, "lock");
        request.set_sort_target(pb::RangeRequest::CREATE);
        pb::RangeResponse waiters;
        static_cast<void>(co_await client->call(kRangePath, &request, &waiters));
        const auto own = std::ranges::find(waiters.kvs(), key, &mvccpb::KeyValue::key);
        if (own != waiters.kvs().end() && own != waiters.kvs().begin()) {
            caller_.fail("'" + key + "' got an etcd lock that '" + waiters.kvs(0).key() + "' has");
        }
    }

    // ---- the final state ----

    async::Task<void> read_final_state() {
        Client client(shared_);
        for (const auto& [key, value] : std::map(last_seen_)) {
            history::Operation operation;
            operation.key = key;
            co_await use_register(&client, std::move(operation));
        }
        for (Watcher& watcher : watchers_) {
            caller_.spawn(watcher.catch_up(shared_.newest));
        }
    }

    Bytes fresh_value() { return std::to_string(++write_count_); }

    Shared shared_{.caller = caller_};
    std::deque<Watcher> watchers_;
    history::History registers_;
    std::map<Bytes, MaybeValue> last_seen_;
    std::uint64_t write_count_ = 0;
};

}  // namespace

std::unique_ptr<OwnClients> make_clients(sim::World& world, Fleet& fleet, std::uint64_t seed) {
    return std::make_unique<EtcdClients>(world, fleet, seed);
}

}  // namespace kvstore::simulation::internal::etcd
