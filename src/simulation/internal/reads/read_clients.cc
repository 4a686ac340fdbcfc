#include "simulation/internal/reads/read_clients.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "simulation/internal/keyspaces.h"
#include "simulation/internal/programs/redis_client.h"
#include "simulation/internal/reads/key_group.h"
#include "simulation/internal/transactions/caller.h"
#include "simulation/internal/transactions/calls.h"
#include "simulation/internal/transactions/layout.h"

namespace kvstore::simulation::internal::reads {
namespace {

using programs::Exchange;
using programs::RedisClient;
using std::chrono::milliseconds;

constexpr std::uint32_t kShards = 4;
constexpr std::size_t kWriters = 2;
constexpr std::size_t kReaders = 4;
// The keys of a group are some strings, followed by the fields of one hash.
constexpr std::size_t kStrings = 4;
constexpr std::size_t kFields = 2;
constexpr std::size_t kPagedValueBytes = 3'000;
// All clients begin their bursts at the same times, so that their calls overlap.
constexpr Duration kBurstInterval = milliseconds(400);
constexpr int kPipelinesInBurst = 6;
constexpr int kProbesOfWrite = 3;
// This long after the last fault, every read must succeed.
constexpr Duration kRecoveryTime = std::chrono::seconds(5);

struct Group {
    std::array<Bytes, kStrings> strings;
    Bytes hash;
    KeyGroup model{kStrings + kFields};
};

struct Request {
    std::size_t group = 0;
    RespCommand command{};
    std::vector<KeyState> keys{};
    bool is_write = false;
    milliseconds ttl{};
    std::size_t oldest_allowed = 0;  // when a read was sent
};

// The state that a pipeline has seen of each group's key. Later commands must not see an older one.
using SeenStates = std::map<std::pair<std::size_t, std::size_t>, std::size_t>;

std::string request_text(const Request& request, const history::Call& call) {
    constexpr std::size_t kWordBytesMax = 20;
    std::string text = "reads:";
    for (const Bytes& word : request.command) {
        text += " " + word.substr(0, kWordBytesMax);
    }
    return text + ", " + history::call_text(call);
}

class ReadClients final : public OwnClients {
public:
    ReadClients(sim::World& world,
                Fleet& fleet,
                const Disturbances& disturbances,
                const Plan& plan,
                std::uint64_t seed)
        : OwnClients(world, fleet, seed, kShards, programs::kDatabaseKeyspace),
          disturbances_(disturbances),
          plan_(plan),
          keyspace_(
              world, fleet, {transactions::plan_keyspace(programs::kDatabaseKeyspace, kShards)}) {}

    void start() override {
        keyspace_.start();
        caller_.spawn(wait_for_shards());
        for (std::size_t writer = 0; writer < kWriters; ++writer) {
            begin_group(writer);
            caller_.spawn(run_client(writer));
        }
        for (std::size_t i = 0; i < kReaders; ++i) {
            caller_.spawn(run_client(std::nullopt));
        }
    }
    [[nodiscard]] bool has_begun() const override { return has_begun_; }
    void finish() override { caller_.spawn(read_all_groups()); }
    [[nodiscard]] const history::History& calls() const override { return calls_; }
    [[nodiscard]] std::string judge() const override {
        return is_idle() ? "" : "reads: not every key could be read after everything was healed";
    }

private:
    // A short run must not spend its faults on the first elections.
    async::Task<void> wait_for_shards() {
        RedisClient client(caller_, calls_);
        const std::vector<RespCommand> commands{{"DBSIZE"}};
        while (!has_begun_) {
            co_await caller_.sleep(Fleet::kLookInterval);
            if (keyspace_.are_made()) {
                const Exchange exchange = co_await client.send(commands);
                has_begun_ = exchange.has_no_error();
            }
        }
    }

    async::Task<void> run_client(std::optional<std::size_t> writer) {
        RedisClient client(caller_, calls_);
        while (!has_begun()) {
            co_await caller_.sleep(Fleet::kLookInterval);
        }
        const MonotonicTime faults_end = caller_.stamp() + plan_.length;
        while (!caller_.is_stopping()) {
            const MonotonicTime now = caller_.stamp();
            const Duration interval = now < faults_end ? kBurstInterval : 3 * kBurstInterval;
            const int pipelines = now < faults_end ? kPipelinesInBurst : 1;
            co_await caller_.sleep(interval - (now.time_since_epoch() % interval));
            for (int i = 0; i < pipelines && !caller_.is_stopping(); ++i) {
                auto step = writer ? write(&client, *writer) : read(&client);
                co_await std::move(step);
            }
        }
    }

    async::Task<void> read(RedisClient* client) {
        co_await caller_.sleep(caller_.some(Duration(), milliseconds(4)));
        Random& random = caller_.random();
        std::vector<Request> requests(random.between(1, random.chance(1, 16) ? 100 : 6));
        for (Request& request : requests) {
            request = choose_read(random.chance(1, 16) ? random.below(groups_.size())
                                                       : written_.at(random.below(kWriters)));
        }
        static_cast<void>(co_await send(client, std::move(requests)));
    }

