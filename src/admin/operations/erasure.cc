// Erasure: a prefix is removed from a keyspace, from its history, and from each node's files.
#include "admin/operations/erasure.h"

#include <algorithm>
#include <chrono>

#include "admin/internal/families.h"
#include "admin/monitor/monitor.h"
#include "admin/operations/feeds.h"
#include "base/reason.h"
#include "base/upgrade/feature.h"
#include "feeds/link/sweeper.h"
#include "feeds/service.h"
#include "kv/programs/past_collection.h"
#include "kv/shard/backup_requests.h"
#include "kv/shard/retention.h"
#include "kv/tables/pins.h"
#include "mvcc/internal_operations.h"
#include "mvcc/packed_rows.h"
#include "mvcc/page_key.h"
#include "replication/host/node_log.h"

namespace kvstore::admin {
namespace {

using replication::LateReaders;

// Watches that lag by no more than this receive the deletes.
constexpr Duration kDeletesShown = std::chrono::seconds(1);
constexpr Duration kOldLogPause = std::chrono::milliseconds(100);
// History that is dropped before the archive has it leaves a gap there.
// After a start, the archiver writes nothing for up to 23 seconds.
constexpr Duration kArchiveTimeout = std::chrono::seconds(35);
constexpr Duration kOldLogTimeout = std::chrono::seconds(30);
constexpr Duration kPagesPause = std::chrono::milliseconds(50);
constexpr Duration kPagesTimeout = std::chrono::seconds(30);

// Requires: `first` is the first page of its id. Errors: kConflict: it has no drop marker.
async::Task<Status> ensure_dropped(kv::Kv* kv,
                                   const kv::CallContext* context,
                                   kv::KeyspaceHandle keyspace,
                                   mvcc::PackedRow first) {
    const std::optional<mvcc::PageName> page = mvcc::parse_page_key(first.key);
    const std::optional<mvcc::Record> marker = mvcc::decode_record(first.record);
    if (!page || !marker || page->address.number != 0) {
        co_return Status(Code::kConflict,
                         "a large collection was written under the prefix during the erasure; "
                         "stop the clients that write there, and erase again");
    }
    if (marker->has_expired(marker->version.milliseconds())) {
        co_return Status();
    }
    // The marker of a staged write. The condition waits for a transaction that completes it.
    const mvcc::Command abandon{
        .conditions = {{.key = page->owner, .condition = {.kind = mvcc::ConditionKind::kAbsent}}},
        .operations = {kv::abandon_stages(first.key, marker->mod_revision)}};
    const auto outcome = co_await kv->writes().execute(*context, keyspace, &abandon);
    co_return outcome.status();
}

// A delete only marks the pages of a collection, which the shard's leader then removes.
// Returns: a revision at which the shard has none of `pages`. A restore skips the older pages, so
//          no collection that lives on may have one.
async::Task<Result<Revision>> wait_until_pages_gone(kv::Kv* kv,
                                                    kv::KeyspaceHandle keyspace,
                                                    ShardId shard,
                                                    mvcc::PageRange pages) {
    const MonotonicTime end = kv->env().clock.now() + kPagesTimeout;
    kv::ExportRecords first_record{.from = pages.from, .bytes = 1};
    while (kv->env().clock.now() < end) {
        const kv::CallContext context{.deadline = kv->deadline_after(kPagesTimeout)};
        KVSTORE_CO_TRY(const auto seen,
                       co_await kv->shard_client().read(
                           kv::internal_call(context.deadline), shard, first_record));
        KVSTORE_CO_TRY(auto rows, mvcc::unpack_rows(seen.rows));
        // The tombstones of a link stay until they have reached the other sites.
        const auto is_of_link = [&pages](const mvcc::PackedRow& row) {
            return row.key < pages.to && mvcc::address_of(row.key).id == 0;
        };
        if (std::erase_if(rows, is_of_link) > 0 && rows.empty() && seen.next) {
            first_record.from = *seen.next;
            first_record.bytes = 1U << 20U;
            continue;
        }
        if (rows.empty() || rows.front().key >= pages.to) {
            co_return seen.point.revision;
        }
        KVSTORE_CO_TRY_OK(co_await ensure_dropped(kv, &context, keyspace, rows.front()));
        co_await kv->env().clock.sleep(kPagesPause);
    }
    co_return Status(Code::kUnavailable, "large collections are still being deleted; erase again");
}

// Moves each place to a revision at which its shard has none of `pages`.
async::Task<Status> pass_pages(kv::Kv* kv,
                               kv::KeyspaceHandle keyspace,
                               mvcc::PageRange pages,
                               kv::Position* position) {
    for (kv::Position::Place& place : position->places) {
        KVSTORE_CO_TRY(place.revision,
                       co_await wait_until_pages_gone(kv, keyspace, place.shard, pages));
    }
    co_return Status();
}

// A read-only copy loses its keys through its link, and then only has a history to drop.
async::Task<Result<std::uint64_t>> delete_keys(
    kv::Kv* kv, kv::CallContext context, kv::KeyspaceHandle keyspace, Bytes from, Bytes to) {
    const auto deleted = co_await kv->writes().delete_range(context, keyspace, from, to);
    if (deleted.status().code() != Code::kReadOnly) {
        KVSTORE_CO_TRY_OK(deleted.status());
        co_return deleted->count;
    }
    const mvcc::ScanRequest all{.from = std::move(from), .to = std::move(to), .count_only = true};
    KVSTORE_CO_TRY(const mvcc::ScanPage left, co_await kv->reads().scan(context, keyspace, all));
    if (left.count == 0) {
        co_return 0;
    }
    co_return Status(Code::kReadOnly,
                     deleted.status().effect(),
                     "the prefix is a read-only copy from another site, and still has keys; erase "
                     "it there, run `kvstore link wait`, and then erase it here");
}

async::Task<Status> forget_past(kv::Kv* kv,
                                kv::KeyspaceHandle keyspace,
                                kv::Position::Place place) {
    const std::vector<kv::ShardHandle> shards = keyspace->shards();
    const auto shard = std::ranges::find(
        shards, place.shard, [](const kv::ShardHandle& handle) { return handle->id(); });
    if (shard == shards.end() && keyspace->may_have_split()) {
        co_return Status();  // it is a closed parent by now, and is removed as a whole
    }
    if (shard == shards.end()) {
        co_return Status(Code::kUnavailable, "the shards of the keyspace have changed");
    }
    mvcc::Command command;
    command.operations.push_back(mvcc::compact_history(place.revision, (*shard)->range_start()));
    KVSTORE_CO_TRY(const kv::CommandOutcome outcome,
                   co_await kv->writes().execute(kv::CallContext(), keyspace, &command));
    const Code code = outcome.operations.front().code;
    co_return code == Code::kOk || code == Code::kCompacted
        ? Status()
        : Status(code, "a shard did not drop its history");
}

// A child that was made since the position shares files that its parent had not rewritten yet.
async::Task<Status> scrub_newer_shards(kv::Kv* kv, kv::Position position) {
    const auto& all = kv->keyspaces().by_name();
    const auto named = std::ranges::find(
        all, position.keyspace, [](const auto& entry) { return entry.second->info().shard; });
    if (named == all.end() || !named->second->may_have_split()) {
        co_return Status();
    }
    const kv::KeyspaceHandle keyspace = named->second;
    for (bool has_found = true; std::exchange(has_found, false);) {
        KVSTORE_CO_TRY_OK(co_await kv->catalog().resharder().remove_unlisted_replicas());
        for (const kv::ShardHandle& shard : keyspace->all_shards()) {
            if (std::ranges::find(position.places, shard->id(), &kv::Position::Place::shard) ==
                position.places.end()) {
                has_found = true;
                position.places.push_back({.shard = shard->id(), .revision = Revision()});
                KVSTORE_CO_TRY_OK(
                    co_await kv->host().scrub_shard(shard->id(), Revision(), LateReaders::kBreak));
            }
        }
    }
    co_return Status();
}

async::Task<Result<kv::KeyspaceHandle>> erased_keyspace(const Call* call) {
    access::Access& access = call->services().access;
    if (!call->fields().has("keyspace")) {
        co_return access.default_keyspace();
    }
    const std::string name = call->fields().text("keyspace");
    kv::KeyspaceHandle known = access.find_keyspace(name);
    if (known != nullptr && access.authorizer().may_know(call->context(), name)) {
        co_return known;
    }
    auto newest = co_await access.find_newest_keyspace(call->context(), name);
    if (newest.status().code() == Code::kNotFound) {
        co_return Status(Code::kNotFound, "no keyspace '" + name + "'; see `kvstore keyspace list`")
            .with_reason(Reason::kUnknownKeyspace);
    }
    co_return newest;
}

// The feeds or links through which keys of the prefix may have left the cluster.
template <typename Record>
json::array names_over(const Call& call, const std::string& keyspace, const Bytes& prefix) {
    json::array names;
    for (const Record& record :
         metadata::Transaction(call.services().kv.view()->rows).load_all<Record>()) {
        const Bytes& own = record.definition.prefix;
        if (!feeds::is_internal_name(record.name) && record.definition.keyspace == keyspace &&
            (own.starts_with(prefix) || prefix.starts_with(own))) {
            names.emplace_back(record.name);
        }
    }
    return names;
}

LateReaders late_readers_of(const Call& call) {
    return call.fields().is_true("keep_feeds") ? LateReaders::kFail : LateReaders::kBreak;
}

// Returns: the feeds and links that still need the history.
async::Task<Result<std::vector<feeds::Breakage>>> wait_for_readers(feeds::Service* feeds,
                                                                   const kv::Position* position,
                                                                   async::Deadline deadline,
                                                                   LateReaders late) {
    std::vector<feeds::Breakage> breakages;
    if (feeds == nullptr) {
        co_return breakages;
    }
    const std::vector<feeds::FeedRecord> behind =
        co_await feeds->wait_for_feeds(position, deadline);
    std::string names;
    for (const feeds::FeedRecord& feed : behind) {
        const feeds::Breakage& broken = breakages.emplace_back(feeds::erased_feed(feed));
        names +=
            (names.empty() ? "" : ", ") + std::string(broken.noun()) + " '" + broken.name + "'";
    }
    if (late == LateReaders::kFail && !behind.empty()) {
        co_return feeds::state_conflict(
            "the keys are deleted, but their history is kept for the unread changes "
            "of " +
            names + "; erase again once they are read")
            .with_unknown_effect();
    }
    co_return breakages;
}

Reply check_erasure(Call* call) {
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, co_await erased_keyspace(call));
    KVSTORE_CO_TRY_OK(keyspace->require(kv::Capability::kHistory, "erasure"));
    KVSTORE_CO_TRY(feeds::Service* const service, feeds_of(*call));
    const feeds::Action action{.kind = feeds::Action::Kind::kErase,
                               .keyspace = keyspace->info().name,
                               .prefix = call->fields().text("prefix")};
    const security::KeyRange range{.from = action.prefix, .to = prefix_end(action.prefix)};
    KVSTORE_CO_TRY_OK(call->services().access.authorizer().check_range(
        call->context(), action.keyspace, security::Verb::kWrite, range));
    KVSTORE_CO_TRY(std::vector<feeds::Breakage> found,
                   co_await feeds::find_breakages(service->shared(), action));
    if (call->fields().is_true("keep_feeds")) {
        found.clear();  // the erasure fails instead
    }
    co_return json::object{{"breaks", feeds::breakages_json(found)}};
}

// Also needs `write` on the prefix. Records the erasure, so that no restore undoes it.
Reply erase(Call* call) {
    const Services& services = call->services();
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, co_await erased_keyspace(call));
    const std::string name = keyspace->info().name;
    const Bytes prefix = call->fields().text("prefix");
    const security::KeyRange range{.from = prefix, .to = prefix_end(prefix)};
    KVSTORE_CO_TRY_OK(services.access.authorizer().authorize(
        call->context(), *keyspace, security::Verb::kWrite, range));
    KVSTORE_CO_TRY_OK(call->authorize("an erasure in keyspace " + name));
    const ErasedReaders readers{.feeds = services.feeds, .late = late_readers_of(*call)};
    KVSTORE_CO_TRY(
        const Erased erased,
        co_await erase_range(&services.kv, call->context(), keyspace, prefix, range.to, readers));
    Result<bool> has_backups = Status(Code::kUnimplemented, "this node has no backup service");
    if (services.backups != nullptr) {
        has_backups = co_await services.backups->note_erasure(name, prefix, &erased.position);
    }
    if (const Status done = has_backups.ok() ? keyspace->check_not_dropped() : has_backups.status();
        !done.ok()) {
        co_return done.with_unknown_effect().with_context(
            "the keys are deleted, but a restore could bring them back; erase them again");
    }
    co_return json::object{{"deleted", erased.key_count},
                           {"position", erased.position.text()},
                           {"has_backups", *has_backups},
                           {"breaks", feeds::breakages_json(erased.breakages)},
                           {"feeds", names_over<feeds::FeedRecord>(*call, name, prefix)},
                           {"links", names_over<feeds::LinkRecord>(*call, name, prefix)}};
}

