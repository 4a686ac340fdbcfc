// Several simulated clusters in one world, their faults, and a client that calls them over HTTP.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <boost/json/object.hpp>

#include "base/random.h"
#include "server/node/node.h"
#include "sim/world.h"

namespace kvstore::storm {

struct Machine {
    sim::Host* host = nullptr;
    server::NodeOptions config;
    server::Node* node = nullptr;  // while it serves
    bool is_busy = false;          // it starts, stops, or is held down
    bool is_lost = false;          // it never starts again
};

struct Site {
    std::string name;
    std::vector<std::unique_ptr<Machine>> machines;
};

struct Answer {
    unsigned status = 0;  // 0: there was no response
    boost::json::object body;

    [[nodiscard]] bool ok() const { return status / 100 == 2; }
    // The string member `name`, or "".
    [[nodiscard]] std::string text(std::string_view name) const;
    [[nodiscard]] bool had_no_effect() const { return text("effect") == "none"; }
};

struct SiteWorldOptions {
    std::size_t site_count = 3;
    std::uint64_t splitting_runs_in_four = 1;
    std::uint64_t fault_pause_ms_max = 6000;
    Bytes (*draw_split_key)(Random& random) = nullptr;  // required
};

class SiteWorld {
public:
    SiteWorld(std::uint64_t seed, const SiteWorldOptions& options);

    // The clocks of the sites differ by up to this.
    void skew_clocks(Duration span);
    // Strikes until `until`. An outage between sites lasts up to `outage_max`.
    void schedule_faults(MonotonicTime until, Duration outage_max);
    void heal();
    // Crashes a node of the site after `span`, unless that node is down.
    void schedule_crash(std::size_t site, Duration span);
    // Ends all nodes of the site for good.
    void destroy(std::size_t site);
    // Splits a shard of the site at a random key, if shards split in this run.
    // Requires: its nodes are up.
    void split(std::size_t site);
    // Checks the rows and pages of every replica that is up, and sets `failure` for a wrong one.
    void verify_shards();

    [[nodiscard]] env::Env& client_env() { return client_.env(); }
    void spawn_client(async::Task<void> task) { client_.spawn(std::move(task)); }
    [[nodiscard]] env::Address address_in(std::size_t site);
    // One attempt, on any node of the site.
    async::Task<Answer> call(std::size_t site,
                             std::string method,
                             std::string target,
                             boost::json::object body = {});
    // Runs the world until the request has succeeded. Otherwise it sets `failure`.
    Answer insist(std::size_t site,
                  const std::string& method,
                  const std::string& target,
                  const boost::json::object& body = {});
    void fail(const std::string& what) { failure = failure.empty() ? what : failure; }

    sim::World world;
    Random random;
    std::vector<Site> sites;
    std::string failure;
    std::uint64_t fault_count = 0;

private:
    void start(Machine& machine);
    async::Task<void> open(Machine* machine);
    async::Task<void> close(Machine* machine);
    void crash(Machine& machine, sim::CrashKind kind);
    void cut(std::size_t from, std::size_t to, Duration span);
    void strike(Duration outage_max);

    const SiteWorldOptions options_;
    sim::Host& client_;
    bool has_splits_ = false;
};

}  // namespace kvstore::storm
