// Sites, and the links between them.
#include <algorithm>
#include <array>
#include <utility>

#include "admin/internal/families.h"
#include "admin/operations/feeds.h"
#include "base/clean_text.h"
#include "base/parse.h"
#include "feeds/base/outbound.h"
#include "feeds/deliver/feed_actions.h"
#include "feeds/link/link_actions.h"
#include "feeds/link/ordered_copy.h"
#include "http/spelling.h"
#include "mvcc/page_key.h"

namespace kvstore::admin {
namespace {

using feeds::LinkOwner;
using feeds::LinkRecord;
using Replicas = std::vector<replication::ShardStatistics>;

json::object link_object(const Call& call,
                         const LinkRecord& link,
                         const Replicas& replicas,
                         std::optional<feeds::CopyStatus> copy) {
    const feeds::LinkDefinition& definition = link.definition;
    const std::uint64_t now_ms = call.services().kv.now_ms();
    const auto stored = metadata::Transaction(call.services().kv.view()->rows)
                            .load<feeds::FeedRecord>(link.feed_name());
    const feeds::FeedRecord feed = stored.ok() ? *stored : feeds::FeedRecord();
    json::object object{{"name", link.name},
                        {"state", state_name(link, &feed, now_ms, copy)},
                        {"site", link.peer},
                        {"direction", direction_name(definition.direction)},
                        {"keyspace", definition.keyspace}};
    const bool shows_keys = put_prefix(call, definition.keyspace, definition.prefix, object);
    object["owned"] = link.owner.has_value();
    if (!link.owner || link.owner->stage == LinkOwner::Stage::kRunning) {
        object["ordered"] = link.is_ordered;
    }
    if (copy) {
        object["consistent"] = copy->is_consistent;
    }
    object["lag_seconds"] = lag_seconds(link, feed, now_ms, copy);
    object["held_bytes"] = feeds::held_bytes(feed, replicas);
    object["last_contact_seconds"] = (std::max(now_ms, link.contact_ms) - link.contact_ms) / 1000;
    object["keep_deletes"] = format_duration(definition.keep_deletes);
    object["clock_skew_max"] = format_duration(definition.clock_skew_max);
    if (definition.rate != 0) {
        object["rate"] = definition.rate;
    }
    if (const std::optional<LinkOwner>& owner = link.owner) {
        object["to"] = owner->remote.url;
        object["remote_keyspace"] = owner->remote_keyspace;
        if (!owner->failure.ok()) {
            object["last_error"] =
                (shows_keys ? owner->failure : feeds::without_key(owner->failure)).message();
        }
    }
    return object;
}

Reply describe_link(const Call* call, const LinkRecord* link, kv::Consistency consistency) {
    kv::Kv& kv = call->services().kv;
    const std::optional<feeds::CopyStatus> copy =
        co_await feeds::read_copy_status(&kv, link, consistency);
    co_return link_object(*call, *link, kv.host().statistics(), copy);
}

Reply link_reply(const Call* call, async::Task<Result<LinkRecord>> change) {
    KVSTORE_CO_TRY(const LinkRecord link, co_await std::move(change));
    KVSTORE_CO_TRY(json::object object,
                   co_await describe_link(call, &link, kv::Consistency::kEventual));
    if (call->fields().json().contains("clock_skew_max") &&
        link.definition.direction != feeds::Direction::kBoth) {
        object["warning"] = "--clock-skew-max has no effect on a one-way link";
    }
    co_return object;
}

// A link sends keys to a server that the caller chooses, and writes what comes from there.
Status authorize_remote(const Call& call) {
    return call.services().access.authorizer().authorize_action(
        call.context(), security::Verb::kSecure, "setting the remote site of a link");
}

Result<feeds::Destination> read_remote(const Fields& fields, feeds::Destination remote) {
    remote.url = fields.text_or("to", remote.url);
    remote.secret = fields.text_or("remote_api_key", remote.secret);
    remote.authorities = fields.text_or("remote_cacert", remote.authorities);
    if (std::ranges::any_of(remote.secret, [](char c) { return c <= ' ' || c > '~'; })) {
        return http::refuse_name("remote_api_key",
                                 "must be the key alone; save it with `kvstore key create NAME "
                                 "--role ROLE -o json | jq -r .key`");
    }
    if (remote.url.contains('?')) {
        return http::refuse_name("to", "must not have a query");
    }
    if (std::ranges::count(remote.url, ',') >= 16) {
        return http::refuse_name("to", "may name at most 16 nodes");
    }
    for (const feeds::Destination& node : feeds::nodes_of(remote)) {
        KVSTORE_TRY_OK(feeds::check_destination(node, "to").status());
    }
    return remote;
}

Status read_limits(const Call& call, feeds::LinkDefinition& definition) {
    definition.clock_skew_max =
        call.fields().duration("clock_skew_max").value_or(definition.clock_skew_max);
    if (call.fields().text("rate") == "0") {
        definition.rate = 0;
        return {};
    }
    KVSTORE_TRY(definition.rate, size_field(call, "rate", definition.rate));
    return {};
}

Result<feeds::LinkDefinition> read_definition(const Call& call) {
    using enum feeds::Direction;
    const Fields& fields = call.fields();
    feeds::LinkDefinition definition{.keyspace = fields.text_or("keyspace", "default"),
                                     .prefix = fields.text("prefix")};
    constexpr std::array kDirections{kBoth, kPull, kPush};
    const auto* const direction =
        std::ranges::find(kDirections, fields.text("direction"), feeds::direction_name);
    if (direction == kDirections.end()) {
        return http::refuse_name("direction", "must be both, pull or push");
    }
    definition.direction = *direction;
    if (fields.is_true("replace") && *direction == kBoth) {
        return bad_request(
            "a two-way link keeps the keys of both sites; leave out --replace, or use "
            "--take-local");
    }
    definition.keep_deletes = fields.duration("keep_deletes").value_or(definition.keep_deletes);
    KVSTORE_TRY_OK(read_limits(call, definition));
    return definition;
}

Result<feeds::Rejoin> read_rejoin(const Fields& fields, bool may_send_all) {
    using enum feeds::Rejoin;
    const bool takes_remote = fields.is_true("take_remote");
    const bool takes_local = fields.is_true("take_local");
    const bool sends_all = may_send_all && fields.is_true("send_all");
    if (takes_remote && takes_local) {
        return bad_request("give --take-remote or --take-local, not both");
    }
    if (takes_remote || takes_local) {
        const std::string flag = takes_remote ? "--take-remote" : "--take-local";
        KVSTORE_TRY_OK(sends_all ? bad_request("give " + flag + " or --send-all, not both")
                                 : Status());
        return takes_remote ? kTakeRemote : kTakeLocal;
    }
    return sends_all ? kSendAll : kSendUnsent;
}

struct Found {
    feeds::Service* service = nullptr;
    LinkRecord link;
};

async::Task<Result<Found>> find_link(const Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const std::string name, public_name(*call));
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await service->shared()->rows.load());
    KVSTORE_CO_TRY(LinkRecord link, rows.load<LinkRecord>(name));
    co_return Found{.service = service, .link = std::move(link)};
}

