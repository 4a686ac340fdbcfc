#include "sim/sites/site_world.h"

#include <utility>

#include <boost/json/serialize.hpp>

#include "admin/operation.h"
#include "base/log.h"
#include "http/client.h"
#include "http/json.h"
#include "mvcc/shard/shard.h"
#include "replication/local_group.h"

namespace kvstore::storm {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

server::NodeOptions site_config(Random& random, bool has_splits) {
    server::NodeOptions config;
    config.insecure = true;
    config.http_allowed_hosts = "*";
    config.performance_log_interval = Duration(0);
    config.kv.defaults.engine =
        has_splits ? replication::EngineKind::kLsm : replication::EngineKind::kMemory;
    config.kv.defaults.splits = has_splits;
    config.kv.defaults.history = seconds(2);  // so feeds depend on their pins
    config.kv.sizing.parent_lifetime = seconds(3);
    config.host.wal.segment_bytes = 64U << 10U;
    config.host.history = storage::HistoryOptions::with_files_of(random.between(1, 16) << 10U);
    config.host.cuts = storage::CutOptions::with_cuts_of(random.between(8, 512) << 10U);
    return config;
}

async::Task<void> split_or_merge(kv::Kv* kv, Bytes key, bool merges) {
    const kv::Inside inside = kv->enter();
    const kv::KeyspaceHandle keyspace = kv->keyspaces().default_keyspace();
    if (!inside.status().ok() || keyspace == nullptr) {
        co_return;
    }
    kv::Resharder& resharder = kv->catalog().resharder();
    const async::Deadline deadline = kv->deadline_after(seconds(5));
    auto change =
        merges && keyspace->shards().size() > 1
            ? resharder.merge_at(keyspace, keyspace->shards().back()->range_start(), deadline)
            : resharder.split_at(keyspace, key, deadline);
    const Status done = co_await std::move(change);
    log_info("sites: a split or merge has ended", {{"outcome", done.to_string()}});
}

Status verify_replicas(replication::Host& host) {
    for (const replication::ShardDescription& shard : host.shards()) {
        auto* const group = dynamic_cast<replication::LocalGroup*>(host.find_group(shard.id));
        if (group == nullptr || group->gate().is_closing() || group->shard().is_in_command()) {
            continue;
        }
        const Status checked = group->health().ok()
                                   ? mvcc::Shard::verify(group->shard().view().get())
                                   : group->health();
        if (!checked.ok()) {
            return checked.with_context("shard " + std::to_string(shard.id.value()));
        }
    }
    return {};
}

}  // namespace

std::string Answer::text(std::string_view name) const {
    const boost::json::value* const member = body.if_contains(name);
    return member != nullptr && member->is_string() ? std::string(member->get_string()) : "";
}

SiteWorld::SiteWorld(std::uint64_t seed, const SiteWorldOptions& options)
    : world(seed),
      random(seed ^ 0x5174e5U),
      options_(options),
      client_(world.add_host("client")),
      has_splits_(random.chance(options.splitting_runs_in_four, 4)) {
    // Replicated sites cost most of the time, so a run has at most one.
    const std::size_t replicated = random.below(3 * options.site_count);
    for (std::size_t i = 0; i < options.site_count; ++i) {
        Site& site = sites.emplace_back(
            Site{.name = std::string(1, static_cast<char>('a' + i)), .machines = {}});
        const server::NodeOptions common = site_config(random, has_splits_);
        const std::size_t count = i == replicated ? 3 : 1;
        std::string members;
        for (std::size_t n = 1; n <= count; ++n) {
            const std::string name = site.name + std::to_string(n);
            members.append(n > 1 ? "," : "").append(name).append("=").append(name).append(":7070");
            auto machine =
                std::make_unique<Machine>(Machine{.host = &world.add_host(name), .config = common});
            server::NodeOptions& config = machine->config;
            config.id = config.http_addr.host = config.grpc_addr.host = config.resp_addr.host =
                name;
            config.peer_addr = {.host = name, .port = 7070};
            site.machines.push_back(std::move(machine));
        }
        for (const auto& machine : site.machines) {
            machine->config.initial_cluster = count > 1 ? members : "";
            start(*machine);
        }
    }
    const milliseconds delay(random.between(1, 60));
    for (const Site& from : sites) {
        for (const Site& to : sites) {
            for (std::size_t i = 0; &from != &to && i < from.machines.size() * to.machines.size();
                 ++i) {
                world
                    .link(*from.machines[i % from.machines.size()]->host,
                          *to.machines[i / from.machines.size()]->host)
                    .latency = {.min = delay, .max = 2 * delay};
            }
        }
    }
}

