#include "feeds/link/link_actions.h"

#include <algorithm>
#include <utility>

#include "base/upgrade/feature.h"
#include "feeds/link/link_rows.h"
#include "feeds/link/remote_site.h"
#include "feeds/link/two_way_check.h"
#include "feeds/link/worker.h"
#include "feeds/read/reader.h"

namespace kvstore::feeds {
namespace {

using Stage = LinkOwner::Stage;

constexpr Duration kPageTime = std::chrono::seconds(3);
constexpr Duration kWaitPoll = std::chrono::milliseconds(50);
constexpr Duration kNotifyTimeout = std::chrono::seconds(5);
constexpr std::size_t kComparedKeys = 8'000;
constexpr std::size_t kDifferencesMax = 1'000;

Status check_is_owned(const LinkRecord& link) {
    return link.owner ? Status()
                      : state_conflict("site '" + link.peer + "' owns link '" + link.name +
                                       "'; run the command there, with the name '" +
                                       link.name_at_owner() + "'");
}

bool is_same_link(const LinkRecord& link,
                  const LinkDefinition& definition,
                  const LinkOwner& owner) {
    return link.definition == definition && link.owner && link.owner->remote == owner.remote &&
           link.owner->remote_keyspace == owner.remote_keyspace &&
           (link.owner->takes_remote || !owner.takes_remote);
}

Status check_rejoin(const LinkRecord& link, Stage stage, Rejoin how) {
    if (link.definition.direction != Direction::kBoth && how != Rejoin::kSendUnsent &&
        (how == Rejoin::kTakeRemote) != link.definition.receives()) {
        return {Code::kInvalidArgument,
                "a rejoin makes the target of a one-way link equal to its source, which is the "
                "opposite of that option; leave it out"};
    }
    if (link.definition.direction == Direction::kBoth && stage == Stage::kWasRestored &&
        how == Rejoin::kSendUnsent) {
        return {Code::kInvalidArgument,
                "a site has lost data that the link had exchanged; give --take-remote to make this "
                "site equal to the remote one, --take-local for the opposite, or --send-all to "
                "keep the newest of both"};
    }
    return {};
}

Status check_is_running(const LinkRecord& link, const LinkOwner& owner) {
    if (owner.is_paused || owner.needs_rejoin()) {
        return state_conflict("link '" + link.name +
                              (owner.needs_rejoin() ? "' is stopped; run `kvstore link rejoin "
                                                    : "' is paused; run `kvstore link resume ") +
                              link.name + "`");
    }
    return {};
}

// Suspends: until a worker of this serial or a later one has caught up.
async::Task<Status> wait_until_synced(Shared* shared,
                                      const LinkRecord* link,
                                      async::Deadline deadline,
                                      env::Worker* stop) {
    const std::uint64_t serial = link->owner.value_or(LinkOwner()).serial;
    for (;;) {
        const metadata::Transaction rows = shared->rows.known();
        KVSTORE_CO_TRY(const LinkRecord now, rows.load<LinkRecord>(link->name));
        const LinkOwner owner = now.owner.value_or(LinkOwner());
        if (now.id == link->id && owner.synced_serial >= serial) {
            co_return Status();
        }
        KVSTORE_CO_TRY_OK(owner.serial >= serial ? check_is_running(now, owner) : Status());
        if (deadline.has_passed(shared->env().clock.now())) {
            const Status failure = without_key(owner.failure);
            co_return Status(Code::kDeadlineExceeded,
                             "link '" + link->name + "' has not caught up yet" +
                                 (failure.ok() ? "" : ": " + std::string(failure.message())));
        }
        const bool goes_on = co_await stop->sleep(kWaitPoll);
        KVSTORE_CO_TRY_OK(goes_on ? Status() : kv::stopping_status());
    }
}

// For a change that holds whether or not the remote site learns of it.
async::Task<Status> notify_remote(Shared* shared,
                                  const LinkRecord* link,
                                  Request::Kind kind,
                                  env::Worker* stop) {
    env::Worker timeout(shared->env());
    const env::Worker::StopListener listener(*stop, [&timeout] { timeout.request_stop(); });
    env::Timer timer(shared->env().clock);
    timer.start(shared->env().clock.now() + kNotifyTimeout, [&timeout] { timeout.request_stop(); });
    KVSTORE_CO_TRY(const auto remote, co_await RemoteSite::open(shared, link, &timeout));
    const Request request = remote->request(kind);
    const Result<Reply> reply = co_await remote->call(&request);
    co_return reply.status().code() == Code::kNotFound ? Status() : reply.status();
}

// The caller must not take the other site's refusal for one of its own credentials.
Status refusal_of(const Status& failed_check) {
    return {kv::is_outage(failed_check) ? Code::kUnavailable : Code::kInvalidArgument,
            std::string(failed_check.message())};
}

// Returns: the reply of the remote site.
async::Task<Result<Reply>> check_both_sites(Shared* shared,
                                            const LinkRecord* link,
                                            env::Worker* stop) {
    KVSTORE_CO_TRY(const auto remote, co_await RemoteSite::open(shared, link, stop));
    const Status local = co_await check_local_strings(shared, link->definition, stop);
    KVSTORE_CO_TRY_OK(local.code() == Code::kWrongType ? refusal_of(local) : local);
    Result<Reply> reply = co_await check_remote_site(remote.get());
    KVSTORE_CO_TRY_OK(reply.ok() ? Status() : refusal_of(reply.status()));
    co_return reply;
}

// Whether its worker is searching for collections, or is removing it because of one.
bool is_being_admitted(const LinkRecord& link) {
    return link.definition.direction == Direction::kBoth && link.owner && !link.owner->replaces &&
           !link.owner->is_paused &&
           (link.owner->failure.ok() || link.owner->failure.code() == Code::kWrongType);
}

// Suspends: while the link is being admitted, for at most kCallTimeout.
// Errors:   kInvalidArgument: the link was removed.
async::Task<Status> wait_until_admitted(Shared* shared, const LinkRecord* link, env::Worker* stop) {
    const async::Deadline deadline = shared->kv.deadline_after(kCallTimeout);
    Result<LinkRecord> now = *link;
    while (now.ok()) {
        if (!is_being_admitted(*now) || stop->is_stopping() ||
            deadline.has_passed(shared->env().clock.now())) {
            co_return Status();
        }
        co_await stop->sleep(kWaitPoll);
        const Result<metadata::Transaction> rows = co_await shared->rows.load();
        if (rows.ok()) {
            now = rows->load<LinkRecord>(link->name);
        }
    }
    // The worker may not have made the collection writable again yet.
    KVSTORE_CO_TRY_OK(co_await apply_rules(shared, link->definition.keyspace));
    const Result<Reply> checked = co_await check_both_sites(shared, link, stop);
    KVSTORE_CO_TRY_OK(checked.status());
    co_return Status(
        Code::kInvalidArgument,
        "link '" + link->name +
            "' was dropped, or its prefix had a collection, while it was being created; "
            "a two-way link copies only strings");
}

// Compares one range from `result->next` on, and adds it to `result`.
// Returns: the reply of the remote site.
async::Task<Result<Reply>> compare_next(kv::Kv* kv,
                                        RemoteSite* remote,
                                        const LinkDefinition* link,
                                        bool wants_inventory,
                                        Comparison* result) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(kv, link->keyspace));
    const HashedRange range{.from = result->next.value_or(KeyPlace()),
                            .to = {.key = link->range().to},
                            .has_details = result->has_details,
                            .limit = kComparedKeys};
    KVSTORE_CO_TRY(HashedPage own, co_await hash_keys(kv, keyspace, range));
    const KeyPlace to = own.next.value_or(range.to);
    Request request = remote->request(Request::Kind::kCompare);
    request.chunk = {.from = range.from.key, .to = to.key};
    request.sum = own.sum();
    if (range.has_details) {
        request.details = {.from_page = range.from.page,
                           .to_page = to.page,
                           .date_sum = own.date_sum(),
                           .wants_inventory = wants_inventory};
    }
    Result<Reply> reply = co_await remote->call(&request);
    if (!reply.ok()) {
        co_return Status(Code::kUnavailable, std::string(reply.status().message()));
    }
    result->next = own.next;
    if (const std::optional<Bytes>& end = reply->next) {
        result->next = {.key = *end};
        std::erase_if(own.keys, [&end](const HashedKey& each) { return each.key >= *end; });
    }
    const bool continues_key =
        range.from.page != 0 && !own.keys.empty() && own.keys.front().key == range.from.key;
    result->compared_count += own.keys.size() - (continues_key ? 1 : 0);
    if (!reply->is_equal) {
        std::ranges::move(differences_of(own.keys, *reply),
                          std::back_inserter(result->differences));
    }
    // The rest of a collection that differs is of no interest.
    if (result->next && !result->differences.empty() &&
        result->differences.back().key == result->next->key) {
        result->next = {.key = result->next->key + '\0'};
    }
    co_return reply;
}

}  // namespace