// The files of a busy shard can only go with some newer history. Its feeds get time to pass that.
// Returns: the feeds and links that did not.
async::Task<Result<std::vector<feeds::Breakage>>> scrub_shards(const Services* services,
                                                               const kv::Position* position,
                                                               LateReaders late) {
    env::Worker advancing(services->kv.env());
    std::vector<feeds::FeedRecord> before;
    if (services->feeds != nullptr) {
        before = services->feeds->feeds_of(position->keyspace);
    }
    if (!before.empty()) {
        advancing.spawn(services->feeds->keep_feeds_current(position->keyspace, &advancing));
    }
    Status scrubbed;
    for (std::size_t i = 0; i < position->places.size() && scrubbed.ok(); ++i) {
        const kv::Position::Place& place = position->places[i];
        scrubbed = co_await services->kv.host().scrub_shard(place.shard, place.revision, late);
    }
    co_await advancing.stop();
    KVSTORE_CO_TRY_OK(scrubbed);
    if (before.empty()) {
        co_return std::vector<feeds::Breakage>();
    }
    co_return co_await feeds::find_erased_feeds(services->feeds->shared(), std::move(before));
}

// Rewrites this node's files without what was deleted up to the position.
// Suspends: for as long as a compaction of those shards takes.
// Errors:   kUnavailable, kConflict: something stays, and the message says what. kDiskFull.
Reply erase_files(Call* call) {
    KVSTORE_CO_TRY(const kv::Position position,
                   kv::Position::parse(call->fields().text("position")));
    if (Monitor* const monitor = call->services().monitor) {
        co_await monitor->recorder().forget_keys();
    }
    replication::StorageMaintenance& host = call->services().kv.host();
    KVSTORE_CO_TRY(const std::vector<feeds::Breakage> broken,
                   co_await scrub_shards(&call->services(), &position, late_readers_of(*call)));
    KVSTORE_CO_TRY_OK(co_await scrub_newer_shards(&call->services().kv, position));
    // All shards share the log, so each has to release the old files.
    KVSTORE_CO_TRY_OK(co_await host.log().renew());
    KVSTORE_CO_TRY_OK(co_await host.persist_all());
    const MonotonicTime end = call->env().clock.now() + kOldLogTimeout;
    for (;;) {
        co_await call->env().clock.sleep(kOldLogPause);
        KVSTORE_CO_TRY(const bool has_old_log, host.log().has_old_files());
        if (!has_old_log) {
            co_return json::object{{"scrubbed", true}, {"breaks", feeds::breakages_json(broken)}};
        }
        if (call->env().clock.now() >= end) {
            co_return Status(
                Code::kUnavailable,
                "old log files are still needed by a replica that is corrupt or has no majority");
        }
        KVSTORE_CO_TRY_OK(co_await host.persist_all());
    }
}

}  // namespace