// Checks that the caller may read the link's keys. Returns: the key at which `cursor` continues.
// Within a collection, that is the key of a page.
Result<Bytes> first_key(const Call& call, const LinkRecord& link) {
    const feeds::LinkDefinition& definition = link.definition;
    if (!call.services().access.authorizer().may_know(call.context(), definition.keyspace)) {
        return LinkRecord::not_found(link.name);
    }
    KVSTORE_TRY_OK(call.services().access.authorizer().check_range(
        call.context(), definition.keyspace, security::Verb::kRead, definition.range()));
    const std::optional<Bytes> from = base64_decode(call.fields().text("cursor"));
    if (!from || (!from->empty() && !mvcc::owner_of(*from).starts_with(definition.prefix))) {
        return http::refuse_name("cursor", "is not from a page of this link");
    }
    return from->empty() ? definition.prefix : *from;
}

Reply show_site(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await service->shared()->rows.load());
    co_return json::object{{"name", feeds::load_site(rows).name}};
}

Reply set_site(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY(const feeds::SiteRecord site,
                   co_await feeds::set_site(service->shared(), call->fields().text("name")));
    co_return json::object{{"name", site.name}};
}

Reply create_link(Call* call) {
    const Fields& fields = call->fields();
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    KVSTORE_CO_TRY_OK(authorize_remote(*call));
    KVSTORE_CO_TRY(const feeds::LinkDefinition definition, read_definition(*call));
    KVSTORE_CO_TRY(const feeds::Rejoin how, read_rejoin(fields, /*may_send_all=*/false));
    if (how != feeds::Rejoin::kSendUnsent && definition.direction != feeds::Direction::kBoth) {
        co_return bad_request(
            "--take-local and --take-remote are for a two-way link; a one-way link has --replace");
    }
    LinkOwner owner{.remote_keyspace = fields.text_or("remote_keyspace", definition.keyspace),
                    .replaces = fields.is_true("replace")};
    KVSTORE_CO_TRY(owner.remote, read_remote(fields, {}));
    auto creating = feeds::create_link(service->shared(),
                                       fields.text("name"),
                                       definition,
                                       std::move(owner),
                                       how,
                                       service->stopping());
    co_return co_await link_reply(call, std::move(creating));
}

