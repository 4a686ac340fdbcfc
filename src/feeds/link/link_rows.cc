#include "feeds/link/link_rows.h"

#include <algorithm>
#include <map>
#include <utility>

#include "env/retry.h"
#include "feeds/base/shard_options.h"
#include "feeds/deliver/feed_actions.h"
#include "feeds/read/reader.h"
#include "kv/types/lineage.h"

namespace kvstore::feeds {
namespace {

Status check_beside(const LinkRecord& link, const LinkRecord& other) {
    const LinkDefinition& one = link.definition;
    const std::string named = "link '" + other.name + "'";
    if (other.peer == link.peer && other.peer_id != link.peer_id) {
        return {Code::kAlreadyExists,
                named + " is of another site that is also named '" + link.peer +
                    "'; give each site its own name with `kvstore site set`, or drop that link if "
                    "its site is gone"};
    }
    if (!one.overlaps(other.definition)) {
        return {};
    }
    if (other.peer == link.peer) {
        return {Code::kAlreadyExists,
                named + " already connects some of these keys with site '" + link.peer +
                    "'; to replace it, run `kvstore link drop " + other.name +
                    "` first, or else use another prefix"};
    }
    const bool has_copy =
        one.direction == Direction::kPull || other.definition.direction == Direction::kPull;
    if (has_copy && one.receives() && other.definition.receives()) {
        return {Code::kInvalidArgument,
                named +
                    " also writes to some of these keys, and a one-way copy can have only one "
                    "source; use another prefix"};
    }
    return {};
}

// Every change of the rules writes the site's row, so two changes never overlap.
void note_new_rules(metadata::Transaction& rows, const std::string& keyspace) {
    SiteRecord site = load_site(rows);
    ++site.rules_version;
    store_site(rows, site);
    rows.set(Bytes(kv::kLinkedRowPrefix) + keyspace,
             links_in(rows, keyspace).empty() ? std::nullopt : std::optional(Bytes()));
}

async::Task<Status> apply_rules_once(Shared* shared, const std::string* name) {
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
    const Bytes rules = encode_fields(rules_of(rows, *name));
    co_return co_await set_shard_option(&shared->kv, *name, mvcc::kLinksOption, rules);
}

async::Task<Status> stop_replaced(Shared* shared, const LinkRecord* seen) {
    Callback<Status(LinkRecord&)> stop = [seen](LinkRecord& link) {
        if (link.origin == seen->origin) {
            link.origin = {};
        }
        if (link.origin == Origin() && link.owner) {
            link.owner->stage = LinkOwner::Stage::kWasRestored;
            link.owner->failure = replaced_keyspace_status();
            link.owner->worker = 0;
        }
        return Status();
    };
    const Result<LinkRecord> stopped = co_await shared->rows.update(seen->name, std::move(stop));
    co_return stopped.status();
}

}  // namespace

Origin origin_of(const kv::Kv& kv, const kv::Keyspace& keyspace) {
    return {.cluster = kv.options().cluster_id,
            .run = kv.options().run,
            .keyspace = keyspace.info().shard};
}

FeedDefinition feed_of(const LinkDefinition& link) {
    FeedDefinition feed{.keyspace = link.keyspace, .prefix = link.prefix};
    feed.hold = std::min(feed.hold, link.keep_deletes / 2);
    return feed;
}

std::vector<LinkRecord> links_in(const metadata::Transaction& rows, const std::string& keyspace) {
    std::vector<LinkRecord> links = rows.load_all<LinkRecord>();
    std::erase_if(links, [&keyspace](const LinkRecord& link) {
        return link.is_dropped || link.definition.keyspace != keyspace;
    });
    return links;
}

mvcc::LinkRules rules_of(const metadata::Transaction& rows, const std::string& keyspace) {
    std::vector<mvcc::LinkedRange> ranges;
    std::vector<Bytes> ordered_copies;
    for (const LinkRecord& link : links_in(rows, keyspace)) {
        if (link.is_ordered_copy()) {
            ordered_copies.push_back(link.definition.prefix);
        }
        security::KeyRange range = link.definition.range();
        ranges.push_back({.from = std::move(range.from),
                          .to = std::move(range.to),
                          .is_two_way = link.definition.direction == Direction::kBoth,
                          .source = link.definition.sends() ? "" : link.peer});
    }
    std::ranges::sort(ordered_copies);
    const SiteRecord site = load_site(rows);
    return {.version = site.rules_version,
            .site = site.name,
            .ranges = mvcc::LinkRules::combine(ranges),
            .ordered_copies = std::move(ordered_copies)};
}

void set_ordered(metadata::Transaction& rows, LinkRecord& link, bool is_ordered) {
    if (std::exchange(link.is_ordered, is_ordered) != is_ordered && !link.definition.sends()) {
        note_new_rules(rows, link.definition.keyspace);
    }
}

async::Task<Result<kv::KeyspaceHandle>> find_link_keyspace(kv::Kv* kv, std::string name) {
    KVSTORE_CO_TRY(kv::KeyspaceHandle keyspace, co_await find_feed_keyspace(kv, name));
    const kv::KeyspaceOptions& options = keyspace->info().options;
    if (options.cache.is_on() || options.serves_etcd) {
        co_return Status(Code::kInvalidArgument,
                         "keyspace '" + name +
                             (options.serves_etcd ? "' serves the etcd API" : "' is a cache") +
                             ", so it cannot be linked; a feed can read it");
    }
    co_return keyspace;
}

Status check_sites(const SiteRecord& own, const std::string& other) {
    if (own.name.empty()) {
        return {Code::kInvalidArgument,
                "the cluster has no site name; run `kvstore site set NAME` there"};
    }
    if (own.name == other) {
        return {Code::kInvalidArgument,
                "both sites are named '" + other +
                    "'; give each its own name with `kvstore site set`, and check that the URL is "
                    "not that of this cluster"};
    }
    return {};
}

Status check_new_link(const metadata::Transaction& rows, const LinkRecord& link) {
    KVSTORE_TRY_OK(check_sites(load_site(rows), link.peer));
    const std::vector<LinkRecord> others = rows.load_all<LinkRecord>();
    if (others.size() >= kLinksMax) {
        return {Code::kTooLarge,
                "a cluster has at most " + std::to_string(kLinksMax) +
                    " links; a dropped one counts until its --keep-deletes has passed"};
    }
    for (const LinkRecord& other : others) {
        if (other.name == link.name) {
            return {Code::kAlreadyExists,
                    "link '" + link.name + "' exists already; run `kvstore link drop " + link.name +
                        "` there, or choose another name"};
        }
        KVSTORE_TRY_OK(other.is_dropped ? Status() : check_beside(link, other));
    }
    for (const FeedRecord& feed : rows.load_all<FeedRecord>()) {
        KVSTORE_TRY_OK(check_sees_elements(feed.name, feed.definition, link));
    }
    return {};
}

async::Task<Status> check_target_is_empty(Shared* shared,
                                          kv::KeyspaceHandle keyspace,
                                          LinkRecord link) {
    if (link.definition.sends()) {
        co_return Status();
    }
    security::KeyRange range = link.definition.range();
    mvcc::ScanRequest first{
        .from = std::move(range.from), .to = std::move(range.to), .keys_only = true, .limit = 1};
    const kv::CallContext context{.deadline = shared->kv.deadline_after(kCallTimeout)};
    for (bool has_more = true; has_more;) {
        KVSTORE_CO_TRY(mvcc::ScanPage page,
                       co_await shared->kv.reads().scan(context, keyspace, first));
        if (!page.rows.empty()) {
            co_return state_conflict(
                "the prefix already has keys, which a copy from site '" + link.peer +
                "' would delete or overwrite; use an empty prefix, or accept that with --replace");
        }
        has_more = page.has_more;
        first.from = std::move(page.next);
    }
    co_return Status();
}

async::Task<Status> add_link(Shared* shared, LinkRecord link, bool replaces) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&shared->kv, link.definition.keyspace));
    link.origin = origin_of(shared->kv, *keyspace);
    link.contact_ms = shared->kv.now_ms();
    if (!replaces) {
        KVSTORE_CO_TRY_OK(co_await check_target_is_empty(shared, keyspace, link));
    }
    metadata::Edit add = [&link](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY_OK(check_new_link(rows, link));
        rows.store(link);
        note_new_rules(rows, link.definition.keyspace);
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await shared->rows.change(std::move(add), RowStore::Content::kDefinition));
    const Status applied = co_await apply_rules(shared, link.definition.keyspace);
    co_return applied.ok() ? applied : applied.with_unknown_effect();
}