    // Sends one write, sometimes between reads of the same group.
    async::Task<void> write(RedisClient* client, std::size_t writer) {
        Random& random = caller_.random();
        const std::size_t group = written_.at(writer);
        std::vector<Request> requests(random.chance(1, 4) ? random.between(2, 8) : 1);
        const std::size_t position = random.below(requests.size());
        for (std::size_t i = 0; i < requests.size(); ++i) {
            requests[i] = i == position ? choose_write(group) : choose_read(group);
        }
        groups_[group].model.begin_write(requests[position].keys);
        const Exchange exchange = co_await send(client, std::move(requests));
        // Such a write may take effect at any later time, so it must be the last of its group.
        if (exchange.call_of(position).outcome == history::Outcome::kUnknown) {
            begin_group(writer);
        }
    }

    // Reads a string on any node and core, right after its write. Probes do not wait for each
    // other, so they also reach a node whose earlier reads are still unconfirmed.
    async::Task<void> probe(std::size_t group, std::size_t key) {
        Request request = read_of("GET", group, key, 1);
        const std::vector<Bytes> keys{request.command.back()};
        const transactions::Terms terms{.name = "probe"};
        const auto found = co_await caller_.call(terms, transactions::get_keys, keys);
        if (!found.result.ok()) {
            co_return;
        }
        redis_protocol::Reply reply;
        if (!found.result->empty()) {
            reply.kind = redis_protocol::Reply::Kind::kText;
            reply.text = found.result->begin()->second;
        }
        SeenStates seen;
        check_read(request, reply, found.call, groups_[group].model.newest(), seen);
    }

    async::Task<void> read_all_groups() {
        RedisClient client(caller_, calls_);
        for (std::size_t group = 0; group < groups_.size();) {
            std::vector<Request> requests{read_of("MGET", group, 0, kStrings),
                                          read_of("HMGET", group, kStrings, kFields)};
            const Exchange exchange = co_await send(&client, std::move(requests));
            group += exchange.has_no_error() ? 1U : 0U;
            co_await caller_.sleep(milliseconds(10));
        }
    }

    // ---- choosing requests ----

    void begin_group(std::size_t writer) {
        written_.at(writer) = groups_.size();
        const auto choose_key = [this, writer](std::size_t key) {
            return transactions::border_of(caller_.any_shard()) + "/" +
                   key_name('g', written_.at(writer), key);
        };
        Group& group = groups_.emplace_back();
        for (std::size_t key = 0; key < kStrings; ++key) {
            group.strings.at(key) = choose_key(key);
        }
        group.hash = choose_key(kStrings);
    }

    // Appends a string's name, or a field's name after that of its hash.
    void add_key(Request& request, std::size_t key) const {
        const Group& group = groups_[request.group];
        if (key >= kStrings && request.keys.empty()) {
            request.command.push_back(group.hash);
        }
        request.command.push_back(key < kStrings ? group.strings.at(key) : std::to_string(key));
        request.keys.push_back({.key = key});
    }

    Request read_of(Bytes name, std::size_t group, std::size_t first, std::size_t count) {
        Request request{.group = group,
                        .command = {std::move(name)},
                        .oldest_allowed = groups_[group].model.oldest_allowed()};
        const std::size_t rotation = caller_.random().below(count);
        for (std::size_t i = 0; i < count; ++i) {
            add_key(request, first + ((rotation + i) % count));
        }
        return request;
    }

    Request choose_read(std::size_t group) {
        Random& random = caller_.random();
        switch (random.below(8)) {
            case 0: return read_of("HMGET", group, kStrings, kFields);
            case 1: return read_of("MGET", group, random.below(kStrings - 1), 2);
            case 2:
            case 3: return read_of("MGET", group, 0, kStrings);
            default: return read_of("GET", group, random.below(kStrings), 1);
        }
    }

    Request choose_write(std::size_t group) {
        Random& random = caller_.random();
        const bool is_hash = random.chance(1, 5);
        const bool is_delete = random.chance(1, 4);
        const std::size_t choices = is_hash ? kFields : kStrings;
        const std::size_t count = random.chance(1, 3) ? random.between(2, choices) : 1;
        const char* const family = is_hash ? "H" : count > 1 && !is_delete ? "M" : "";
        Request request{.group = group,
                        .command = {Bytes(family) + (is_delete ? "DEL" : "SET")},
                        .is_write = true};
        const std::size_t first = random.below(choices);
        for (std::size_t i = 0; i < count; ++i) {
            add_key(request, (is_hash ? kStrings : 0) + ((first + i) % choices));
            if (!is_delete) {
                Bytes value = std::to_string(++value_count_);
                value.append(random.chance(1, is_hash ? 3 : 10) ? kPagedValueBytes : 0, '.');
                request.command.push_back(value);
                request.keys.back().value = std::move(value);
            }
        }
        if (request.command.front() == "SET" && plan_.has_expiry && random.chance(1, 4)) {
            request.ttl = milliseconds(random.between(1, random.chance(1, 2) ? 20 : 500));
            request.command.emplace_back("PX");
            request.command.push_back(std::to_string(request.ttl.count()));
            request.keys.back().expiry_min = caller_.stamp() + request.ttl - plan_.clock_error();
        }
        return request;
    }