Reply list_links(Call* call) {
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    // Without a majority, the rows that this node knows are still of use.
    const Result<metadata::Transaction> newest = co_await service->shared()->rows.load();
    const metadata::Transaction rows = service->shared()->rows.known();
    const Replicas replicas = call->services().kv.host().statistics();
    json::array list;
    for (const LinkRecord& link : rows.load_all<LinkRecord>()) {
        if (!link.is_dropped) {
            const std::optional<feeds::CopyStatus> copy = co_await feeds::read_copy_status(
                &call->services().kv, &link, kv::Consistency::kEventual);
            list.push_back(link_object(*call, link, replicas, copy));
        }
    }
    co_return json::object{
        {"site", feeds::load_site(rows).name}, {"links", std::move(list)}, {"stale", !newest.ok()}};
}

Reply show_link(Call* call) {
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    // A link that only receives has no feed.
    static_cast<void>(co_await feeds::examine_feed(
        found.service->shared(), found.link.feed_name(), /*advances=*/false));
    co_return co_await describe_link(call, &found.link, kv::Consistency::kLinearizable);
}

Reply pause_link(Call* call) {
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    auto pausing =
        feeds::pause_link(found.service->shared(), found.link.name, found.service->stopping());
    co_return co_await link_reply(call, std::move(pausing));
}

Reply resume_link(Call* call) {
    const Fields& fields = call->fields();
    if (fields.has("to") || fields.has("remote_api_key") || fields.has("remote_cacert")) {
        KVSTORE_CO_TRY_OK(authorize_remote(*call));
    }
    Callback<Status(LinkRecord&, LinkOwner&)> resume = [call](LinkRecord& link,
                                                              LinkOwner& owner) -> Status {
        KVSTORE_TRY(owner.remote, read_remote(call->fields(), owner.remote));
        KVSTORE_TRY_OK(read_limits(*call, link.definition));
        owner.is_paused = false;
        return {};
    };
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    auto resuming = feeds::change_link(found.service->shared(), found.link.name, std::move(resume));
    co_return co_await link_reply(call, std::move(resuming));
}

Reply rejoin_link(Call* call) {
    KVSTORE_CO_TRY(const feeds::Rejoin how, read_rejoin(call->fields(), /*may_send_all=*/true));
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    auto rejoining = feeds::rejoin_link(found.service->shared(), found.link.name, how);
    co_return co_await link_reply(call, std::move(rejoining));
}

void describe_former_copy(const LinkRecord& link,
                          feeds::CopyStatus copy,
                          std::uint64_t now_ms,
                          json::object& object) {
    object["consistent"] = copy.is_consistent;
    object["lag_seconds"] = lag_seconds(link, feeds::FeedRecord(), now_ms, copy);
    if (!copy.is_consistent) {
        const json::value* const other = object.if_contains("warning");
        object["warning"] =
            "this site's copy is incomplete, because the link was copying or within a very large "
            "transaction; keys may be missing or outdated, so restore a backup or link it again" +
            (other != nullptr ? ". Also, " + std::string(other->get_string()) : "");
    }
}

Reply drop_link(Call* call) {
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    KVSTORE_CO_TRY(const feeds::Dropped dropped,
                   co_await feeds::drop_link(
                       found.service->shared(), found.link.name, found.service->stopping()));
    json::object object{{"remote_dropped", dropped.remote.ok()}};
    if (!dropped.remote.ok()) {
        const LinkRecord& link = found.link;
        const std::string there =
            link.owner
                ? link.name + "@" + feeds::load_site(found.service->shared()->rows.known()).name
                : link.name_at_owner();
        object["warning"] = "site '" + link.peer + "' still has its side of the link (" +
                            std::string(dropped.remote.message()) + "); run `kvstore link drop " +
                            there + "` there";
    }
    const std::optional<feeds::CopyStatus> copy = co_await feeds::read_copy_status(
        &call->services().kv, &found.link, kv::Consistency::kLinearizable);
    if (copy) {
        describe_former_copy(found.link, *copy, call->services().kv.now_ms(), object);
    }
    co_return object;
}