void SiteWorld::skew_clocks(Duration span) {
    for (const Site& site : sites) {
        const Duration skew = span * static_cast<std::int64_t>(random.below(1001)) / 1000;
        for (const auto& machine : site.machines) {
            machine->host->set_wall_clock_skew(skew);
        }
    }
}

// ---- the lives of nodes ----

void SiteWorld::start(Machine& machine) {
    if (machine.is_lost) {
        return;
    }
    if (!machine.host->is_up()) {
        world.restart(*machine.host);
    }
    machine.is_busy = true;
    machine.host->spawn(open(&machine));
}

async::Task<void> SiteWorld::open(Machine* machine) {
    auto started =
        co_await server::Node::start(&machine->host->env(), machine->config, Callback<void()>());
    if (!started.ok()) {
        fail(machine->host->name() + " did not start: " + started.status().to_string());
        co_return;
    }
    machine->node = &machine->host->own(*std::move(started));
    machine->is_busy = false;
}

async::Task<void> SiteWorld::close(Machine* machine) {
    server::Node* const node = std::exchange(machine->node, nullptr);
    static_cast<void>(co_await node->stop());
    world.after(Duration(), [this, machine] { crash(*machine, sim::CrashKind::kKill); });
}

void SiteWorld::crash(Machine& machine, sim::CrashKind kind) {
    if (machine.is_lost) {
        return;
    }
    log_info("sites: down", {{"node", machine.host->name()}});
    world.crash(*machine.host, kind);
    machine.node = nullptr;
    machine.is_busy = true;
    world.after(milliseconds(random.between(20, 3000)), [this, &machine] { start(machine); });
}

void SiteWorld::destroy(std::size_t site) {
    for (const auto& machine : sites[site].machines) {
        if (machine->host->is_up()) {
            crash(*machine, sim::CrashKind::kPowerLoss);
        }
        machine->is_lost = true;
    }
}

void SiteWorld::verify_shards() {
    for (const Site& site : sites) {
        for (const auto& machine : site.machines) {
            const Status checked =
                machine->is_busy ? Status() : verify_replicas(machine->node->kv().own_host());
            if (!checked.ok()) {
                fail("on " + machine->host->name() + ", " + checked.to_string());
            }
        }
    }
}

// ---- faults ----

void SiteWorld::schedule_crash(std::size_t site, Duration span) {
    world.after(span, [this, site] {
        Machine& machine = *sites[site].machines[random.below(sites[site].machines.size())];
        if (!machine.is_busy) {
            ++fault_count;
            crash(machine,
                  random.chance(1, 2) ? sim::CrashKind::kKill : sim::CrashKind::kPowerLoss);
        }
    });
}

void SiteWorld::split(std::size_t site) {
    if (has_splits_) {
        const Machine& machine = *sites[site].machines.front();
        world.block_on(
            *machine.host,
            split_or_merge(&machine.node->kv(), options_.draw_split_key(random), /*merges=*/false));
    }
}

void SiteWorld::cut(std::size_t from, std::size_t to, Duration span) {
    log_info("sites: cut",
             {{"from", sites[from].name}, {"to", sites[to].name}, {"ms", span / milliseconds(1)}});
    for (const auto& one : sites[from].machines) {
        for (const auto& other : sites[to].machines) {
            world.block(*one->host, *other->host);
            world.after(span, [this, a = one->host, b = other->host] { world.unblock(*a, *b); });
        }
    }
}