async::Task<Status> apply_rules(Shared* shared, std::string keyspace) {
    env::Retry retry(shared->env(), {.deadline = shared->kv.deadline_after(kCallTimeout)});
    for (;;) {
        const Status applied = co_await apply_rules_once(shared, &keyspace);
        const bool tries_again = co_await retry.wait_if(applied.code() == Code::kMoved);
        if (!tries_again) {
            co_return without_move(applied);
        }
    }
}

async::Task<Status> remove_link(Shared* shared, std::string name) {
    LinkRecord link;
    metadata::Edit remove = [&](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(link, rows.load<LinkRecord>(name));
        rows.erase<LinkRecord>(name);
        rows.erase<FeedRecord>(link.feed_name());
        rows.store(LinkRecord{.name = "~" + std::to_string(load_site(rows).rules_version),
                              .definition = link.definition,
                              .contact_ms = shared->kv.now_ms(),
                              .is_dropped = true});
        note_new_rules(rows, link.definition.keyspace);
        return {};
    };
    KVSTORE_CO_TRY_OK(
        co_await shared->rows.change(std::move(remove), RowStore::Content::kDefinition));
    // After a failure, keep_rules() applies them.
    const Status applied = co_await apply_rules(shared, link.definition.keyspace);
    co_return applied.ok() ? applied : applied.with_unknown_effect();
}

