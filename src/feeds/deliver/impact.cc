#include "feeds/deliver/impact.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <boost/json/object.hpp>

#include "feeds/deliver/feed_actions.h"
#include "kv/catalog/keyspace_markers.h"
#include "kv/types/lineage.h"

namespace kvstore::feeds {
namespace {

using ActionKind = Action::Kind;

Breakage broken_feed(const FeedRecord& feed, std::string reason, const std::string& first = "") {
    return {.name = feed.name,
            .reason = std::move(reason),
            .remedy = first + "run `kvstore feed reset " + feed.name +
                      "`, which sends its reader a new copy"};
}

Breakage uncertain(Breakage breakage) {
    breakage.is_certain = false;
    return breakage;
}

// Requires: the feed is of the action's keyspace, and not of a link.
std::optional<Breakage> judge_keyspace_action(const FeedRecord& feed, const Action& action) {
    const std::string keyspace = "keyspace '" + feed.definition.keyspace + "'";
    switch (action.kind) {
        case ActionKind::kDropKeyspace:
            return broken_feed(
                feed,
                keyspace + " is dropped",
                "run `kvstore feed drop " + feed.name + "`; or create the keyspace again, and ");
        case ActionKind::kDisableHistory:
            return broken_feed(feed, keyspace + " keeps no history", "turn history on again, and ");
        case ActionKind::kReplace:
            return action.keyspace.empty()
                       ? uncertain(
                             broken_feed(feed, keyspace + " is replaced, if the backup has it"))
                       : broken_feed(feed, keyspace + " is replaced");
        case ActionKind::kRestore:
            return uncertain(
                broken_feed(feed, keyspace + " is replaced, if it is empty and the backup has it"));
        case ActionKind::kRecover: return broken_feed(feed, "a recovery drops all history");
        case ActionKind::kErase:
        case ActionKind::kRemoveLogin: break;
    }
    return std::nullopt;
}

std::optional<Breakage> judge_feed(const FeedRecord& feed, const Action& action) {
    if (feed.is_of_link() || feed.is_lost()) {
        return std::nullopt;
    }
    if (action.kind != ActionKind::kRemoveLogin) {
        return action.keyspace.empty() || action.keyspace == feed.definition.keyspace
                   ? judge_keyspace_action(feed, action)
                   : std::nullopt;
    }
    const std::string resume = "run `kvstore feed resume " + feed.name;
    if (feed.definition.webhook && feed.sender.label() == action.login) {
        return Breakage{.name = feed.name,
                        .reason = "its webhook reads the keys as '" + action.login + "'",
                        .remedy = resume + "` as another user who may read them"};
    }
    if (!feed.definition.webhook && feed.definition.reader == action.login) {
        return Breakage{.name = feed.name,
                        .reason = "only '" + action.login + "' may read it",
                        .remedy = resume + " --reader NAME`"};
    }
    return std::nullopt;
}

std::optional<Breakage> judge_link(const LinkRecord& link, const Action& action) {
    if (link.is_dropped) {
        return std::nullopt;
    }
    const std::string own_name = link.name_at_owner();
    const std::string where = link.owner ? "" : " on site '" + link.peer + "'";
    Breakage broken{.kind = Breakage::Kind::kLink,
                    .name = link.name,
                    .remedy = "run `kvstore link rejoin " + own_name + "`" + where +
                              (link.definition.direction == Direction::kBoth
                                   ? "; its options decide which site's data counts"
                                   : "; the copy then becomes equal to its source")};
    const bool is_named = action.keyspace == link.definition.keyspace;
    if (action.kind == ActionKind::kRecover) {
        broken.reason = "a recovery may lose writes that the sites have exchanged";
    } else if ((action.kind == ActionKind::kReplace || action.kind == ActionKind::kRestore) &&
               (is_named || action.keyspace.empty())) {
        broken.is_certain = is_named && action.kind == ActionKind::kReplace;
        broken.reason = "keyspace '" + link.definition.keyspace + "' is replaced";
        if (!broken.is_certain) {
            broken.reason += action.kind == ActionKind::kReplace
                                 ? ", if the backup has it"
                                 : ", if it is empty and the backup has it";
        }
    } else if (action.kind == ActionKind::kRemoveLogin && action.may_link && !link.owner) {
        broken.is_certain = false;
        broken.reason = "site '" + link.peer + "' may log in as '" + action.login + "'";
        broken.remedy = "run `kvstore link resume " + own_name + "` with another key" + where;
    } else {
        return std::nullopt;
    }
    return broken;
}

// A closed shard of the keyspace is removed, wherever its keys are.
bool needs_erased_shard(const FeedRecord& feed, const kv::Keyspace& keyspace, const Bytes& prefix) {
    std::vector<kv::ShardHandle> erased = keyspace.overlapping(prefix, prefix_end(prefix));
    erased.insert(erased.end(), keyspace.closed_shards().begin(), keyspace.closed_shards().end());
    return std::ranges::any_of(feed.pin.places, [&erased](const auto& place) {
        return std::ranges::count(erased, place.first, [](const kv::ShardHandle& shard) {
                   return shard->id();
               }) > 0;
    });
}

std::optional<Breakage> judge_erasure(const FeedRecord& feed,
                                      const metadata::Transaction& rows,
                                      const Bytes& prefix) {
    const security::KeyRange range = feed.definition.range();
    const bool gets_deletes = kv::overlaps(range.from, range.to, prefix, prefix_end(prefix));
    // The server itself delivers the deletes over a healthy link or webhook.
    bool is_delivered = feed.definition.webhook && feed.failure.ok() && !feed.is_paused;
    if (feed.is_of_link()) {
        const Result<LinkRecord> link =
            rows.load<LinkRecord>(std::string_view(feed.name).substr(kLinkFeedPrefix.size()));
        is_delivered =
            link.ok() && (link->owner ? !link->owner->is_paused && link->owner->failure.ok()
                                      : !link->is_paused_by_owner);
    }
    const bool has_unread = feed.oldest_ms != 0 || feed.is_copying;
    if (feed.is_lost() || (!has_unread && (!gets_deletes || is_delivered))) {
        return std::nullopt;
    }
    Breakage broken = uncertain(erased_feed(feed));
    broken.reason =
        std::string(has_unread ? "it has unread changes" : "it has to read the deletes") +
        ", and the erasure drops their history unless it catches up within 35 seconds";
    return broken;
}

}  // namespace

boost::json::array breakages_json(std::span<const Breakage> breakages) {
    boost::json::array list;
    for (const Breakage& broken : breakages) {
        list.push_back(boost::json::object{{"kind", broken.noun()},
                                           {"name", broken.name},
                                           {"certain", broken.is_certain},
                                           {"reason", broken.reason},
                                           {"remedy", broken.remedy}});
    }
    return list;
}

std::vector<Breakage> list_breakages(const metadata::Transaction& rows, const Action& action) {
    std::vector<Breakage> found;
    for (const FeedRecord& feed : rows.load_all<FeedRecord>()) {
        if (std::optional<Breakage> broken = judge_feed(feed, action)) {
            found.push_back(*std::move(broken));
        }
    }
    for (const LinkRecord& link : rows.load_all<LinkRecord>()) {
        if (std::optional<Breakage> broken = judge_link(link, action)) {
            found.push_back(*std::move(broken));
        }
    }
    return found;
}

async::Task<Result<std::vector<Breakage>>> find_breakages(Shared* shared, Action action) {
    if (shared->kv.level() < mvcc::kLinkLevel) {
        co_return std::vector<Breakage>();
    }
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
    if (action.kind == ActionKind::kDropKeyspace || action.kind == ActionKind::kDisableHistory) {
        KVSTORE_CO_TRY_OK(kv::check_is_not_linked(
            rows,
            action.keyspace,
            action.kind == ActionKind::kDropKeyspace ? "cannot be dropped" : "needs history"));
    }
    const kv::KeyspaceHandle keyspace = shared->kv.keyspaces().find(action.keyspace);
    if (action.kind != ActionKind::kErase || keyspace == nullptr) {
        co_return list_breakages(rows, action);
    }
    std::vector<FeedRecord> feeds = rows.load_all<FeedRecord>();
    std::erase_if(feeds, [&](const FeedRecord& feed) {
        return !needs_erased_shard(feed, *keyspace, action.prefix);
    });
    co_await examine_feeds(shared, &feeds, /*advances=*/false);
    std::vector<Breakage> found;
    for (const FeedRecord& feed : feeds) {
        if (std::optional<Breakage> broken = judge_erasure(feed, rows, action.prefix)) {
            found.push_back(*std::move(broken));
        }
    }
    co_return found;
}

Breakage erased_feed(const FeedRecord& feed) {
    Breakage broken = broken_feed(feed, "the erasure dropped the history of its unread changes");
    if (feed.is_of_link()) {
        broken.kind = Breakage::Kind::kLink;
        broken.name = feed.name.substr(kLinkFeedPrefix.size());
        broken.remedy =
            "let it copy its prefix again; if `kvstore link list` shows needs-rejoin, run `kvstore "
            "link rejoin`";
    }
    return broken;
}

async::Task<std::vector<Breakage>> find_erased_feeds(Shared* shared,
                                                     std::vector<FeedRecord> before) {
    std::erase_if(before, [](const FeedRecord& feed) { return feed.is_lost(); });
    std::vector<FeedRecord> now = before;
    co_await examine_feeds(shared, &now, /*advances=*/false);
    std::vector<Breakage> found;
    for (std::size_t i = 0; i < now.size(); ++i) {
        // A link may have begun its rejoin already.
        if (now[i].is_lost() ||
            (now[i].is_of_link() && now[i].generation != before[i].generation)) {
            found.push_back(erased_feed(now[i]));
        }
    }
    co_return found;
}

}  // namespace kvstore::feeds
