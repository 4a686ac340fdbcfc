// A reader of a feed that is often away, and acknowledges only some of what it has read.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "sim/sites/site_world.h"

namespace kvstore::storm {

class FeedClient {
public:
    FeedClient(SiteWorld& world, std::size_t site, std::string feed)
        : world_(world), site_(site), feed_(std::move(feed)) {}

    // Runs as long as the world. It reports a lost feed, and a change that overtakes another.
    async::Task<void> run();

    // If set, it gets the events, and `keys` and `values` stay empty.
    Callback<void(const boost::json::object& event)> on_event;
    bool is_steady = false;                   // it is no longer away
    std::map<std::string, std::string> keys;  // as its events say
    std::set<std::string> values;             // of all its events

private:
    async::Task<void> read_once();
    void apply(const boost::json::object& event);

    SiteWorld& world_;
    const std::size_t site_;
    const std::string feed_;
    std::map<std::string, std::set<std::uint64_t>> versions_;  // by key
};

}  // namespace kvstore::storm
