#include "sim/sites/sites.h"

#include <map>
#include <set>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/log.h"
#include "sim/sites/feed_client.h"
#include "sim/sites/site_world.h"

namespace kvstore::storm {
namespace {

namespace json = boost::json;
using std::chrono::milliseconds;
using std::chrono::seconds;
using Keys = std::map<std::string, std::string>;

constexpr Duration kWritingTime = seconds(40);
constexpr std::size_t kSiteCount = 3;
constexpr std::size_t kFeedSite = 0;

struct Link {
    std::size_t owner;
    std::size_t remote;
    std::string name;
    std::string prefix;
    std::string direction;
};

// What the clients were told about one key.
struct KeyHistory {
    std::map<std::string, std::size_t> acknowledged;  // values, and the site of each
    std::set<std::string> replaced;                   // values that a writer has seen
    bool may_be_deleted = false;
    bool has_unknown_write = false;
};

Bytes draw_string_bound(Random& random) {
    return (random.chance(1, 2) ? "both:" : "feed:") + std::to_string(random.below(10));
}

class SitesRun {
public:
    explicit SitesRun(std::uint64_t seed)
        : sites_(seed, {.site_count = kSiteCount, .draw_split_key = draw_string_bound}),
          random_(sites_.random) {}

    StormReport run() {
        create_links();
        sites_.schedule_faults(sites_.world.now() + kWritingTime,
                               forgets_deletes_ ? seconds(25) : seconds(8));
        began_ = sites_.world.now();
        for (std::size_t site = 0; site < kSiteCount; ++site) {
            sites_.spawn_client(write_in(site));
        }
        for (int number = 0; forgets_deletes_ && number < 8; ++number) {
            sites_.spawn_client(write_after_delete("/v1/keys/both:late" + std::to_string(number)));
        }
        sites_.spawn_client(feed_.run());
        sites_.world.run_for(kWritingTime + (forgets_deletes_ ? seconds(10) : seconds(1)));
        sites_.heal();
        feed_.is_steady = true;
        sites_.world.run_until([this] { return writer_count_ == 0; }, seconds(60));
        settle();
        judge_links();
        judge_feed();
        return {.violation = sites_.failure,
                .trace_hash = sites_.world.trace_hash(),
                .operation_count = write_count_,
                .fault_count = sites_.fault_count};
    }

private:
    void create_links() {
        forgets_deletes_ = random_.chance(2, 3);
        has_far_clocks_ = random_.chance(1, 2);
        sites_.skew_clocks(has_far_clocks_ ? seconds(random_.chance(1, 2) ? 60 : 7200)
                                           : seconds(2));
        // A star, or a chain whose middle site owns a link.
        const std::size_t hub_of_last = random_.below(2);
        links_ = {{1, 0, "first", "both:", "both"},
                  {2, hub_of_last, "second", "both:", "both"},
                  {1, kFeedSite, "config", "feed:", "pull"},
                  {1, 2, "onward", "feed:", "push"},
                  {2, 0, "sales", "push:", "push"}};
        for (std::size_t site = 0; site < kSiteCount; ++site) {
            sites_.insist(site, "PUT", "/v1/site/" + sites_.sites[site].name);
            // Keys from before the links have no stamps.
            sites_.insist(
                site, "PUT", "/v1/keys/both:old" + std::to_string(site), {{"value", "old"}});
        }
        sites_.insist(kFeedSite, "PUT", "/v1/keys/feed:old", {{"value", "old"}});
        sites_.insist(kFeedSite, "PUT", "/v1/feeds/all", {{"prefix", "feed:"}});
        for (const Link& link : links_) {
            const std::string keep = random_.chance(2, 3) ? "10s" : "30s";
            sites_.insist(link.owner,
                          "PUT",
                          "/v1/links/" + link.name,
                          {{"to", "http://" + sites_.address_in(link.remote).to_string()},
                           {"prefix", link.prefix},
                           {"direction", link.direction},
                           {"keep_deletes", forgets_deletes_ ? keep : "1h"},
                           {"clock_skew_max", has_far_clocks_ ? "3h" : "5s"}});
        }
        // Otherwise a delete may come before its site knows of the link, and leave no tombstone.
        wait_for_links();
    }