    // ---- checking replies ----

    async::Task<Exchange> send(RedisClient* client, std::vector<Request> requests) {
        std::vector<RespCommand> commands(requests.size());
        std::ranges::transform(requests, commands.begin(), &Request::command);
        const MonotonicTime began = caller_.stamp();
        // With long timeouts only, one shard without a leader would soon stop all clients.
        const bool is_patient = is_recovered(began) || caller_.random().chance(1, 4);
        client->set_timeout_max(milliseconds(is_patient ? 8'000 : 400));
        Exchange exchange = co_await client->send(std::move(commands));
        check_replies(requests, exchange, began);
        co_return exchange;
    }

    void check_replies(std::vector<Request>& requests,
                       const Exchange& exchange,
                       MonotonicTime began) {
        const bool has_write = std::ranges::any_of(requests, &Request::is_write);
        bool is_before_write = has_write;
        SeenStates seen;
        for (std::size_t i = 0; i < requests.size(); ++i) {
            Request& request = requests[i];
            const KeyGroup& model = groups_[request.group].model;
            const history::Call call = exchange.call_of(i);
            if (request.is_write) {
                end_write(request, call, seen);
                is_before_write = false;
            } else if (call.is_ok()) {
                const std::size_t newest = model.newest() - (is_before_write ? 1U : 0U);
                check_read(request, exchange.replies[i], call, newest, seen);
            } else if (!has_write && is_recovered(began)) {
                caller_.fail(request_text(request, call) + " failed, and no fault explains it: " +
                             (exchange.call.is_ok() ? exchange.replies[i].text : "no reply"));
            }
        }
    }

    [[nodiscard]] bool is_recovered(MonotonicTime moment) const {
        return caller_.since_begin(disturbances_.calm_since()) < moment - kRecoveryTime;
    }

    void end_write(const Request& request, const history::Call& call, SeenStates& seen) {
        KeyGroup& model = groups_[request.group].model;
        if (call.is_ok()) {
            model.acknowledge_write(call.returned + request.ttl + plan_.clock_error());
            for (const KeyState& written : request.keys) {
                seen[{request.group, written.key}] = model.newest();
            }
            for (int i = 0; i < kProbesOfWrite && request.keys.front().key < kStrings; ++i) {
                caller_.spawn(probe(request.group, request.keys.front().key));
            }
        } else if (call.is_failed() && !model.cancel_write()) {
            caller_.fail(request_text(request, call) + " failed, but a read returned its result");
        }
    }

    void check_read(Request& request,
                    const redis_protocol::Reply& reply,
                    const history::Call& call,
                    std::size_t newest,
                    SeenStates& seen) {
        const bool is_list = reply.kind == redis_protocol::Reply::Kind::kArray;
        if ((is_list ? reply.items.size() : 1) != request.keys.size()) {
            caller_.fail(request_text(request, call) + " returned the wrong number of values");
            return;
        }
        for (std::size_t i = 0; i < request.keys.size(); ++i) {
            request.keys[i].value = programs::value_in(is_list ? reply.items[i] : reply);
        }
        KeyGroup& model = groups_[request.group].model;
        const auto find_state = [&](std::span<const KeyState> keys,
                                    std::size_t oldest,
                                    const char* fault) {
            const KeyGroup::StateRange allowed{.first = oldest, .last = newest};
            const std::optional<std::size_t> state = model.record_read(keys, allowed, call);
            if (!state) {
                caller_.fail(request_text(request, call) + fault + model.describe(keys, allowed));
            }
            return state.value_or(oldest);
        };
        find_state(request.keys, request.oldest_allowed, " is stale or torn");
        for (const KeyState& key : request.keys) {
            std::size_t& state = seen[{request.group, key.key}];
            state = find_state({&key, 1},
                               std::max(state, request.oldest_allowed),
                               " is older than an earlier command of its pipeline");
        }
    }

    const Disturbances& disturbances_;
    const Plan& plan_;
    Keyspaces keyspace_;
    history::History calls_;
    std::deque<Group> groups_;
    std::array<std::size_t, kWriters> written_{};  // the current group of each writer
    std::uint64_t value_count_ = 0;
    bool has_begun_ = false;
};

}  // namespace

std::unique_ptr<OwnClients> make_clients(sim::World& world,
                                         Fleet& fleet,
                                         const Disturbances& disturbances,
                                         const Plan& plan,
                                         std::uint64_t seed) {
    return std::make_unique<ReadClients>(world, fleet, disturbances, plan, seed);
}

}  // namespace kvstore::simulation::internal::reads
