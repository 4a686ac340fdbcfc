// The metrics of feeds and links. Every node reports the state of all, from their rows.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "feeds/base/shared.h"
#include "metrics/registry.h"

namespace kvstore::feeds {

// Lifetime  Ends before the registry. Runs on the main core, as Registry::expose() must.
class FeedMetrics {
public:
    FeedMetrics(Shared& shared, metrics::Registry& registry)
        : shared_(shared), registry_(registry) {}

    // Adds and removes series, so that they are those of these records.
    void show(const std::vector<FeedRecord>& feeds, const std::vector<LinkRecord>& links);

private:
    // Of one feed or link.
    struct Series {
        FeedRecord feed;  // of a link that sends nothing: blank
        std::optional<LinkRecord> link;
        std::optional<CopyStatus> copy;
        std::string state;
        std::vector<metrics::Registration> registrations;
        metrics::Registration state_registration;
    };
    using SeriesByName = std::map<std::string, std::unique_ptr<Series>>;

    // Moves the series from `old` to `now`, or adds them. `kind` is "feed" or "link".
    Series& keep(const std::string& kind,
                 const std::string& name,
                 SeriesByName& old,
                 SeriesByName& now);
    void set_state(const std::string& kind,
                   const std::string& name,
                   std::string_view state,
                   Series& series);
    [[nodiscard]] double held_bytes_of(const FeedRecord& feed);

    Shared& shared_;
    metrics::Registry& registry_;
    SeriesByName feeds_;
    SeriesByName links_;
    std::vector<replication::ShardStatistics> replicas_;
    std::optional<MonotonicTime> replicas_read_at_;
};

}  // namespace kvstore::feeds