    // Each key is written for a few seconds and rarely afterwards, so no later write hides a fault.
    std::string draw_key(std::size_t site) {
        const auto age = static_cast<std::uint64_t>((sites_.world.now() - began_) / seconds(4));
        const std::string number =
            std::to_string(random_.chance(1, 6) ? random_.below(age + 1) : age + random_.below(2));
        if (site != 1 && random_.chance(1, 3)) {
            return (site == kFeedSite ? "feed:" : "push:") + number;
        }
        return "both:" + number + (random_.chance(1, 2) ? "x" : "y");
    }

    async::Task<void> write_in(std::size_t site) {
        ++writer_count_;
        while (sites_.world.now() < began_ + kWritingTime) {
            co_await sites_.client_env().clock.sleep(milliseconds(random_.between(10, 1500)));
            const std::string key = draw_key(site);
            const bool deletes = random_.chance(1, 3);
            const bool expires = !deletes && !has_far_clocks_ && random_.chance(1, 10);
            const std::string value = "v" + std::to_string(++write_count_);
            json::object body = deletes ? json::object() : json::object{{"value", value}};
            if (expires) {
                body["ttl_seconds"] = random_.between(1, 6);
            }
            const std::string target = "/v1/keys/" + key + "?prev=true";
            const Answer answer =
                co_await sites_.call(site, deletes ? "DELETE" : "PUT", target, body);
            log_info("sites: write",
                     {{"site", sites_.sites[site].name},
                      {"key", key},
                      {"value", deletes ? "(delete)" : value},
                      {"answer", json::serialize(answer.body)}});
            KeyHistory& history = histories_[key];
            history.may_be_deleted |= (deletes || expires) && !answer.had_no_effect();
            history.has_unknown_write |= expires || (!answer.ok() && !answer.had_no_effect());
            if (answer.ok() && !deletes) {
                history.acknowledged[value] = site;
            }
            if (const std::string previous = answer.text("old_value"); !previous.empty()) {
                history.replaced.insert(previous);
            }
        }
        --writer_count_;
    }

    // One site may have forgotten the delete by then, while another still has its tombstone.
    async::Task<void> write_after_delete(std::string target) {
        const json::object body{{"value", "late"}};
        const std::size_t first = random_.below(kSiteCount);
        static_cast<void>(co_await sites_.call(first, "PUT", target, body));
        static_cast<void>(co_await sites_.call(first, "DELETE", target, {}));
        co_await sites_.client_env().clock.sleep(seconds(random_.between(14, 30)));
        if (sites_.world.now() < began_ + kWritingTime) {
            ++writer_count_;
            const std::size_t second = random_.below(kSiteCount);
            static_cast<void>(co_await sites_.call(second, "PUT", target, body));
            --writer_count_;
        }
    }

    // As an operator would, it gives the command to a link that asks for a rejoin.
    void wait_for_links() {
        for (const Link& link : links_) {
            const std::string path = "/v1/links/" + link.name;
            Answer waited;
            for (int attempt = 0; attempt < 10 && !waited.ok() && sites_.failure.empty();
                 ++attempt) {
                if (sites_.insist(link.owner, "GET", path).text("state") == "needs-rejoin") {
                    const std::string why =
                        sites_.insist(link.owner, "GET", path).text("last_error");
                    if (link.direction != "both") {
                        sites_.fail("link " + link.name + " has stopped: " + why);
                    }
                    sites_.insist(link.owner, "POST", path + "/rejoin");
                }
                waited = sites_.world.block_on(*sites_.world.find_host("client"),
                                               sites_.call(link.owner, "POST", path + "/wait"));
            }
            if (!waited.ok()) {
                sites_.fail("link " + link.name + " did not catch up: " + waited.text("detail"));
            }
        }
    }

    Keys scan(std::size_t site, const std::string& prefix) {
        Keys keys;
        const Answer page = sites_.insist(site, "GET", "/v1/keys?limit=1000&prefix=" + prefix);
        for (const json::value& item :
             page.ok() ? page.body.at("keys").as_array() : json::array()) {
            const Answer record{.body = item.as_object()};
            keys[record.text("key")] = record.text("value");
        }
        return keys;
    }

