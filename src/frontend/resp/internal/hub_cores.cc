// A hub among those of the other cores: commands for all of them, and sessions that move.
#include <algorithm>
#include <chrono>
#include <utility>

#include "frontend/resp/internal/hub.h"

namespace kvstore::resp {

void Totals::add(const Totals& other) {
    statistics.connections += other.statistics.connections;
    statistics.rejected_connections += other.statistics.rejected_connections;
    statistics.commands += other.statistics.commands;
    statistics.hits += other.statistics.hits;
    statistics.misses += other.statistics.misses;
    statistics.errors += other.statistics.errors;
    statistics.input_bytes += other.statistics.input_bytes;
    statistics.output_bytes += other.statistics.output_bytes;
    commands_per_second += other.commands_per_second;
    for (std::size_t i = 0; i < other.commands.size(); ++i) {
        commands[i].calls += other.commands[i].calls;
        commands[i].rejected_calls += other.commands[i].rejected_calls;
        commands[i].failed_calls += other.commands[i].failed_calls;
        commands[i].nanoseconds += other.commands[i].nanoseconds;
    }
    for (const auto& [code, count] : other.errors) {
        errors[code] += count;
    }
    channels.insert(other.channels.begin(), other.channels.end());
    patterns.insert(other.patterns.begin(), other.patterns.end());
    shard_channels.insert(other.shard_channels.begin(), other.shard_channels.end());
    cached_scripts = std::max(cached_scripts, other.cached_scripts);
    blocked_clients += other.blocked_clients;
    tracking_clients += other.tracking_clients;
    tracked_keys += other.tracked_keys;
    tracked_prefixes += other.tracked_prefixes;
}

// ---- commands for all cores ----

async::Task<void> Hub::call_on_all(Callback<void(Hub& hub)> work) {
    async::Task<bool> task = home().call_on_all_in_turn(std::move(work));
    co_await env::on_core(&env(), env::kHomeCore, std::move(task));
}

async::Task<bool> Hub::call_on_all_in_turn(Callback<void(Hub& hub)> work) {
    const auto call_there = [this, &work](env::CoreId core) {
        work(*assembly_->hubs[core.value()]);
    };
    co_await assembly_->turn.acquire();
    co_await env::call_on_all_cores(&env(), call_there);
    assembly_->turn.release();
    co_return true;
}

// ---- sessions that move ----

async::Task<std::size_t> Hub::move_sessions(env::CoreId from,
                                            env::CoreId to,
                                            env::MoveOrder order) {
    const auto release_there = [hub = assembly_->hubs[from.value()], to, order] {
        return hub->release_sessions(to, order);
    };
    co_await assembly_->turn.acquire();
    std::vector<MovingSession> moving = co_await env::call_on_core(&env(), from, release_there);
    const std::size_t count = moving.size();
    // The next command for all cores is posted from here too, and so arrives behind them.
    if (count > 0) {
        env().cores.post(to,
                         [hub = assembly_->hubs[to.value()], all = std::move(moving)]() mutable {
                             for (MovingSession& one : all) {
                                 hub->adopt(std::move(one));
                             }
                         });
    }
    assembly_->turn.release();
    co_return count;
}

std::vector<MovingSession> Hub::release_sessions(env::CoreId to, env::MoveOrder order) {
    const auto since = std::chrono::floor<std::chrono::milliseconds>(order.used_since);
    const auto since_ms = static_cast<std::uint64_t>(since.time_since_epoch().count());
    std::vector<Session*> used;
    for_each_session([&](Session& session) {
        if (session.client().last_used_ms >= since_ms) {
            used.push_back(&session);
        }
    });
    // Requests cost least on the core of their shard: sessions that gain by the move go first.
    const auto loss = [this, to](const Session* session) {
        const kv::Keyspace& keyspace = *session->keyspace();
        if (keyspace.shards().size() != 1) {
            return 0;
        }
        const env::CoreId core = keyspace.group().far_core().value_or(env().cores.self());
        return (core == env().cores.self() ? 1 : 0) - (core == to ? 1 : 0);
    };
    std::ranges::sort(used, {}, [&loss](const Session* session) {
        return std::pair(loss(session), session->id());
    });
    std::vector<MovingSession> moving;
    for (Session* const session : used) {
        if (moving.size() == order.count_of(used.size())) {
            break;
        }
        if (std::optional<MovingSession> released = session->try_release()) {
            moving.push_back(*std::move(released));
        }
    }
    return moving;
}

void Hub::adopt(MovingSession moving) {
    const auto accept = [this, &moving](env::Connection& connection) {
        std::unique_ptr<Session> session = add_session(connection, moving.id);
        session->take_over(moving);
        close_if_renumbered(*session);
        return session;
    };
    if (!env().network.attach(std::move(moving.stream), accept).ok()) {
        assembly_->connections.remove();
    }
}

}  // namespace kvstore::resp
