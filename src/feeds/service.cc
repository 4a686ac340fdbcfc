#include "feeds/service.h"

#include <algorithm>
#include <utility>

#include "feeds/deliver/feed_actions.h"
#include "feeds/deliver/feed_keeper.h"
#include "feeds/deliver/recording.h"
#include "feeds/deliver/webhook.h"
#include "feeds/link/link_rows.h"
#include "feeds/link/ordered_copy.h"
#include "feeds/link/sweeper.h"
#include "feeds/link/worker.h"

namespace kvstore::feeds {
namespace {

// Nothing reports a change of leadership.
constexpr Duration kLeadershipInterval = std::chrono::milliseconds(500);
constexpr Duration kContactsInterval = std::chrono::seconds(30);
constexpr Duration kCopiesInterval = std::chrono::seconds(2);
constexpr Duration kForever = std::chrono::hours(24 * 365);

constexpr Duration kAdvancePause = std::chrono::milliseconds(200);

// Also if it needs a closed shard, since an erasure removes all of them.
bool needs_history_of(const FeedRecord& feed, const kv::Position& position, kv::Kv& kv) {
    const kv::KeyspaceHandle keyspace = kv.keyspaces().find(feed.definition.keyspace);
    const auto is_closed = [&keyspace](ShardId id) {
        return keyspace != nullptr &&
               std::ranges::any_of(keyspace->closed_shards(), [id](const kv::ShardHandle& shard) {
                   return shard->id() == id;
               });
    };
    return std::ranges::any_of(feed.pin.places, [&](const auto& needed) {
        return is_closed(needed.first) ||
               std::ranges::any_of(position.places, [&needed](const kv::Position::Place& place) {
                   return place.shard == needed.first && place.revision > needed.second;
               });
    });
}

}  // namespace

Service::Service(kv::Kv& kv,
                 access::Access& access,
                 env::Env& outer_env,
                 Settings settings,
                 metrics::Registry& registry)
    : shared_{.kv = kv, .access = access, .outer_env = outer_env, .settings = std::move(settings)},
      metrics_(shared_, registry),
      worker_(kv.env()) {
    kv.directory().add_listener([this](const cluster::ClusterView& /*view*/) { worker_.wake(); });
    worker_.spawn(supervise());
}

async::Task<void> Service::supervise() {
    env::Clock& clock = shared_.env().clock;
    MonotonicTime contacts_at = clock.now() + kContactsInterval;
    co_await async::yield(shared_.env().scheduler);  // until the node has its front ends
    while (!worker_.is_stopping()) {
        const bool is_due = clock.now() >= contacts_at;
        if (shared_.kv.view()->rows.version != version_ || is_due) {
            follow_rows();
        }
        assign_jobs();
        if (clock.now() >= copies_due_ &&
            std::ranges::any_of(links_, &LinkRecord::is_ordered_copy)) {
            copies_due_ = MonotonicTime::max();
            worker_.spawn(read_copies());
        }
        if (is_due) {
            contacts_at = clock.now() + kContactsInterval;
            worker_.spawn(store_contacts());
        }
        co_await worker_.wait(has_work() ? kLeadershipInterval : kForever);
    }
    assign_jobs();
    metrics_.show({}, {});
}

void Service::follow_rows() {
    version_ = shared_.kv.view()->rows.version;
    const metadata::Transaction rows = shared_.rows.known();
    feeds_ = rows.load_all<FeedRecord>();
    links_ = rows.load_all<LinkRecord>();
    has_recording_ = !rows.list(kv::kRecordedRowPrefix).empty();
    metrics_.show(feeds_, links_);
}

async::Task<void> Service::run_job(std::shared_ptr<Job> /*job*/, async::Task<void> task) {
    co_await std::move(task);
}

void Service::assign_jobs() {
    std::map<std::string, std::shared_ptr<Job>> kept;
    // `run` takes the name of its feed or link, if it is of one.
    const auto want =
        [&](const std::string& key, std::uint64_t identity, auto run, const auto&... name) {
            if (const auto old = jobs_.find(key);
                old != jobs_.end() && old->second->identity == identity) {
                kept.insert(jobs_.extract(old));
                return;
            }
            const auto& job = kept[key] = std::make_shared<Job>(shared_.env(), identity);
            worker_.spawn(run_job(job, run(&shared_, name..., &job->stop)));
        };
    if (!worker_.is_stopping() && !are_jobs_disabled_ && has_work() &&
        shared_.kv.exclusion().ok() && shared_.kv.metadata().is_leader()) {
        want("keeper", 0, keep_feeds);
        if (has_recording_) {
            want("recording", 0, keep_recording);
        }
        if (!links_.empty()) {
            want("rules", 0, keep_rules);
            want("sweeper", 0, sweep_links);
        }
        for (const FeedRecord& feed : feeds_) {
            if (feed.definition.webhook && feed.check_readable().ok()) {
                want("feed/" + feed.name, feed.generation, send_webhook, feed.name);
            }
        }
        for (const LinkRecord& link : links_) {
            if (link.owner && !link.owner->is_paused && !link.owner->needs_rejoin()) {
                want("link/" + link.name, link.id + link.owner->serial, run_link, link.name);
            }
        }
    }
    for (const auto& [key, job] : std::exchange(jobs_, std::move(kept))) {
        job->stop.request_stop();
    }
}

// For the metrics. A replica that is behind can only make a copy seem older.
async::Task<void> Service::read_copies() {
    std::vector<LinkRecord> links = links_;
    std::erase_if(links, [](const LinkRecord& link) { return !link.is_ordered_copy(); });
    for (const LinkRecord& link : links) {
        const std::optional<CopyStatus> status =
            co_await read_copy_status(&shared_.kv, &link, kv::Consistency::kEventual);
        if (worker_.is_stopping()) {
            co_return;
        }
        if (status) {
            shared_.copies[link.name].status = status;
        }
    }
    metrics_.show(feeds_, links_);
    copies_due_ = shared_.env().clock.now() + kCopiesInterval;
}

async::Task<void> Service::store_contacts() {
    const std::map<std::string, std::uint64_t> contacts = std::exchange(shared_.contacts_ms, {});
    if (contacts.empty()) {
        co_return;
    }
    metadata::Edit store = [&contacts](metadata::Transaction& rows) {
        for (const auto& [name, contact_ms] : contacts) {
            if (Result<LinkRecord> link = rows.load<LinkRecord>(name); link.ok()) {
                link->contact_ms = std::max(link->contact_ms, contact_ms);
                rows.store(*link);
            }
        }
        return Status();
    };
    static_cast<void>(co_await shared_.rows.change(std::move(store)));  // the owners call again
}

std::vector<FeedRecord> Service::feeds_of(ShardId keyspace) const {
    std::vector<FeedRecord> feeds = shared_.rows.known().load_all<FeedRecord>();
    std::erase_if(feeds, [&](const FeedRecord& feed) {
        const kv::KeyspaceHandle own = shared_.kv.keyspaces().find(feed.definition.keyspace);
        return own == nullptr || own->info().shard != keyspace;
    });
    return feeds;
}

async::Task<std::vector<FeedRecord>> Service::wait_for_feeds(const kv::Position* position,
                                                             async::Deadline deadline) {
    for (bool goes_on = true;;) {
        std::vector<FeedRecord> behind = feeds_of(position->keyspace);
        std::erase_if(behind, [&](const FeedRecord& feed) {
            return !needs_history_of(feed, *position, shared_.kv);
        });
        if (behind.empty() || !goes_on || deadline.has_passed(shared_.env().clock.now())) {
            co_return behind;
        }
        co_await examine_feeds(&shared_, &behind, /*advances=*/true);
        goes_on = co_await worker_.sleep(kAdvancePause);
    }
}

async::Task<void> Service::keep_feeds_current(ShardId keyspace, env::Worker* stop) {
    for (bool goes_on = true; goes_on && !worker_.is_stopping();) {
        std::vector<FeedRecord> feeds = feeds_of(keyspace);
        co_await examine_feeds(&shared_, &feeds, /*advances=*/true);
        goes_on = co_await stop->sleep(kAdvancePause);
    }
}

}  // namespace kvstore::feeds