    // A change may need three hops: out, back as an answer, and on to the third site.
    void settle() {
        for (int hop = 0; hop < 3; ++hop) {
            wait_for_links();
        }
    }

    std::set<std::string> conflicts_in(std::size_t site) {
        const std::string link = site == 0 ? "first@b" : site == 1 ? "first" : "second";
        const Answer page = sites_.insist(site, "GET", "/v1/links/" + link + "/conflicts");
        std::set<std::string> keys;
        for (const json::value& item :
             page.ok() ? page.body.at("conflicts").as_array() : json::array()) {
            if (const Answer conflict{.body = item.as_object()};
                conflict.text("winner") == "remote") {
                keys.insert(conflict.text("key"));
            }
        }
        return keys;
    }

    void judge_key(const std::string& key, const KeyHistory& history, const Keys& all) {
        const auto found = all.find(key);
        const std::string value = found != all.end() ? found->second : "";
        if (value.empty() && !history.may_be_deleted && !history.acknowledged.empty()) {
            sites_.fail(key + " is gone, though no client has deleted it");
        }
        // A rejoin may send a value again whose delete was forgotten.
        const bool may_return =
            forgets_deletes_ && history.may_be_deleted && key.starts_with("both:");
        if (history.replaced.contains(value) && !may_return) {
            sites_.fail(key + " has " + value + ", which a writer had replaced");
        }
        for (const auto& [written, site] : history.acknowledged) {
            if (!forgets_deletes_ && !history.has_unknown_write && written != value &&
                !history.replaced.contains(written) && !conflicts_[site].contains(key)) {
                sites_.fail((key + " lists no conflict, and has lost ").append(written));
            }
        }
    }

    void judge_links() {
        Keys all;
        for (const Link& link : links_) {
            Keys own = scan(link.owner, link.prefix);
            const Keys remote = scan(link.remote, link.prefix);
            const Answer verified =
                sites_.insist(link.owner, "POST", "/v1/links/" + link.name + "/verify");
            if (verified.ok() &&
                (own != remote || !verified.body.at("differences").as_array().empty())) {
                sites_.fail("the sites of link " + link.name +
                            " differ: " + json::serialize(verified.body));
            }
            all.merge(own);
        }
        for (const char* const old : {"both:old0", "both:old1", "both:old2", "feed:old"}) {
            histories_[old].acknowledged["old"] = 0;
        }
        for (std::size_t site = 0; site < kSiteCount; ++site) {
            conflicts_.push_back(conflicts_in(site));
        }
        for (const auto& [key, history] : histories_) {
            judge_key(key, history, all);
        }
    }

    void judge_feed() {
        const Keys stored = scan(kFeedSite, "feed:");
        const auto is_delivered = [this](const auto& entry) {
            return !entry.first.starts_with("feed:") ||
                   std::ranges::all_of(entry.second.acknowledged, [this](const auto& write) {
                       return feed_.values.contains(write.first);
                   });
        };
        bool is_complete = false;
        for (int second = 0; second < 60 && !is_complete && sites_.failure.empty(); ++second) {
            is_complete = feed_.keys == stored && std::ranges::all_of(histories_, is_delivered);
            sites_.world.run_for(is_complete ? Duration() : seconds(1));
        }
        if (!is_complete) {
            sites_.fail("the feed has not delivered every acknowledged write");
        }
    }

    SiteWorld sites_;
    Random& random_;
    FeedClient feed_{sites_, kFeedSite, "all"};
    std::vector<Link> links_;
    bool forgets_deletes_ = false;  // tombstones and conflicts are removed within the run
    bool has_far_clocks_ = false;
    MonotonicTime began_;
    std::size_t writer_count_ = 0;
    std::uint64_t write_count_ = 0;
    std::map<std::string, KeyHistory> histories_;
    // By site: the keys at which it has lost a write.
    std::vector<std::set<std::string>> conflicts_;
};

}  // namespace

StormReport run_sites(std::uint64_t seed) {
    return SitesRun(seed).run();
}

}  // namespace kvstore::storm
