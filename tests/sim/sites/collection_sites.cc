#include "sim/sites/collection_sites.h"

#include <map>
#include <optional>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/log.h"
#include "feeds/base/row_store.h"
#include "sim/sites/feed_client.h"
#include "sim/sites/feed_replica.h"
#include "sim/sites/job_queue.h"
#include "sim/sites/site_world.h"

namespace kvstore::storm {
namespace {

using simulation::internal::RespLink;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kQueueTime = seconds(10);
constexpr std::size_t kFeedSite = 0;

// A site, and the link from the site before it.
struct QueueSite {
    bool pulls = false;
    bool is_audited = false;
    std::int64_t count = 0;  // the highest that an audit has seen
};

SiteWorldOptions queue_world_options(std::uint64_t seed) {
    return {.site_count = seed % 4 == 3 ? 3U : 2U,
            .splitting_runs_in_four = 3,
            .fault_pause_ms_max = 3000,
            .draw_split_key = JobQueue::draw_bound};
}

class CollectionSitesRun {
public:
    explicit CollectionSitesRun(std::uint64_t seed)
        : sites_(seed, queue_world_options(seed)),
          random_(sites_.random),
          queue_(random_),
          states_(sites_.sites.size()) {}

    StormReport run() {
        create_queue();
        const MonotonicTime end = sites_.world.now() + kQueueTime;
        start_writers(end);
        if (!queue_.has_large_list() && random_.chance(1, 3)) {
            start_feed();
        }
        create_link(1);
        sites_.schedule_faults(end, seconds(4));
        sites_.spawn_client(audit_repeatedly(1));
        const bool has_chain = states_.size() > 2;
        const bool chains_early = has_chain && random_.chance(1, 2);
        if (chains_early) {
            create_link(2);
        }
        await_first_copy(1);
        if (has_chain) {
            extend_chain(chains_early);
        }
        if (random_.chance(1, 4)) {
            fail_over(end);
        }
        sites_.world.run_until([this] { return writer_count_ == 0; }, seconds(120));
        sites_.heal();
        judge();
        return {.violation = sites_.failure,
                .trace_hash = sites_.world.trace_hash(),
                .operation_count = operation_count_,
                .fault_count = sites_.fault_count};
    }

private:
    // ---- clients ----

    env::Address redis_address(std::size_t site) {
        const auto& machines = sites_.sites[site].machines;
        return machines[random_.below(machines.size())]->config.resp_addr;
    }

    // Returns: the last reply, unless a fault was in the way.
    async::Task<std::optional<redis_protocol::Reply>> send(RespLink* link, RespCommands commands) {
        const auto deadline = async::Deadline::after(sites_.client_env().clock.now(), seconds(15));
        auto calling = link->call(commands, RespCommands(), deadline);
        const Result<std::vector<redis_protocol::Reply>> replies = co_await std::move(calling);
        if (!replies.ok()) {
            last_error_ = replies.status().to_string();
            co_return std::nullopt;
        }
        for (const redis_protocol::Reply& reply : *replies) {
            if (reply.kind != redis_protocol::Reply::Kind::kError) {
                continue;
            }
            last_error_ = commands[0][0] + " on " + link->server().host + ": " + reply.text;
            log_info("sites: error reply", {{"reply", last_error_}});
            // No disk fails here, so MISCONF stands for a missing or malformed page.
            if (reply.text.starts_with("MISCONF") || reply.text.starts_with("WRONGTYPE")) {
                sites_.fail(last_error_);
            }
            co_return std::nullopt;
        }
        ++operation_count_;
        co_return replies->back();
    }

    redis_protocol::Reply insist(std::size_t site, const RespCommands& commands) {
        for (int attempt = 0; attempt < 100 && sites_.failure.empty(); ++attempt) {
            RespLink link(sites_.client_env(), redis_address(site));
            if (auto reply = sites_.world.block_on(client(), send(&link, commands))) {
                return *std::move(reply);
            }
            sites_.world.run_for(milliseconds(300));
        }
        sites_.fail("site " + sites_.sites[site].name + " does not serve: " + last_error_);
        return {};
    }

    sim::Host& client() { return *sites_.world.find_host("client"); }

    void start_writers(MonotonicTime end) {
        for (int i = 0; i < 2; ++i) {
            ++writer_count_;
            sites_.spawn_client(write_until(source_, end));
        }
    }

    async::Task<void> write_until(std::size_t site, MonotonicTime end) {
        RespLink link(sites_.client_env(), redis_address(site));
        while (sites_.world.now() < end && site == source_) {
            // A pipeline puts several commands into one log entry.
            RespCommands commands;
            for (std::uint64_t left = random_.chance(1, 5) ? 4 : 1; left > 0; --left) {
                std::ranges::move(queue_.draw_write(), std::back_inserter(commands));
            }
            co_await send(&link, std::move(commands));
            co_await sites_.client_env().clock.sleep(milliseconds(random_.between(1, 400)));
        }
        --writer_count_;
    }