Reply wait_for_link(Call* call) {
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    const Duration timeout = call->fields().duration("timeout").value_or(std::chrono::seconds(30));
    KVSTORE_CO_TRY_OK(co_await feeds::wait_for_link(
        found.service->shared(), found.link.name, timeout, found.service->stopping()));
    co_return json::object();
}

json::array gaps_array(const Found& found, const std::vector<feeds::InventoryGap>& gaps) {
    constexpr std::array kKindNames{"function-library", "table", "index", "keyspace"};
    const std::string site = feeds::load_site(found.service->shared()->rows.known()).name;
    json::array list;
    for (const feeds::InventoryGap& gap : gaps) {
        list.push_back(json::object{{"site", gap.is_here ? site : found.link.peer},
                                    {"kind", kKindNames.at(static_cast<std::size_t>(gap.kind))},
                                    {"name", clean_text(gap.name)},
                                    {"differs", gap.is_different}});
    }
    return list;
}

Reply verify_link(Call* call) {
    constexpr std::array kKindNames{
        "only-here", "only-remote", "other-value", "other-expiry", "trimming"};
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    KVSTORE_CO_TRY(const Bytes first, first_key(*call, found.link));
    const std::optional<mvcc::PageName> page = mvcc::parse_page_key(first);
    const feeds::KeyPlace from{.key = page ? page->owner : first,
                               .page = page ? page->address.number : 0};
    const kv::CallContext& caller = call->context();
    auto comparing = feeds::verify_link(
        found.service->shared(), &caller, found.link, from, found.service->stopping());
    KVSTORE_CO_TRY(const feeds::Comparison comparison, co_await std::move(comparing));
    json::object object{{"compared", comparison.compared_count},
                        {"keys_only", !comparison.has_details},
                        {"missing", gaps_array(found, comparison.gaps)}};
    json::array& list = object["differences"].emplace_array();
    for (const feeds::KeyDifference& difference : comparison.differences) {
        json::object& item = list.emplace_back(json::object()).as_object();
        http::put_bytes(item, "key", difference.key);
        item["difference"] = kKindNames.at(static_cast<std::size_t>(difference.kind));
    }
    if (const std::optional<feeds::KeyPlace>& next = comparison.next) {
        Bytes cursor = next->key;
        if (next->page != 0) {
            mvcc::make_page_key(next->key, {.id = 0, .number = next->page}, cursor);
        }
        object["cursor"] = base64url_encode(cursor);
    }
    co_return object;
}

json::object write_object(const mvcc::WriteId& write, bool is_delete) {
    return {{"site", write.site},
            {"time_ms", Version(write.time).milliseconds()},
            {"type", is_delete ? "delete" : "put"}};
}

Reply list_conflicts(Call* call) {
    KVSTORE_CO_TRY(const Found found, co_await find_link(call));
    KVSTORE_CO_TRY(Bytes from, first_key(*call, found.link));
    const std::size_t limit = call->fields().number("limit").value_or(1000);
    KVSTORE_CO_TRY(const feeds::KeyPage page,
                   co_await feeds::list_conflicts(
                       found.service->shared(), found.link, std::move(from), limit));
    json::array list;
    for (const feeds::KeyState& state : page.keys) {
        const mvcc::LinkConflict conflict = state.conflict.value_or(mvcc::LinkConflict());
        json::object& item = list.emplace_back(json::object()).as_object();
        http::put_bytes(item, "key", state.key);
        item["winner"] = conflict.has_own_won ? "local" : "remote";
        item["local"] = write_object(conflict.own, conflict.is_own_delete);
        item["remote"] = write_object(conflict.other, conflict.is_other_delete);
        item["local_revision"] = conflict.own_revision.value();
        item["count"] = conflict.count;
    }
    json::object object{{"conflicts", std::move(list)}};
    if (page.next) {
        object["cursor"] = base64url_encode(*page.next);
    }
    co_return object;
}

constexpr Field kUrls{"to", kText, "the URLs of the remote site's HTTP ports, with commas between"};
constexpr Field kRemoteKey{.name = "remote_api_key",
                           .type = kText,
                           .help = "an API key of the remote site",
                           .source = Field::Source::kSecretFile};
constexpr Field kRemoteCa{.name = "remote_cacert",
                          .type = kText,
                          .help = "the CA of the remote site, as PEM",
                          .source = Field::Source::kFile};
constexpr Field kLinkRate{
    "rate", kText, "bytes a second in each direction, such as 1MiB [0: no limit]"};
constexpr Field kSkew =
    span_field("clock_skew_max", "changes that are stamped further ahead wait [5s]");

}  // namespace

