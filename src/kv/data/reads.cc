#include "kv/data/reads.h"

#include <numeric>

#include "kv/data/internal/batch_reader.h"
#include "kv/data/read_batch.h"
#include "kv/planted_bugs.h"
#include "kv/shard/internal/read_place.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/readable.h"
#include "kv/types/lineage.h"
#include "kv/types/position.h"
#include "replication/host/shown_end.h"

namespace kvstore::kv {
namespace {

class ReadySignal final : public ReadWaiter {
public:
    explicit ReadySignal(async::Scheduler& scheduler) : ready(scheduler) {}
    virtual ~ReadySignal() = default;
    void on_reads_ready() override { ready.set(/*value=*/true); }

    async::OneShot<bool> ready;
};

// Suspends: until the batch has the records of its next read.
// The batch limits only reads of several keys, so this limits a single value, before it is copied.
async::Task<Status> wait_for_records(async::Scheduler* scheduler,
                                     ReadBatch* batch,
                                     std::size_t values_bytes_max) {
    for (;;) {
        ReadySignal signal(*scheduler);
        const ReadResults results = batch->peek(&signal);
        if (results.error != nullptr) {
            co_return *results.error;
        }
        if (!results.must_wait()) {
            const std::optional<mvcc::Record>& first = results.records.front();
            const bool fits = !first || first->value.size() <= values_bytes_max;
            co_return fits ? Status() : too_many_values(values_bytes_max);
        }
        co_await signal.ready;
    }
}

// The revision at which a snapshot shows a shard.
Result<Revision> revision_at(const Result<Position::Place>& place) {
    KVSTORE_TRY_OK(place.status());
    if (!place->early.empty()) {
        return Status(Code::kInvalidArgument,
                      "this position is from a watch and is not a snapshot; take a snapshot first");
    }
    return place->revision;
}

// The shard that a get reads. Sets `*as_of` for a snapshot. Null: that shows the shard empty.
Result<ShardHandle> shard_for_get(const CallContext& context,
                                  const Keyspace& keyspace,
                                  ByteView key,
                                  const Options& options,
                                  Revision* as_of) {
    if (context.at == nullptr) {
        return shard_at_revision(keyspace, key, as_of);
    }
    KVSTORE_TRY(const auto shards,
                shards_at(keyspace, *context.at, key, Bytes(key) + '\0', options));
    KVSTORE_TRY(*as_of, revision_at(shards.at(0).place));
    return *as_of != Revision() ? shards.front().shard : nullptr;
}

// The shards that a scan reads, in its order.
Result<std::vector<ShardAt>> shards_for_scan(const CallContext& context,
                                             const Keyspace& keyspace,
                                             const mvcc::ScanRequest& request,
                                             const Options& options) {
    std::vector<ShardAt> shards;
    if (context.at != nullptr) {
        KVSTORE_TRY(shards, shards_at(keyspace, *context.at, request.from, request.to, options));
    } else {
        for (ShardHandle& shard : keyspace.overlapping(request.from, request.to)) {
            shards.push_back({.shard = std::move(shard), .place = Position::Place()});
        }
    }
    if (request.reverse) {
        std::ranges::reverse(shards);
    }
    return shards;
}

// Adds what a shard gave to the page of all, as far as there is room for: a shard gives one row
// whatever its size. Lowers `bytes_max`.
void add_rows(mvcc::ScanPage page, mvcc::ScanRequest& request, mvcc::ScanPage& all) {
    all.has_more = page.has_more;
    all.next = std::move(page.next);
    all.count += request.count_only ? page.count : 0;
    for (mvcc::ScanRow& row : page.rows) {
        const std::size_t size = row.key.size() + row.value.size();
        if (size > request.bytes_max && !all.rows.empty()) {
            all.has_more = true;
            all.next = std::move(row.key);
            if (request.reverse) {
                all.next.push_back('\0');
            }
            return;
        }
        request.bytes_max -= std::min(request.bytes_max, size);
        ++all.count;
        all.rows.push_back(std::move(row));
    }
}

}  // namespace

Reads::Reads(ShardClient& client, Leaderless& leaderless)
    : core_(client.core()), client_(client), leaderless_(leaderless) {}

Reads::~Reads() = default;

// ---- from memory ----

storage::Lookup Reads::find(Keyspace& keyspace, ByteView key, mvcc::Record* record) {
    // What does not answer is told by get().
    if (keyspace.is_dropped() || core_.is_refusing() || mvcc::is_page_key(key)) {
        return storage::Lookup::kMustWait;
    }
    replication::Group& group = keyspace.shard_of(key)->group();
    if (!group.can_read_now()) {
        return storage::Lookup::kMustWait;
    }
    // Most records do not expire, and then need no clock. Another core returns no expired record.
    const storage::Lookup found = group.find(key, /*now_ms=*/0, record);
    if (found != storage::Lookup::kFound || record->expires_at_ms == 0) {
        return found;
    }
    if (!group.far_core() && record->has_expired(group.now_ms())) {
        if (!group.find_pending_renewal(replication::Expired::kKey, key, record->expires_at_ms)) {
            *record = {};
            return storage::Lookup::kAbsent;
        }
        if (!group.is_in_outcome()) {
            return storage::Lookup::kMustWait;
        }
    }
    replication::show_end(*record, group);
    return found;
}

storage::Lookup Reads::find(const CallContext& context,
                            Keyspace& keyspace,
                            ByteView key,
                            mvcc::Record* record) {
    // What does not answer is told by get().
    if (keyspace.is_dropped() || core_.is_refusing() || context.at != nullptr ||
        mvcc::is_page_key(key)) {
        return storage::Lookup::kMustWait;
    }
    const KeyspaceShard& shard = *keyspace.shard_of(key);
    replication::Group& group = shard.group();
    if (!group.has_replica() || !suits_level(context, shard, group) ||
        seen_by(context, shard) > group.revision() || !check_replica(group).ok()) {
        return storage::Lookup::kMustWait;
    }
    const storage::Lookup found = group.find(key, group.now_ms(), record);
    if (found != storage::Lookup::kMustWait) {
        // After the row: the shard's core may have gone on meanwhile.
        context.note_seen(shard.id(), group.revision());
    }
    if (found == storage::Lookup::kFound) {
        replication::show_end(*record, group);
    }
    return found;
}

// A page that is no newer than the header, in a replica that is no older, belongs to that header.
std::optional<ByteView> Reads::find_page(const Keyspace& keyspace,
                                         ByteView owner,
                                         Revision header,
                                         collection::PageAddress page) {
    if (keyspace.is_dropped()) {
        return std::nullopt;
    }
    replication::Group& group = keyspace.shard_of(owner)->group();
    if (group.readable_index() == Index() || group.revision() < header) {
        return std::nullopt;
    }
    mvcc::make_page_key(owner, page, page_key_);
    mvcc::Record record;
    const bool is_found = group.find(page_key_, /*now_ms=*/0, &record) == storage::Lookup::kFound;
    return is_found && record.mod_revision <= header ? std::optional(record.value) : std::nullopt;
}

bool Reads::send_read(const Keyspace& keyspace,
                      std::span<const ByteView> keys,
                      replication::KeysRead* read) {
    if (keys.empty() || keyspace.is_dropped() || core_.is_refusing()) {
        return false;
    }
    const KeyspaceShard& shard = *keyspace.shard_of(keys.front());
    const auto is_inside = [&shard](ByteView key) {
        return shard.contains(key);
    };
    return std::ranges::all_of(keys.subspan(1), is_inside) && shard.group().send_read(keys, read);
}

std::optional<std::uint64_t> Reads::find_key_count(const Keyspace& keyspace, Counter counter) {
    if (keyspace.is_dropped()) {
        return std::nullopt;
    }
    std::uint64_t count = 0;
    for (const ShardHandle& shard : keyspace.shards()) {
        // The count of another core's shard can lag behind a row that this core has read.
        const bool may_lag = shard->is_far() && counter != Counter::kTransaction;
        if (may_lag || !shard->group().can_read_now()) {
            return std::nullopt;
        }
        const replication::ReplicaFacts facts = shard->group().facts();
        if (facts.is_in_command) {
            return std::nullopt;
        }
        count += facts.key_count;
    }
    return count;
}

// ---- coroutines ----

async::Task<Result<std::optional<OwnedRecord>>> Reads::get(CallContext context,
                                                           KeyspaceHandle keyspace,
                                                           Bytes key,
                                                           Revision as_of) {
    if (as_of == Revision() && context.at == nullptr) {
        return get_newest(std::move(context), std::move(keyspace), std::move(key));
    }
    return get_past(std::move(context), std::move(keyspace), std::move(key), as_of);
}

async::Task<Result<std::optional<OwnedRecord>>> Reads::get_newest(CallContext context,
                                                                  KeyspaceHandle keyspace,
                                                                  Bytes key) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    context.loan = nullptr;
    const ByteView only = key;
    ReadBatch batch;
    batch.begin(*this, context, keyspace, {.notes_exact_revision = true});
    batch.add_each({&only, 1});
    KVSTORE_CO_TRY_OK(co_await wait_for_records(&core_.env().scheduler, &batch, SIZE_MAX));
    KVSTORE_CO_TRY(std::optional<OwnedRecord> record, batch.take(0));
    if (record) {
        record->shard = batch.shard(0);
    }
    co_return record;
}

