#include "server/node/front_cores.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "env/on_core.h"

namespace kvstore::server {

FrontCores::FrontCores(env::Env& env,
                       const NodeTls& tls,
                       HomeFrontEnds home,
                       config::Placement placement)
    : env_(env),
      tls_(tls),
      home_(std::move(home)),
      cores_(env.cores.count()),
      balance_(env.cores.count(), placement),
      sharing_(placement),
      waited_before_(env.cores.count()),
      timer_(env.clock),
      moves_(env.scheduler),
      moved_total_(home_.registry.add_counter("kvstore_core_connections_moved_total",
                                              "Connections that moved to another core.")) {}

async::Task<void> FrontCores::start(const access::AccessByCore* accesses,
                                    env::SharedBudget* budget,
                                    Callback<resp::Options(env::Env& env)> resp_options) {
    const auto start_there = [&](env::CoreId core) {
        if (core != env::kHomeCore) {
            access::Access& access = *accesses->at(core.value());
            cores_[core.value()] = std::make_unique<NodeCore>(
                access, budget->of(core), home_, resp_options(access.env()));
        }
    };
    co_await env::call_on_all_cores(&env_, start_there);
    looked_at_ = env_.clock.now();
    for (std::uint32_t core = 0; core < cores_.size(); ++core) {
        busy_before_.push_back(env_.cores.busy_time(env::CoreId(core)));
    }
    timer_.start(looked_at_ + kPollInterval, [this] { look(); });
}

http::Server& FrontCores::http_of(env::CoreId core) const {
    return core == env::kHomeCore ? home_.http : cores_[core.value()]->http();
}

resp::RespServer& FrontCores::resp_of(env::CoreId core) const {
    return core == env::kHomeCore ? home_.resp : cores_[core.value()]->resp();
}

// ---- new connections ----

std::unique_ptr<env::ConnectionHandler> FrontCores::accept(Protocol protocol,
                                                           env::Connection& connection) {
    const env::CoreId core = balance_.place();
    std::unique_ptr<env::DetachedConnection> stream =
        core != env::kHomeCore ? connection.detach() : nullptr;
    if (stream == nullptr) {
        return accept_on(env::kHomeCore, protocol, connection);
    }
    env::Network& network = env_.cores.env_of(core).network;
    env_.cores.post(core, [this, core, protocol, &network, moved = std::move(stream)]() mutable {
        // A stream that cannot be attached is closed, which is all that its client can be told.
        static_cast<void>(network.attach(std::move(moved), [&](env::Connection& attached) {
            return accept_on(core, protocol, attached);
        }));
    });
    return nullptr;
}

std::unique_ptr<env::ConnectionHandler> FrontCores::accept_on(env::CoreId core,
                                                              Protocol protocol,
                                                              env::Connection& connection) const {
    const auto accept_ready = [this, core, protocol](env::Connection& ready) {
        return protocol == Protocol::kHttp ? http_of(core).accept(ready)
                                           : resp_of(core).accept(ready);
    };
    return tls_.accept(core, connection, alpn_of(protocol), accept_ready);
}

// ---- connections that move ----

// Asking costs system calls, which a node is spared while it serves on the main core alone.
Duration FrontCores::look_at_waiting(const std::vector<double>& loads) {
    constexpr double kWorkingLoad = 0.05;
    const auto is_working = [](double load) {
        return load > kWorkingLoad;
    };
    const bool has_guests = std::any_of(loads.begin() + 1, loads.end(), is_working);
    Duration waited{};
    for (std::uint32_t core = 0; core < cores_.size(); ++core) {
        std::optional<Duration> now;
        if (has_guests && is_working(loads[core])) {
            now = env_.cores.find_waiting_time(env::CoreId(core));
        }
        const std::optional<Duration> before = std::exchange(waited_before_[core], now);
        waited += now && before ? *now - *before : Duration();
    }
    return waited;
}

// Idle time from before the load came says nothing, so the count is 0 until it is measured under
// load. The kernel counts in steps of 10 ms, which takes several looks.
void FrontCores::look_at_idle_cpus(MonotonicTime now) {
    constexpr Duration kSpanMin = 5 * kPollInterval;
    if (!balance_.is_busy()) {
        idle_before_.reset();
        balance_.note_idle_cpus(0);
        return;
    }
    if (idle_before_ && now - idle_before_->at < kSpanMin) {
        return;
    }
    const std::optional<Duration> idle = env_.cores.find_idle_time();
    if (!idle) {
        balance_.note_idle_cpus(static_cast<double>(cores_.size()));
        return;
    }
    if (const auto before = std::exchange(idle_before_, IdleReading{.at = now, .idle = *idle})) {
        const std::chrono::duration<double> span = now - before->at;
        balance_.note_idle_cpus((*idle - before->idle) / span);
    }
}

void FrontCores::share_threads(const std::vector<double>& loads, double waited, Duration span) {
    const double busy = std::accumulate(loads.begin(), loads.end(), 0.0);
    ThreadSharing::Usage usage{.busy = busy, .waited = waited};
    const bool needs_idle = cores_.size() > 1 && busy >= Balance::kBusyLoad;
    const std::optional<Duration> idle = needs_idle ? env_.cores.find_idle_time() : std::nullopt;
    if (const auto before = std::exchange(idle_at_last_look_, idle); before && idle) {
        usage.idle = std::chrono::duration<double>(*idle - *before) / span;
    }
    sharing_.update(usage);
    balance_.note_one_thread(sharing_.is_shared());
    for (std::uint32_t core = 1; core < cores_.size(); ++core) {
        // The main core checks each guest in every turn, so a core without work does not become one.
        if (!sharing_.is_shared() || loads[core] > Balance::kIdleLoad) {
            env_.cores.share_thread(env::CoreId(core), sharing_.is_shared());
        }
    }
}

void FrontCores::look() {
    const MonotonicTime now = env_.clock.now();
    const MonotonicTime before = std::exchange(looked_at_, now);
    const std::chrono::duration<double> span = now - before;
    std::vector<double> loads;
    for (std::uint32_t core = 0; core < cores_.size(); ++core) {
        const Duration busy = env_.cores.busy_time(env::CoreId(core));
        loads.push_back(
            std::clamp((busy - std::exchange(busy_before_[core], busy)) / span, 0.0, 1.0));
    }
    const double waited = look_at_waiting(loads) / span;
    look_at_idle_cpus(now);
    share_threads(loads, waited, now - before);
    // A move waits for its cores. The looks go on, so that new connections avoid one that is stuck.
    const std::optional<Balance::Move> move = balance_.look(std::move(loads), waited);
    if (move && moves_.count() == 0) {
        // Counted from the previous check, since slow commands delay this one.
        moves_.spawn(carry_out(*move, std::max(before - kPollInterval, MonotonicTime())));
    }
    timer_.start(now + kPollInterval, [this] { look(); });
}

async::Task<void> FrontCores::carry_out(Balance::Move move, MonotonicTime used_since) {
    const env::MoveOrder order{.used_since = used_since, .share = move.share};
    const std::size_t sessions = co_await home_.resp.move_sessions(move.from, move.to, order);
    const auto release = [from = &http_of(move.from), order] {
        return from->release(order);
    };
    http::Server::Streams streams = co_await env::call_on_core(&env_, move.from, release);
    moved_total_.add(sessions + streams.size());
    if (!streams.empty()) {
        env_.cores.post(move.to, [to = &http_of(move.to), moved = std::move(streams)]() mutable {
            to->adopt(std::move(moved));
        });
    }
}

// ---- the end ----

async::Task<void> FrontCores::stop_here(env::Env* env) const {
    co_await resp_of(env->cores.self()).stop();
    co_await http_of(env->cores.self()).stop();
}

async::Task<void> FrontCores::stop() {
    timer_.cancel();
    for (std::uint32_t core = 1; core < cores_.size(); ++core) {
        env_.cores.share_thread(env::CoreId(core), /*is_shared=*/false);
    }
    co_await moves_.close();
    const auto stop_there = [this](env::Env* env) {
        return stop_here(env);
    };
    co_await env::run_on_all_cores(&env_, stop_there);
    // Until now, any core may have run the programs of another core's clients.
    const auto stop_programs_there = [this](env::Env* env) {
        const env::CoreId core = env->cores.self();
        return (core == env::kHomeCore ? home_.executor : cores_[core.value()]->executor()).stop();
    };
    co_await env::run_on_all_cores(&env_, stop_programs_there);
}

async::Task<void> FrontCores::destroy_others() {
    const auto end_there = [this](env::CoreId core) {
        cores_[core.value()].reset();
    };
    co_await env::call_on_all_cores(&env_, end_there);
}

}  // namespace kvstore::server