async::Task<Result<Erased>> erase_range(kv::Kv* kv,
                                        kv::CallContext context,
                                        kv::KeyspaceHandle keyspace,
                                        Bytes from,
                                        Bytes to,
                                        ErasedReaders readers) {
    feeds::Service* const feeds = readers.feeds;
    KVSTORE_CO_TRY_OK(check_feature(features::kErasure, kv->level()));
    KVSTORE_CO_TRY_OK(keyspace->require(kv::Capability::kHistory, "erasure"));
    KVSTORE_CO_TRY(const std::uint64_t count,
                   co_await delete_keys(kv, context, keyspace, from, to));
    if (feeds != nullptr && kv->level() >= mvcc::kLinkLevel) {
        // A keyspace that was restored from a linked one has stamps that no link removes.
        const security::KeyRange range{.from = from, .to = to};
        const Status swept = co_await feeds::sweep_stamps(
            feeds->shared(), keyspace->info().name, range, feeds->stopping());
        KVSTORE_CO_TRY_OK(swept.with_unknown_effect());
    }
    auto taken = co_await kv->snapshots().take(context, keyspace, from, to);
    KVSTORE_CO_TRY_OK(taken.status().with_unknown_effect());
    if (kv->level() >= mvcc::kCollectionLevel) {
        const Status gone = co_await pass_pages(kv, keyspace, mvcc::pages_of(from, to), &*taken);
        KVSTORE_CO_TRY_OK(gone.with_unknown_effect());
    }
    const MonotonicTime shown_at = kv->env().clock.now() + kDeletesShown;
    const auto archived_by = async::Deadline::after(kv->env().clock.now(), kArchiveTimeout);
    // At once, since a feed moves forward by itself only until its next change.
    KVSTORE_CO_TRY(std::vector<feeds::Breakage> breakages,
                   co_await wait_for_readers(feeds, &*taken, archived_by, readers.late));
    if (kv->level() >= mvcc::kTablesLevel) {
        const Status released = co_await kv::remove_pins_at(kv, keyspace, &*taken);
        KVSTORE_CO_TRY_OK(released.with_unknown_effect());
    }
    co_await kv->env().clock.sleep(std::max(shown_at - kv->env().clock.now(), Duration()));
    for (const kv::Position::Place& place : taken->places) {
        co_await kv::wait_until_archived(kv, place.shard, place.revision, archived_by);
        const Status forgotten = co_await forget_past(kv, keyspace, place);
        KVSTORE_CO_TRY_OK(forgotten.with_unknown_effect());
    }
    // Closed parents hold the keys as they were, also in files that they share with a sibling.
    if (keyspace->may_have_split()) {
        const Status retired =
            co_await kv->catalog().resharder().retire_parents(keyspace, archived_by);
        KVSTORE_CO_TRY_OK(retired.with_context("closed shards still hold the keys; erase again")
                              .with_unknown_effect());
    }
    // Any other shard may have kept the answer to a transaction that read the range.
    std::vector<kv::Position::Place>& places = taken->places;
    for (const kv::ShardHandle& shard : keyspace->shards()) {
        if (std::ranges::find(places, shard->id(), &kv::Position::Place::shard) == places.end()) {
            places.push_back({.shard = shard->id(), .revision = Revision()});
        }
    }
    // Nodes of version 0.2.0 would treat the cluster's id as one more shard to erase.
    taken->cluster = 0;
    co_return Erased{
        .key_count = count, .position = *std::move(taken), .breakages = std::move(breakages)};
}

std::vector<Operation> erasure_operations() {
    constexpr Field kKeepFeeds{"keep_feeds", kBool, "fail rather than drop unread changes"};
    // The prefix is in the body, since proxies log a query.
    const std::vector<Field> fields{{"keyspace", kText, "the keyspace [default]", kQuery},
                                    required({"prefix", kBytes, "the keys to erase"}),
                                    kKeepFeeds};
    // clang-format off
    return {
        {.name = "erase", .permission = kOperate, .handler = erase,
         .route = "POST /v1/erase", .command = "erase",
         .help = "Remove a prefix from the data and its history",
         .fields = fields,
         .audits_details = true, .http = {.context = HttpOptions::Context::kData}},
        {.name = "checkErasure", .permission = kOperate, .handler = check_erasure,
         .route = "POST /v1/erase/check",
         .help = "List the feeds and links that an erasure would break",
         .fields = fields},
        {.name = "eraseFiles", .permission = kOperate, .handler = erase_files,
         .route = "POST /v1/erase/files", .help = "Remove erased data from the node's files",
         .fields = {required({"position", kText, "`position` in the result of erase"}), kKeepFeeds}},
    };
    // clang-format on
}

}  // namespace kvstore::admin