    void judge_audit(std::size_t site, const redis_protocol::Reply& reply) {
        if (reply.items.size() != 2) {
            sites_.fail("an audit has a malformed reply");
            return;
        }
        const std::string where = "site " + sites_.sites[site].name;
        if (!reply.items[0].text.empty()) {
            sites_.fail(where + " shows " + reply.items[0].text);
        }
        if (reply.items[1].number < std::exchange(states_[site].count, reply.items[1].number)) {
            sites_.fail(where + " went back to an earlier state");
        }
    }

    async::Task<void> audit_repeatedly(std::size_t site) {
        RespLink link(sites_.client_env(), redis_address(site));
        while (!is_judging_) {
            if (states_[site].is_audited) {
                const std::optional<redis_protocol::Reply> reply =
                    co_await send(&link, queue_.draw_audit());
                if (reply && !is_judging_) {
                    judge_audit(site, *reply);
                }
            }
            co_await sites_.client_env().clock.sleep(milliseconds(random_.between(1, 400)));
        }
    }

    // ---- the operator ----

    void create_queue() {
        sites_.skew_clocks(seconds(2));
        sites_.heal();
        for (std::size_t site = 0; site < states_.size(); ++site) {
            sites_.insist(site, "PUT", "/v1/site/" + sites_.sites[site].name);
            for (std::uint64_t left = random_.below(3); left > 0; --left) {
                sites_.split(site);
            }
            states_[site].pulls = random_.chance(1, 2);
        }
        insist(source_, queue_.create());
    }

    void start_feed() {
        sites_.insist(kFeedSite, "PUT", "/v1/feeds/all", {{"collections", "changes"}});
        feed_ = std::make_unique<FeedClient>(sites_, kFeedSite, "all");
        feed_->is_steady = random_.chance(1, 2);
        feed_->on_event = [this](const boost::json::object& event) {
            sites_.fail(replica_.apply(event));
        };
        sites_.spawn_client(feed_->run());
    }

    [[nodiscard]] std::size_t owner_of(std::size_t copy) const {
        return states_[copy].pulls ? copy : copy - 1;
    }
    [[nodiscard]] std::string link_name(std::size_t copy) const {
        return "to-" + sites_.sites[copy].name;
    }
    [[nodiscard]] std::string path_on_owner(std::size_t copy) const {
        return "/v1/links/" + link_name(copy);
    }
    [[nodiscard]] std::string path_on_copy(std::size_t copy) const {
        return path_on_owner(copy) + (states_[copy].pulls ? "" : "@" + sites_.sites[copy - 1].name);
    }

    void create_link(std::size_t copy) {
        const bool pulls = states_[copy].pulls;
        const boost::json::object link{
            {"to", "http://" + sites_.address_in(pulls ? copy - 1 : copy).to_string()},
            {"prefix", JobQueue::kPrefix},
            {"direction", pulls ? "pull" : "push"},
            {"rate", random_.chance(1, 4) ? "256KiB" : "0"}};
        sites_.insist(owner_of(copy), "PUT", path_on_owner(copy), link);
        // The first copy takes a few round trips.
        if (random_.chance(1, 2)) {
            const std::size_t victim = copy - random_.below(2);
            sites_.schedule_crash(victim, milliseconds(random_.below(1000)));
        }
    }

    // It uses what the copy says of itself, as an operator would before a failover.
    void await_first_copy(std::size_t copy) {
        for (const MonotonicTime end = sites_.world.now() + seconds(120); sites_.failure.empty();) {
            const Answer link = sites_.insist(copy, "GET", path_on_copy(copy));
            if (const auto* const flag = link.body.if_contains("consistent");
                flag != nullptr && *flag == true) {
                states_[copy].is_audited = true;
                return;
            }
            if (sites_.world.now() > end) {
                sites_.fail("the first copy does not end: " + boost::json::serialize(link.body));
            }
            sites_.world.run_for(milliseconds(random_.between(50, 500)));
        }
    }

    void await_link(std::size_t copy) {
        sites_.insist(owner_of(copy), "POST", path_on_owner(copy) + "/wait");
    }

    void extend_chain(bool has_link) {
        if (has_link) {
            // Until then, the last site may show the middle one before it had a link.
            await_link(2);
        } else {
            create_link(2);
        }
        await_first_copy(2);
        sites_.spawn_client(audit_repeatedly(2));
    }