async::Task<Result<SiteRecord>> set_site(Shared* shared, std::string name) {
    KVSTORE_CO_TRY_OK(check_name("site", name));
    KVSTORE_CO_TRY_OK(check_feature(features::kFeeds, shared->kv.level()));
    SiteRecord site;
    metadata::Edit rename = [&](metadata::Transaction& rows) -> Status {
        site = load_site(rows);
        if (site.name == name) {
            return {};
        }
        if (!std::ranges::all_of(rows.load_all<LinkRecord>(), &LinkRecord::is_dropped)) {
            return state_conflict("site '" + site.name +
                                  "' has links; drop them before renaming it");
        }
        site.name = name;
        site.id = shared->env().entropy.next() | 1U;
        store_site(rows, site);
        return {};
    };
    KVSTORE_CO_TRY_OK(
        co_await shared->rows.change(std::move(rename), RowStore::Content::kDefinition));
    co_return site;
}

async::Task<Result<LinkRecord>> create_link(Shared* shared,
                                            std::string name,
                                            LinkDefinition definition,
                                            LinkOwner owner,
                                            Rejoin how,
                                            env::Worker* stop) {
    KVSTORE_CO_TRY_OK(check_name("link", name));
    const bool takes_local = how == Rejoin::kTakeLocal;
    owner.takes_remote = how == Rejoin::kTakeRemote;
    KVSTORE_CO_TRY_OK(takes_local ? check_feature(features::kTakeLocal, shared->kv.level())
                                  : Status());
    if (definition.prefix.size() > kPrefixBytesMax) {
        co_return Status(Code::kTooLarge, "the prefix of a link has at most 1 KiB");
    }
    const auto keyspace = co_await find_link_keyspace(&shared->kv, definition.keyspace);
    KVSTORE_CO_TRY_OK(keyspace.status());
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
    if (Result<LinkRecord> old = rows.load<LinkRecord>(name);
        old.ok() && is_same_link(*old, definition, owner) && (old->takes_local || !takes_local)) {
        KVSTORE_CO_TRY_OK(co_await wait_until_admitted(shared, &*old, stop));
        co_return old;
    }
    LinkRecord link{.name = name,
                    .id = shared->env().entropy.next() | 1U,
                    .definition = std::move(definition),
                    .rejoin_count = 1,
                    .owner = owner};
    KVSTORE_CO_TRY_OK(check_sites(load_site(rows), /*other=*/""));
    KVSTORE_CO_TRY_OK(rows.load<LinkRecord>(name).ok() ? check_new_link(rows, link) : Status());
    KVSTORE_CO_TRY(const Reply reply, co_await check_both_sites(shared, &link, stop));
    link.peer = reply.site;
    link.peer_id = reply.site_id;
    link.contact_ms = shared->kv.now_ms();
    if (takes_local || owner.takes_remote) {
        KVSTORE_CO_TRY(owner.sent, co_await current_revisions(&shared->kv, link.definition));
        owner.is_pulling_copy = true;
        link.owner = owner;
        link.takes_local = takes_local;
    }
    KVSTORE_CO_TRY_OK(co_await add_link(shared, link, owner.replaces));
    KVSTORE_CO_TRY_OK(co_await wait_until_admitted(shared, &link, stop));
    co_return link;
}