std::vector<Operation> link_operations() {
    constexpr Field kName{"name", kText, "the name of the link", kPath};
    constexpr Field kCursor{"cursor", kText, "that of the previous page", kQuery};
    Field keep_deletes = span_field("keep_deletes", "how long deletes are remembered [7d]");
    keep_deletes.min = 10'000;
    Field timeout = span_field("timeout", "how long to wait [30s]");
    timeout.max = 3'600'000;
    // clang-format off
    return {
        {.name = "getSite", .permission = kObserve, .handler = show_site,
         .route = "GET /v1/site", .command = "site show", .help = "Show the name of this site"},
        {.name = "setSite", .permission = kOperate, .handler = set_site,
         .route = "PUT /v1/site/{name}", .command = "site set",
         .help = "Give this cluster its name among the sites",
         .fields = {{"name", kText, "a name that no other site has, such as eu", kPath}}},
        {.name = "createLink", .permission = kOperate, .handler = create_link,
         .route = "PUT /v1/links/{name}", .command = "link create",
         .help = "Copy a prefix to or from another site",
         .example = "kvstore link create us --to https://us.example:8080 --direction both --prefix cart: "
                    "--remote-api-key-file us.key --remote-cacert us-ca.crt",
         .fields = {kName, required(kUrls),
                    required({"direction", kText, "both, pull (from there) or push (to there)"}),
                    {"keyspace", kText, "the keyspace [default]"},
                    {"prefix", kBytes, "only keys with this prefix [all keys]"},
                    {"remote_keyspace", kText, "the keyspace of the remote site [the same]"},
                    kRemoteKey, kRemoteCa, keep_deletes, kSkew, kLinkRate,
                    {"replace", kBool, "let a one-way link replace the keys that its target has"},
                    {"take_local", kBool, "begin a two-way link by making the remote site equal to this one"},
                    {"take_remote", kBool, "begin a two-way link by making this site equal to the remote one"}},
         .http = kOwnNames},
        {.name = "listLinks", .permission = kObserve, .handler = list_links,
         .route = "GET /v1/links", .command = "link list", .help = "List the links of this site"},
        {.name = "listLinkConflicts", .permission = kLogin, .handler = list_conflicts,
         .route = "GET /v1/links/{name}/conflicts", .command = "link conflicts",
         .help = "List keys that two sites have written concurrently",
         .fields = {kName, kCursor,
                    {.name = "limit", .type = kNumber, .help = "the most on one page [1000]",
                     .place = kQuery, .min = 1, .max = 10'000}},
         .http = kOwnNames},
        {.name = "getLink", .permission = kObserve, .handler = show_link,
         .route = "GET /v1/links/{name}", .command = "link describe",
         .help = "Show the state and the lag of a link", .fields = {kName}},
        {.name = "pauseLink", .permission = kOperate, .handler = pause_link,
         .route = "POST /v1/links/{name}/pause", .command = "link pause",
         .help = "Stop copying until the link is resumed", .fields = {kName}},
        {.name = "resumeLink", .permission = kOperate, .handler = resume_link,
         .route = "POST /v1/links/{name}/resume", .command = "link resume",
         .help = "Resume a link, or change its URL, its key or a limit",
         .fields = {kName, kUrls, kRemoteKey, kRemoteCa, kSkew, kLinkRate}, .http = kOwnNames},
        {.name = "rejoinLink", .permission = kOperate, .handler = rejoin_link,
         .route = "POST /v1/links/{name}/rejoin", .command = "link rejoin",
         .help = "Make two sites equal again after a long outage or a restore",
         .fields = {kName,
                    {"take_remote", kBool, "send nothing, and make this site equal to the remote one"},
                    {"take_local", kBool, "make the remote site equal to this one"},
                    {"send_all", kBool, "send every key, since the remote site has lost some"}},
         .http = kOwnNames},
        {.name = "dropLink", .permission = kOperate, .handler = drop_link,
         .route = "DELETE /v1/links/{name}", .command = "link drop",
         .help = "Remove a link; both sites keep their keys", .fields = {kName}},
        {.name = "waitForLink", .permission = kOperate, .handler = wait_for_link,
         .route = "POST /v1/links/{name}/wait", .command = "link wait",
         .help = "Wait until all writes so far have crossed", .fields = {kName, timeout},
         .http = kOwnNames},
        {.name = "verifyLink", .permission = kOperate, .handler = verify_link,
         .route = "POST /v1/links/{name}/verify", .command = "link verify",
         .help = "Compare the keys, functions and tables of both sites", .fields = {kName, kCursor}, .http = kOwnNames},
    };
    // clang-format on
}

}  // namespace kvstore::admin