    void fail_over(MonotonicTime end) {
        const Duration left = std::max(end - sites_.world.now(), Duration());
        sites_.world.run_for(left * static_cast<std::int64_t>(random_.below(100)) / 100);
        judge_rejoins(1);
        sites_.destroy(0);
        source_ = 1;
        // A repeat after an unknown outcome finds no link.
        for (int attempt = 0; attempt < 100; ++attempt) {
            const Answer dropped =
                sites_.world.block_on(client(), sites_.call(1, "DELETE", path_on_copy(1)));
            if (dropped.ok() || (attempt > 0 && dropped.status == 404)) {
                break;
            }
            sites_.world.run_for(milliseconds(300));
        }
        start_writers(std::max(end, sites_.world.now() + seconds(1)));
    }

    // ---- judgement ----

    void judge_rejoins(std::size_t copy) {
        for (const auto& machine : sites_.sites[owner_of(copy)].machines) {
            if (machine->is_busy) {
                continue;
            }
            const auto link = metadata::Transaction(machine->node->kv().view()->rows)
                                  .load<feeds::LinkRecord>(link_name(copy));
            // The first copy counts as one.
            if (link.ok() && link->rejoin_count != 1) {
                sites_.fail("link " + link->name + " has rejoined without a cause");
            }
        }
    }

    std::map<Bytes, Bytes> dump(std::size_t site) {
        const redis_protocol::Reply reply = insist(site, JobQueue::dump());
        std::map<Bytes, Bytes> keys;
        for (std::size_t i = 0; i + 1 < reply.items.size(); i += 2) {
            keys[reply.items[i].text] = reply.items[i + 1].text;
        }
        return keys;
    }

    void judge_copy(std::size_t copy, const std::map<Bytes, Bytes>& expected) {
        std::vector<std::pair<Bytes, Bytes>> different;
        std::ranges::set_symmetric_difference(expected, dump(copy), std::back_inserter(different));
        if (!different.empty()) {
            sites_.fail("site " + sites_.sites[copy].name + " differs from the source at " +
                        different.front().first);
        }
        const Answer verified =
            sites_.insist(owner_of(copy), "POST", path_on_owner(copy) + "/verify");
        if (verified.ok() && !verified.body.at("differences").as_array().empty()) {
            sites_.fail("link verify finds " + boost::json::serialize(verified.body));
        }
        judge_rejoins(copy);
    }

    // Returns: a key at which the replica differs from its site, or "".
    std::string find_feed_difference(const std::map<Bytes, Bytes>& expected) {
        for (const std::string& key : replica_.keys()) {
            if (!expected.contains(key)) {
                return key;
            }
        }
        for (const auto& [key, hash] : expected) {
            const Answer page = sites_.world.block_on(
                client(), sites_.call(kFeedSite, "GET", "/v1/elements/" + key));
            const bool is_string = page.status == 409;
            if (!(page.ok() || is_string) ||
                !replica_.has_elements(
                    key,
                    is_string ? "" : page.text("type"),
                    is_string ? boost::json::array() : page.body.at("items").as_array())) {
                return key;
            }
        }
        return {};
    }

    void judge_feed(const std::map<Bytes, Bytes>& expected) {
        feed_->is_steady = true;
        std::string key = find_feed_difference(expected);
        for (int attempt = 0; attempt < 20 && !key.empty() && sites_.failure.empty(); ++attempt) {
            sites_.world.run_for(seconds(3));
            key = find_feed_difference(expected);
        }
        if (!key.empty()) {
            sites_.fail("the feed has not rebuilt " + key + " of site " +
                        sites_.sites[kFeedSite].name);
        }
    }

    void judge() {
        insist(source_, JobQueue::keep_session());
        // Until the short TTLs have run out by every clock, and the last fault has ended.
        sites_.world.run_for(seconds(4));
        sites_.heal();
        for (std::size_t copy = source_ + 1; copy < states_.size(); ++copy) {
            await_link(copy);
        }
        is_judging_ = true;
        const std::map<Bytes, Bytes> expected = dump(source_);
        for (std::size_t site = source_; site < states_.size(); ++site) {
            judge_audit(site, insist(site, queue_.full_audit()));
            if (site != source_) {
                judge_copy(site, expected);
            }
        }
        if (feed_ != nullptr && source_ == kFeedSite) {
            judge_feed(expected);
        }
        sites_.verify_shards();
    }

    SiteWorld sites_;
    Random& random_;
    JobQueue queue_;
    std::vector<QueueSite> states_;
    std::unique_ptr<FeedClient> feed_;  // null: the run has none
    FeedReplica replica_;
    std::size_t source_ = 0;  // the site that clients write to
    std::size_t writer_count_ = 0;
    std::uint64_t operation_count_ = 0;
    bool is_judging_ = false;
    std::string last_error_;
};

}  // namespace

StormReport run_collection_sites(std::uint64_t seed) {
    return CollectionSitesRun(seed).run();
}

}  // namespace kvstore::storm
