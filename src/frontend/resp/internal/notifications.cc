#include "frontend/resp/internal/notifications.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/log.h"
#include "collection/header.h"
#include "frontend/resp/command.h"
#include "frontend/resp/internal/session.h"
#include "redis/text/glob.h"

namespace kvstore::resp {
namespace {

using Cause = mvcc::Change::Cause;

// Longer than an election.
constexpr Duration kFeedStartTimeout = std::chrono::seconds(10);

// A shard logs the new name of a renamed key first. Redis announces the old name first.
bool begins_with_rename(std::span<const kv::WatchEvent> events) {
    return events.size() > 1 && events[0].cause == Cause::kMovedTo &&
           events[1].cause == Cause::kMovedFrom && events[0].key != events[1].key;
}

// Redis treats the target of RENAME, COPY and RESTORE as a new key, even if it existed.
bool makes_key(const kv::WatchEvent& event) {
    return event.cause == Cause::kMovedTo || event.cause == Cause::kCopiedTo ||
           event.cause == Cause::kMovedIn || event.cause == Cause::kRestored ||
           event.record.version_count == 1;
}

// Of any database. It may say yes of a name that matches no channel.
bool may_name_events(Topic topic, ByteView name) {
    constexpr ByteView kStart = "__key";
    return name.starts_with(kStart) ||
           (topic == Topic::kPattern &&
            kStart.starts_with(redis::glob_prefix(name).substr(0, kStart.size())));
}

char event_class_of(mvcc::ValueKind kind) {
    switch (kind) {
        case mvcc::ValueKind::kHash: return EventClasses::kHash;
        case mvcc::ValueKind::kSet: return EventClasses::kSet;
        case mvcc::ValueKind::kSortedSet: return EventClasses::kSortedSet;
        case mvcc::ValueKind::kList: return EventClasses::kList;
        case mvcc::ValueKind::kStream: return EventClasses::kStream;
        default: return EventClasses::kString;
    }
}

}  // namespace

Notifications::Notifications(access::Access& access, unsigned databases, EventClasses classes)
    : access_(access), classes_(classes), gate_(access.env().scheduler) {
    for (unsigned number = 0; number < databases; ++number) {
        add_database(number);
    }
}

void Notifications::add_database(unsigned number) {
    const auto [place, is_new] = databases_.try_emplace(number);
    if (!is_new) {
        return;
    }
    Database& database = place->second;
    database.keyspace = access_.database_name(number);
    database.keyspace_prefix = "__keyspace@" + std::to_string(number) + "__:";
    database.keyevent_prefix = "__keyevent@" + std::to_string(number) + "__:";
    for (const auto& [name, count] : event_names_) {
        database.name_count += database.may_match(name.first, name.second) ? count : 0;
    }
}

void Notifications::on_databases_changed() {
    for (const auto& [number, name] : access_.list_databases()) {
        add_database(number);
    }
    for (auto& [number, database] : databases_) {
        database.keyspace = access_.database_name(number);
        if (database.feed != nullptr) {
            database.feed->follow_number();
        }
    }
    adjust_feeds();
}

// ---- feeds ----

bool Notifications::Database::may_match(Topic topic, ByteView name) const {
    if (topic == Topic::kShardChannel) {
        return false;
    }
    if (topic == Topic::kChannel) {
        return name.starts_with(keyspace_prefix) || name.starts_with(keyevent_prefix);
    }
    const Bytes fixed = redis::glob_prefix(name);
    return may_match(Topic::kChannel, fixed) || keyspace_prefix.starts_with(fixed) ||
           keyevent_prefix.starts_with(fixed);
}

void Notifications::add_name(Topic topic, ByteView name) {
    if (may_name_events(topic, name)) {
        ++event_names_[{topic, Bytes(name)}];
    }
    for (auto& [number, database] : databases_) {
        database.name_count += database.may_match(topic, name) ? 1U : 0U;
    }
    adjust_feeds();
}

void Notifications::remove_name(Topic topic, ByteView name) {
    if (may_name_events(topic, name) && --event_names_[{topic, Bytes(name)}] == 0) {
        event_names_.erase({topic, Bytes(name)});
    }
    for (auto& [number, database] : databases_) {
        database.name_count -= database.may_match(topic, name) ? 1U : 0U;
    }
    adjust_feeds();
}

void Notifications::adjust_feeds() {
    const bool is_on = classes_.sends_any() && !has_ended_;
    for (auto& [number, database] : databases_) {
        const bool is_needed = is_on && database.name_count > 0;
        if (is_needed && database.feed == nullptr) {
            database.feed = std::make_shared<Feed>(access_, number, static_cast<Listener&>(*this));
            gate_.spawn(Feed::run(database.feed));
        } else if (!is_needed && database.feed != nullptr) {
            std::exchange(database.feed, nullptr)->end();
        }
    }
}

void Notifications::use_classes(EventClasses classes) {
    classes_ = classes;
    adjust_feeds();
}

async::Task<Status> Notifications::wait_for_feeds(Topic topic, Arguments names) {
    std::vector<std::shared_ptr<Feed>> feeds;
    for (const auto& [number, database] : databases_) {
        const auto needs = [&](ByteView name) {
            return database.may_match(topic, name);
        };
        if (database.feed != nullptr && (names.empty() || std::ranges::any_of(names, needs))) {
            feeds.push_back(database.feed);
        }
    }
    const MonotonicTime deadline = access_.env().clock.now() + kFeedStartTimeout;
    for (const std::shared_ptr<Feed>& feed : feeds) {
        KVSTORE_CO_TRY_OK(co_await Feed::wait_until_begun(feed, deadline));
    }
    co_return Status();
}

async::Task<Status> Notifications::reserve(Topic topic, Arguments names) {
    for (const ByteView name : names) {
        add_name(topic, name);
    }
    co_return co_await wait_for_feeds(topic, names);
}

void Notifications::release(Topic topic, Arguments names) {
    for (const ByteView name : names) {
        remove_name(topic, name);
    }
}

void Notifications::end_feeds() {
    has_ended_ = true;
    adjust_feeds();
}

async::Task<void> Notifications::stop() {
    end_feeds();
    co_await gate_.close();
}

// ---- subscriptions ----

void Notifications::subscribe(Session& session, Topic topic, ByteView name) {
    if (session.subscriber().names(topic).contains(name)) {
        return;
    }
    session.subscriber().add(topic, name);
    Index& index = indexes_[static_cast<std::size_t>(topic)];
    const auto [entry, is_first] = index.try_emplace(Bytes(name));
    entry->second.emplace(session.id(), &session);
    if (is_first) {
        add_name(topic, name);
    }
}

void Notifications::unsubscribe(Session& session, Topic topic, ByteView name) {
    if (!session.subscriber().names(topic).contains(name)) {
        return;
    }
    Index& index = indexes_[static_cast<std::size_t>(topic)];
    const auto entry = index.find(name);
    entry->second.erase(session.id());
    if (entry->second.empty()) {
        index.erase(entry);
        remove_name(topic, name);
    }
    session.subscriber().remove(topic, name);  // last, since `name` may view its copy
}

void Notifications::unsubscribe_all(Session& session) {
    for (const Topic topic : kTopics) {
        const Subscriber::Names& names = session.subscriber().names(topic);
        while (!names.empty()) {
            unsubscribe(session, topic, *names.begin());
        }
    }
}

// ---- events ----

Feed::Listener::Progress Notifications::on_events(unsigned database,
                                                  std::span<const kv::WatchEvent> events) {
    const Database& of = databases_.at(database);
    const kv::WatchEvent& event = events.front();
    const bool is_rename = begins_with_rename(events);
    work_ = 1;
    if (event.kind == mvcc::Change::Kind::kPut) {
        if (makes_key(event)) {
            announce(of, EventClasses::kNew, "new", event.key);
        }
        if (is_rename) {
            announce(of, EventClasses::kGeneric, "rename_from", events[1].key);
        }
        announce_put(of, event);
    } else if (event.cause == Cause::kEvicted) {
        announce(of, EventClasses::kEvicted, "evicted", event.key);
    } else if (event.cause == Cause::kMovedOut) {
        announce(of, EventClasses::kGeneric, "move_from", event.key);
    } else if (event.kind == mvcc::Change::Kind::kDelete) {
        const bool is_moved = event.cause == Cause::kMovedFrom;
        announce(of, EventClasses::kGeneric, is_moved ? "rename_from" : "del", event.key);
    } else if (event.kind == mvcc::Change::Kind::kExpire) {
        announce(of, EventClasses::kExpired, "expired", event.key);
    }  // Redis has no event for FLUSHDB
    return {.events = is_rename ? 2U : 1U, .work = work_};
}

void Notifications::announce_put(const Database& database, const kv::WatchEvent& event) {
    const auto say = [&](char event_class, std::string_view name) {
        announce(database, event_class, name, event.key);
    };
    const bool expires = event.record.expires_at_ms != 0;
    switch (event.cause) {
        case Cause::kIncrement: say(EventClasses::kString, "incrby"); break;
        case Cause::kIncrementFloat: say(EventClasses::kString, "incrbyfloat"); break;
        case Cause::kAppend: say(EventClasses::kString, "append"); break;
        case Cause::kSetRange: say(EventClasses::kString, "setrange"); break;
        case Cause::kSetBit: say(EventClasses::kString, "setbit"); break;
        case Cause::kHyperLogLogAdd: say(EventClasses::kString, "pfadd"); break;
        case Cause::kSetExpiry: say(EventClasses::kGeneric, expires ? "expire" : "persist"); break;
        case Cause::kMovedTo: say(EventClasses::kGeneric, "rename_to"); break;
        case Cause::kCopiedTo: say(EventClasses::kGeneric, "copy_to"); break;
        case Cause::kMovedIn: say(EventClasses::kGeneric, "move_to"); break;
        case Cause::kRestored: say(EventClasses::kGeneric, "restore"); break;
        case Cause::kKeptExpiry: say(EventClasses::kString, "set"); break;
        case Cause::kDeletedPages: break;
        case Cause::kMovedFrom:
        case Cause::kMovedOut:
        case Cause::kEvicted:
        case Cause::kNone:
            if (mvcc::is_collection(event.record.kind)) {
                announce_collection(database, event);
                break;
            }
            say(EventClasses::kString, "set");
            if (expires) {
                say(EventClasses::kGeneric, "expire");
            }
            break;
    }
}

void Notifications::announce_collection(const Database& database, const kv::WatchEvent& event) {
    // A script can repeat a command millions of times.
    constexpr std::uint32_t kRepeatsMax = 10'000;
    const char of_type = event_class_of(event.record.kind);
    for (const collection::EventRun& run : collection::events_of(event.record.value)) {
        const char of_event =
            run.event == collection::Event::kRestore ? EventClasses::kGeneric : of_type;
        for (std::uint32_t i = 0; i < std::min(run.count, kRepeatsMax); ++i) {
            announce(database, of_event, collection::event_name(run.event), event.key);
            if (run.event == collection::Event::kXaddAndXtrim) {
                announce(database, of_event, event_name(collection::Event::kXtrim), event.key);
            }
        }
    }
}

void Notifications::announce(const Database& database,
                             char event_class,
                             std::string_view event,
                             ByteView key) {
    if (!classes_.has(event_class)) {
        return;
    }
    if (classes_.has(EventClasses::kOnKeyspace)) {
        channel_.assign(database.keyspace_prefix).append(key);
        publish(database, key, event);
    }
    if (classes_.has(EventClasses::kOnKeyevent)) {
        channel_.assign(database.keyevent_prefix).append(event);
        publish(database, key, key);
    }
}

// A session that a message disconnects leaves the index later, in on_closed().
void Notifications::publish(const Database& database, ByteView key, ByteView message) {
    constexpr std::size_t kBytesPerWork = 128;
    const std::size_t cost = 1 + ((channel_.size() + message.size()) / kBytesPerWork);
    const Index& channels = index(Topic::kChannel);
    const Index& patterns = index(Topic::kPattern);
    work_ += cost * (1 + patterns.size());
    if (const auto entry = channels.find(channel_); entry != channels.end()) {
        work_ += cost * entry->second.size();
        for (const auto& [id, session] : entry->second) {
            session->subscriber().deliver(database.keyspace, key, {"message", channel_, message});
        }
    }
    for (const auto& [pattern, sessions] : patterns) {
        if (!redis::glob_matches(pattern, channel_)) {
            continue;
        }
        work_ += cost * sessions.size();
        for (const auto& [id, session] : sessions) {
            session->subscriber().deliver(
                database.keyspace, key, {"pmessage", pattern, channel_, message});
        }
    }
}

// The end of its connection is the only way in which a Redis subscriber learns of a loss.
void Notifications::on_gap(unsigned database) {
    log_warning("keyspace events were lost; their Redis subscribers are disconnected",
                {{"database", database}});
    for (const Topic topic : {Topic::kChannel, Topic::kPattern}) {
        for (const auto& [name, sessions] : index(topic)) {
            if (!databases_.at(database).may_match(topic, name)) {
                continue;
            }
            for (const auto& [id, session] : sessions) {
                session->close_now();
            }
        }
    }
}

}  // namespace kvstore::resp