Status replaced_keyspace_status() {
    return {Code::kConflict,
            "this site's keyspace was restored or recovered, or has lost its data"};
}

async::Task<void> keep_rules(Shared* shared, env::Worker* stop) {
    constexpr Duration kInterval = std::chrono::milliseconds(250);
    kv::Kv& kv = shared->kv;
    // By keyspace: its origin and the version of the rules when they were last applied.
    std::map<std::string, std::pair<Origin, std::uint64_t>> applied;
    MapVersion done;
    for (bool goes_on = true; goes_on;) {
        const MapVersion version = kv.view()->rows.version;
        const metadata::Transaction rows = shared->rows.known();
        Status all;
        for (const LinkRecord& link :
             version != done ? rows.load_all<LinkRecord>() : std::vector<LinkRecord>()) {
            const kv::KeyspaceHandle keyspace = kv.keyspaces().find(link.definition.keyspace);
            if (keyspace == nullptr || !all.ok()) {
                continue;
            }
            const std::pair now(origin_of(kv, *keyspace), load_site(rows).rules_version);
            if (applied[link.definition.keyspace] != now) {
                all = co_await apply_rules(shared, link.definition.keyspace);
                applied[link.definition.keyspace] = all.ok() ? now : decltype(now)();
            }
            if (all.ok() && !link.is_dropped && link.origin != now.first &&
                link.origin != Origin()) {
                all = co_await stop_replaced(shared, &link);
            }
        }
        done = all.ok() ? version : done;
        goes_on = co_await stop->sleep(kInterval);
    }
}

std::optional<RangeRevisions> revisions_at(kv::Kv& kv, const FeedPosition& position) {
    std::map<Bytes, Revision> parts;
    for (const auto& [id, revision] : position.needed()) {
        const cluster::ShardRecord* const shard = kv.view()->map->find(id);
        if (shard == nullptr) {
            return std::nullopt;
        }
        const auto [part, is_new] = parts.emplace(shard->range_start, revision);
        part->second = std::min(part->second, revision);
    }
    return RangeRevisions{.parts = {parts.begin(), parts.end()}};
}

async::Task<Result<RangeRevisions>> current_revisions(kv::Kv* kv, LinkDefinition link) {
    KVSTORE_CO_TRY(const FeedPosition now, co_await start_position(kv, feed_of(link), Start::kNow));
    std::optional<RangeRevisions> revisions = revisions_at(*kv, now);
    if (!revisions) {
        co_return without_move(mvcc::moved_status());
    }
    co_return *std::move(revisions);
}

}  // namespace kvstore::feeds
