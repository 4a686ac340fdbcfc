#include "feeds/feed_metrics.h"

#include <algorithm>
#include <utility>

#include "feeds/deliver/feed_actions.h"

namespace kvstore::feeds {

double FeedMetrics::held_bytes_of(const FeedRecord& feed) {
    const MonotonicTime now = shared_.env().clock.now();
    if (!replicas_read_at_ || now - *replicas_read_at_ > std::chrono::seconds(1)) {
        replicas_read_at_ = now;
        replicas_ = shared_.kv.host().statistics();
    }
    return static_cast<double>(held_bytes(feed, replicas_));
}

FeedMetrics::Series& FeedMetrics::keep(const std::string& kind,
                                       const std::string& name,
                                       SeriesByName& old,
                                       SeriesByName& now) {
    if (auto known = old.extract(name)) {
        return *now.insert(std::move(known)).position->second;
    }
    Series& series = *(now[name] = std::make_unique<Series>());
    const bool is_link = kind == "link";
    const auto add_gauge = [&](const char* noun, const char* help, Callback<double()> read) {
        series.registrations.push_back(registry_.add_gauge_callback(
            "kvstore_" + kind + noun, help, {{kind, name}}, std::move(read)));
    };
    const auto add_counter = [&](const char* noun, const char* help, Count count) {
        series.registrations.push_back(registry_.add_counter_callback(
            "kvstore_" + kind + noun, help, {{kind, name}}, [count = std::move(count)] {
                return static_cast<double>(*count);
            }));
    };
    add_gauge("_lag_seconds",
              is_link ? "Age of the oldest change of this site that the other has not confirmed. "
                        "On a read-only copy, the age of its data."
                      : "Age of the oldest change that the reader has not acknowledged.",
              [this, &series] {
                  const std::uint64_t now_ms = shared_.kv.now_ms();
                  return series.link ? lag_seconds(*series.link, series.feed, now_ms, series.copy)
                                     : series.feed.lag_seconds(now_ms);
              });
    add_gauge("_held_bytes",
              "Estimate of the history that this node keeps for it.",
              [this, &series] { return held_bytes_of(series.feed); });
    add_counter(
        "_events_total",
        "Events that this node has read for it.",
        Shared::count_of(shared_.delivered, is_link ? std::string(kLinkFeedPrefix) + name : name));
    if (is_link) {
        add_counter("_conflicts_total",
                    "Writes of this site that have met a concurrent write of another site.",
                    Shared::count_of(shared_.conflicts, name));
        return series;
    }
    add_gauge("_hold_seconds", "The lag above which the feed is lost.", [&series] {
        return std::chrono::duration<double>(series.feed.definition.hold).count();
    });
    add_gauge("_hold_bytes",
              "The history of one shard above which the feed holds none.",
              [&series] { return static_cast<double>(series.feed.definition.hold_bytes); });
    return series;
}

void FeedMetrics::set_state(const std::string& kind,
                            const std::string& name,
                            std::string_view state,
                            Series& series) {
    if (std::exchange(series.state, state) != state) {
        series.state_registration =
            registry_.add_gauge_callback("kvstore_" + kind + "_state",
                                         "1 for its current state.",
                                         {{kind, name}, {"state", series.state}},
                                         [] { return 1.0; });
    }
}

void FeedMetrics::show(const std::vector<FeedRecord>& feeds, const std::vector<LinkRecord>& links) {
    SeriesByName old_feeds = std::exchange(feeds_, {});
    SeriesByName old_links = std::exchange(links_, {});
    for (const FeedRecord& feed : feeds) {
        if (!feed.is_of_link()) {
            Series& series = keep("feed", feed.name, old_feeds, feeds_);
            series.feed = feed;
            set_state("feed", feed.name, state_name(feed), series);
        }
    }
    for (const LinkRecord& link : links) {
        if (!link.is_dropped) {
            const auto feed =
                std::ranges::lower_bound(feeds, link.feed_name(), {}, &FeedRecord::name);
            Series& series = keep("link", link.name, old_links, links_);
            series.feed =
                feed != feeds.end() && feed->name == link.feed_name() ? *feed : FeedRecord();
            series.link = link;
            const auto copy = shared_.copies.find(link.name);
            series.copy = copy != shared_.copies.end() ? copy->second.status : std::nullopt;
            set_state("link",
                      link.name,
                      state_name(link, &series.feed, shared_.kv.now_ms(), series.copy),
                      series);
        }
    }
    for (const auto& [name, series] : old_feeds) {
        shared_.delivered.erase(name);
    }
    for (const auto& [name, series] : old_links) {
        shared_.delivered.erase(std::string(kLinkFeedPrefix) + name);
        shared_.conflicts.erase(name);
        shared_.copies.erase(name);
    }
}

}  // namespace kvstore::feeds