void SiteWorld::strike(Duration outage_max) {
    ++fault_count;
    const std::size_t one = random.below(sites.size());
    const std::size_t other = (one + random.between(1, sites.size() - 1)) % sites.size();
    Machine& machine = *sites[one].machines[random.below(sites[one].machines.size())];
    const milliseconds span(
        random.between(200, static_cast<std::uint64_t>(outage_max / milliseconds(1))));
    const std::uint64_t kind = random.below(has_splits_ ? 12 : 8);
    if (kind <= 2) {
        cut(one, other, span);
        cut(other, one, span);
    } else if (kind == 3) {
        cut(one, other, span);  // requests arrive, and their responses do not
    } else if (kind == 4) {
        world.reset_connections(*machine.host, *sites[other].machines.front()->host);
    } else if (machine.is_busy) {
        --fault_count;
    } else if (kind <= 6) {
        crash(machine, kind == 5 ? sim::CrashKind::kKill : sim::CrashKind::kPowerLoss);
    } else if (kind == 7) {
        machine.is_busy = true;
        machine.host->spawn(close(&machine));
    } else {
        const Bytes key = options_.draw_split_key(random);
        machine.host->spawn(split_or_merge(&machine.node->kv(), key, random.chance(1, 3)));
    }
}

void SiteWorld::schedule_faults(MonotonicTime until, Duration outage_max) {
    for (Duration at{}; world.now() + at < until;
         at += milliseconds(random.between(100, options_.fault_pause_ms_max))) {
        world.after(at, [this, outage_max] { strike(outage_max); });
    }
}

void SiteWorld::heal() {
    world.heal_all();
    const auto are_all_up = [this] {
        return std::ranges::all_of(sites, [](const Site& site) {
            return std::ranges::none_of(site.machines, [](const auto& machine) {
                return machine->is_busy && !machine->is_lost;
            });
        });
    };
    if (!world.run_until(are_all_up, seconds(60))) {
        fail("a node neither stopped nor started in 60 s");
    }
}

// ---- requests ----

env::Address SiteWorld::address_in(std::size_t site) {
    return sites[site].machines[random.below(sites[site].machines.size())]->config.http_addr;
}

async::Task<Answer> SiteWorld::call(std::size_t site,
                                    std::string method,
                                    std::string target,
                                    boost::json::object body) {
    env::Env& env = client_env();
    http::Client client(env, address_in(site));
    http::ClientRequest request{.method = admin::method_of(method),
                                .target = std::move(target),
                                .headers = {{"Content-Type", "application/json"}},
                                .body = body.empty() ? "" : boost::json::serialize(body)};
    const auto deadline = async::Deadline::after(env.clock.now(), seconds(40));
    const Result<http::Response> response = co_await client.request(std::move(request), deadline);
    Answer answer;
    if (!response.ok()) {
        answer.body["detail"] = response.status().to_string();
        answer.body["effect"] = response.status().effect() == Effect::kNone ? "none" : "unknown";
        co_return answer;
    }
    answer.status = response->status;
    if (Result<boost::json::object> parsed = http::parse_json_object(response->body); parsed.ok()) {
        answer.body = *std::move(parsed);
    }
    co_return answer;
}

Answer SiteWorld::insist(std::size_t site,
                         const std::string& method,
                         const std::string& target,
                         const boost::json::object& body) {
    Answer answer;
    for (const MonotonicTime end = world.now() + seconds(60);
         failure.empty() && world.now() < end;) {
        answer = world.block_on(client_, call(site, method, target, body));
        if (answer.ok()) {
            return answer;
        }
        world.run_for(milliseconds(200));
    }
    fail("site " + sites[site].name + ": " + method + " " + target + ": " + answer.text("detail"));
    return answer;
}

}  // namespace kvstore::storm
