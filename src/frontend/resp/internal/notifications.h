// The subscriptions of one core, and the keyspace notifications that changes become. Published
// messages reach the same subscribers through messages/delivery.h.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "access/access.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/event_classes.h"
#include "frontend/resp/internal/feed.h"
#include "frontend/resp/internal/subscriber.h"
#include "frontend/resp/request_parser.h"

namespace kvstore::resp {

class Session;

// Lifetime  Owned by the hub. stop() before destruction.
// Runs on   One core.
//
// Invariants
//   a session is in the index under a name exactly if its Subscriber has that name
//   a database has a feed exactly while events are on and a name may match its channels
class Notifications final : private Feed::Listener {
public:
    // Sessions by id, so that a simulated run can be replayed.
    using Index = std::map<Bytes, std::map<std::uint64_t, Session*>, std::less<>>;

    Notifications(access::Access& access, unsigned databases, EventClasses classes);
    virtual ~Notifications() = default;

    void use_classes(EventClasses classes);
    void on_databases_changed();
    // Suspends: until the feeds that run now have begun, for a bounded time. With `names`, it waits
    //           only for the feeds that they need.
    // Errors:   as Feed::wait_until_begun().
    async::Task<Status> wait_for_feeds(Topic topic = Topic::kChannel, Arguments names = {});

    // Starts the feeds that these names need. Subscribe before the next suspension, then call
    // release(), also after an error. Suspends and fails as wait_for_feeds(), for those feeds.
    async::Task<Status> reserve(Topic topic, Arguments names);
    void release(Topic topic, Arguments names);

    // Both do nothing where it is so already.
    void subscribe(Session& session, Topic topic, ByteView name);
    void unsubscribe(Session& session, Topic topic, ByteView name);
    void unsubscribe_all(Session& session);

    [[nodiscard]] const Index& index(Topic topic) const {
        return indexes_[static_cast<std::size_t>(topic)];
    }

    // Ends all feeds, and starts none again.
    void end_feeds();
    async::Task<void> stop();

private:
    struct Database {
        std::string keyspace;
        // What its channels begin with.
        Bytes keyspace_prefix;
        Bytes keyevent_prefix;
        std::size_t name_count = 0;  // in the index or reserved, that may match
        std::shared_ptr<Feed> feed;

        // May say yes of a pattern that matches none.
        [[nodiscard]] bool may_match(Topic topic, ByteView name) const;
    };

    void add_database(unsigned number);
    void add_name(Topic topic, ByteView name);
    void remove_name(Topic topic, ByteView name);
    void adjust_feeds();

    Progress on_events(unsigned database, std::span<const kv::WatchEvent> events) override;
    void on_gap(unsigned database) override;
    void announce_put(const Database& database, const kv::WatchEvent& event);
    void announce_collection(const Database& database, const kv::WatchEvent& event);
    void announce(const Database& database, char event_class, std::string_view event, ByteView key);
    // On `channel_`, to the subscribers that may list `key`.
    void publish(const Database& database, ByteView key, ByteView message);

    access::Access& access_;
    EventClasses classes_;
    std::map<unsigned, Database>
        databases_;  // all that exist or have existed, and the standard ones
    // How often each name that may match an event's channel is in the index or reserved.
    std::map<std::pair<Topic, Bytes>, std::size_t> event_names_;
    std::array<Index, kTopics.size()> indexes_;  // by topic
    Bytes channel_;                              // of the message that is being published
    std::size_t work_ = 0;                       // of the events that are being announced
    bool has_ended_ = false;
    async::Gate gate_;
};

}  // namespace kvstore::resp