async::Task<Result<LinkRecord>> change_link(Shared* shared,
                                            std::string name,
                                            Callback<Status(LinkRecord&, LinkOwner&)> edit) {
    Callback<Status(LinkRecord&)> restart = [&edit](LinkRecord& link) -> Status {
        if (!link.owner) {
            return check_is_owned(link);
        }
        ++link.owner->serial;
        link.owner->worker = 0;
        return edit(link, *link.owner);
    };
    co_return co_await shared->rows.update(std::move(name), std::move(restart));
}

async::Task<Result<LinkRecord>> pause_link(Shared* shared, std::string name, env::Worker* stop) {
    Callback<Status(LinkRecord&, LinkOwner&)> pause = [](LinkRecord& /*link*/, LinkOwner& owner) {
        owner.is_paused = true;
        return Status();
    };
    KVSTORE_CO_TRY(LinkRecord link,
                   co_await change_link(shared, std::move(name), std::move(pause)));
    // A copy of this site must not speak for the original. Without the call, the link becomes `silent`.
    if (link.owner && link.owner->stage != Stage::kWasRestored) {
        static_cast<void>(co_await notify_remote(shared, &link, Request::Kind::kPause, stop));
    }
    co_return link;
}

async::Task<Result<LinkRecord>> rejoin_link(Shared* shared, std::string name, Rejoin how) {
    KVSTORE_CO_TRY(const LinkRecord old, co_await shared->rows.load<LinkRecord>(name));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&shared->kv, old.definition.keyspace));
    const Origin origin = origin_of(shared->kv, *keyspace);
    const bool takes_local =
        how == Rejoin::kTakeLocal && old.definition.direction == Direction::kBoth;
    KVSTORE_CO_TRY_OK(takes_local ? check_feature(features::kTakeLocal, shared->kv.level())
                                  : Status());
    KVSTORE_CO_TRY(const RangeRevisions present,
                   co_await current_revisions(&shared->kv, old.definition));
    Callback<Status(LinkRecord&, LinkOwner&)> rejoin = [&](LinkRecord& link, LinkOwner& owner) {
        const Stage stage = link.origin != origin ? Stage::kWasRestored : owner.stage;
        KVSTORE_TRY_OK(check_rejoin(link, stage, how));
        begin_rejoin(link);
        // The remote site may have a higher count, which this one has forgotten.
        link.rejoin_count = shared->env().entropy.next() >> 1U;
        link.origin = origin;
        // Without either option, only the check of the tokens protects a two-way link's data.
        owner.is_reset =
            how != Rejoin::kSendUnsent || link.definition.direction != Direction::kBoth;
        if (how != Rejoin::kSendUnsent) {
            owner.takes_remote = how == Rejoin::kTakeRemote;
            link.takes_local = takes_local;
            // Old keys that are sent as they are would lose against the remote site's later ones.
            owner.sent = owner.takes_remote || takes_local ? present : RangeRevisions();
        }
        owner.is_pulling_copy = link.definition.receives();
        owner.is_paused = false;
        owner.failure = {};
        return Status();
    };
    co_return co_await change_link(shared, std::move(name), std::move(rejoin));
}