async::Task<Result<std::optional<OwnedRecord>>> Reads::get_past(CallContext context,
                                                                KeyspaceHandle keyspace,
                                                                Bytes key,
                                                                Revision as_of) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    for (;;) {
        Status why = keyspace->check_not_dropped();
        if (why.ok() && keyspace->is_quorum()) {
            why = needs_strong(as_of != Revision() ? "a revision" : "a snapshot");
        } else if (why.ok()) {
            Revision revision = as_of;
            const Result<ShardHandle> shard =
                shard_for_get(context, *keyspace, key, core_.options(), &revision);
            if (!shard.ok()) {
                KVSTORE_CO_TRY_OK(
                    co_await core_.keyspaces().wait_for_move(&context, keyspace, shard.status()));
                continue;
            }
            if (*shard == nullptr) {
                co_return std::optional<OwnedRecord>();
            }
            const ShardId id = (*shard)->id();
            GetKey lookup{.key = key, .as_of = revision};
            auto found = co_await client_.read(context, *shard, std::move(lookup));
            if (found.ok()) {
                if (found->has_value()) {
                    (*found)->shard = id;
                }
                co_return found;
            }
            why = found.status();
        }
        KVSTORE_CO_TRY_OK(co_await core_.keyspaces().renew(&context, &keyspace, std::move(why)));
    }
}