async::Task<Result<Dropped>> drop_link(Shared* shared, std::string name, env::Worker* stop) {
    KVSTORE_CO_TRY(const LinkRecord link, co_await shared->rows.load<LinkRecord>(name));
    KVSTORE_CO_TRY_OK(co_await remove_link(shared, name));
    if (!link.owner) {
        co_return Dropped{.remote = {Code::kUnavailable, "only its owner can call the other site"}};
    }
    // A copy of this site must not end the link of the original.
    if (link.owner->stage == Stage::kWasRestored) {
        co_return Dropped{.remote = {Code::kUnavailable, "a site was restored or copied"}};
    }
    Status left = co_await notify_remote(shared, &link, Request::Kind::kLeave, stop);
    co_return Dropped{.remote = std::move(left)};
}

async::Task<Status> wait_for_link(Shared* shared,
                                  std::string name,
                                  Duration timeout,
                                  env::Worker* stop) {
    const async::Deadline deadline = shared->kv.deadline_after(timeout);
    KVSTORE_CO_TRY(LinkRecord link, co_await shared->rows.load<LinkRecord>(name));
    KVSTORE_CO_TRY_OK(check_is_owned(link));
    // A worker that has yet to catch up is not disturbed, or frequent calls could hold it back.
    KVSTORE_CO_TRY_OK(co_await wait_until_synced(shared, &link, deadline, stop));
    KVSTORE_CO_TRY(link, co_await change_link(shared, name, &check_is_running));
    co_return co_await wait_until_synced(shared, &link, deadline, stop);
}