async::Task<Result<Records>> Reads::get_many(CallContext context,
                                             KeyspaceHandle keyspace,
                                             std::vector<Bytes> keys,
                                             std::size_t values_bytes_max) {
    const Inside inside = core_.enter();
    KVSTORE_CO_TRY_OK(inside.status());
    context.at = nullptr;
    std::vector<ByteView> views(keys.begin(), keys.end());
    // A read of no keys still tells the session the revision of a keyspace's only shard.
    if (views.empty()) {
        if (keyspace->shards().size() > 1 || keyspace->is_quorum()) {
            co_return Records();
        }
        views.emplace_back("");
        values_bytes_max = SIZE_MAX;
    }
    ReadBatch batch;
    batch.begin(*this,
                context,
                keyspace,
                {.values_bytes_max = values_bytes_max, .notes_exact_revision = true});
    batch.add_together(views);
    KVSTORE_CO_TRY_OK(co_await wait_for_records(&core_.env().scheduler, &batch, values_bytes_max));
    Records records(keys.size());
    for (std::size_t i = 0; i < records.size(); ++i) {
        KVSTORE_CO_TRY(records[i], batch.take(i));
    }
    co_return records;
}

async::Task<Result<mvcc::ScanPage>> Reads::scan(CallContext context,
                                                KeyspaceHandle keyspace,
                                                mvcc::ScanRequest request) {
    auto attempt = [this, request = std::move(request)](auto* call, auto in) {
        return scan_all(call, std::move(in), request);
    };
    return core_.call(std::move(context), std::move(keyspace), std::move(attempt));
}

async::Task<Result<mvcc::ScanPage>> Reads::scan_all(const CallContext* context,
                                                    KeyspaceHandle keyspace,
                                                    mvcc::ScanRequest request) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    if (keyspace->is_quorum()) {
        co_return co_await leaderless_.scan(context, keyspace, std::move(request));
    }
    if (!keyspace->may_have_several_shards() && context->at == nullptr) {
        ScanRange page_read{std::move(request)};
        co_return co_await client_.read(*context, keyspace->shards().front(), std::move(page_read));
    }
    if (request.as_of != Revision()) {
        co_return Status(Code::kInvalidArgument,
                         "keyspace '" + keyspace->info().name +
                             (keyspace->may_have_split() ? "' may split into" : "' has") +
                             " several shards, each with its own revisions; a historical scan "
                             "needs the position of a snapshot");
    }
    std::size_t limit = core_.limits().page_rows(request.limit);
    KVSTORE_CO_TRY(const std::vector<ShardAt> shards,
                   shards_for_scan(*context, *keyspace, request, core_.options()));
    mvcc::ScanPage all;
    for (std::size_t at = 0; at < shards.size(); ++at) {
        const ShardHandle& shard = shards[at].shard;
        if (at > 0 && !request.count_only && (limit == 0 || request.bytes_max == 0)) {
            all.has_more = true;
            all.next = request.reverse ? shards[at - 1].shard->range_start() : shard->range_start();
            if (planted_bug(bugs::kKvScanSkipsBorderKey) && !request.reverse) {
                all.next.push_back('\0');
            }
            break;
        }
        const std::size_t before = all.rows.size();
        mvcc::ScanRequest part = request;
        part.limit = limit;
        if (context->at != nullptr) {
            KVSTORE_CO_TRY(part.as_of, revision_at(shards[at].place));
            if (part.as_of == Revision()) {
                continue;  // the shard was empty
            }
        }
        ScanRange page_read{std::move(part)};
        KVSTORE_CO_TRY(mvcc::ScanPage page,
                       co_await client_.read(*context, shard, std::move(page_read)));
        add_rows(std::move(page), request, all);
        if (all.has_more) {
            break;
        }
        limit -= std::min(limit, all.rows.size() - before);
    }
    co_return all;
}

async::Task<Result<std::uint64_t>> Reads::count_keys(CallContext context, KeyspaceHandle keyspace) {
    return core_.call(
        std::move(context), std::move(keyspace), std::bind_front(&Reads::count_all, this));
}

async::Task<Result<std::uint64_t>> Reads::count_all(const CallContext* context,
                                                    KeyspaceHandle keyspace) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    if (keyspace->is_quorum()) {
        const mvcc::ScanRequest all{.count_only = true};
        KVSTORE_CO_TRY(const auto page, co_await leaderless_.scan(context, keyspace, all));
        co_return page.count;
    }
    KVSTORE_CO_TRY(const auto counts,
                   co_await client_.read_all(*context, keyspace->shards(), CountKeys()));
    co_return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
}

}  // namespace kvstore::kv