async::Task<Result<Comparison>> verify_link(Shared* shared,
                                            const kv::CallContext* caller,
                                            LinkRecord link,
                                            KeyPlace from,
                                            env::Worker* stop) {
    KVSTORE_CO_TRY_OK(check_is_owned(link));
    KVSTORE_CO_TRY(const auto remote, co_await RemoteSite::open(shared, &link, stop));
    const bool is_start = from.key == link.definition.prefix && from.page == 0;
    Comparison result{
        .differences = {}, .next = from, .has_details = link.peer_level >= kCompareDetailsLevel};
    const async::Deadline until = shared->kv.deadline_after(kPageTime);
    for (bool is_first = true; result.next && result.differences.size() < kDifferencesMax &&
                               (is_first || !until.has_passed(shared->env().clock.now()));) {
        const bool wants_inventory = is_start && is_first && result.has_details;
        auto comparing =
            compare_next(&shared->kv, remote.get(), &link.definition, wants_inventory, &result);
        KVSTORE_CO_TRY(const Reply reply, co_await std::move(comparing));
        // A link that is paused or idle has not noticed an upgrade yet.
        is_first = !result.has_details && reply.level >= kCompareDetailsLevel;
        if (is_first) {
            result = {.differences = {}, .next = from, .has_details = true};
        }
        if (wants_inventory) {
            KVSTORE_CO_TRY(const std::vector<InventoryItem> own,
                           co_await take_inventory(shared, caller, &link));
            result.gaps = gaps_of(link.definition, own, reply.inventory);
        }
    }
    co_return result;
}

async::Task<Result<KeyPage>> list_conflicts(Shared* shared,
                                            LinkRecord link,
                                            Bytes from,
                                            std::size_t limit) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_feed_keyspace(&shared->kv, link.definition.keyspace));
    KeyQuery query{
        .to = link.definition.range().to, .records = KeyQuery::Records::kNone, .has_stamps = true};
    KeyPage found{.next = std::move(from)};
    const async::Deadline until = shared->kv.deadline_after(kPageTime);
    while (found.next && !until.has_passed(shared->env().clock.now())) {
        query.from = *std::move(found.next);
        KVSTORE_CO_TRY(KeyPage page, co_await read_newest_keys(&shared->kv, keyspace, query));
        found.next = std::move(page.next);
        for (KeyState& state : page.keys) {
            if (state.conflict && found.keys.size() == limit) {
                found.next = std::move(state.key);
                co_return found;
            }
            if (state.conflict) {
                found.keys.push_back(std::move(state));
            }
        }
        co_await async::next_turn(shared->env().scheduler);
    }
    co_return found;
}

}  // namespace kvstore::feeds
