// The reads of Kv that may have to wait for the disk.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted_bug.h"
#include "kv/far_read.h"
#include "kv/inside.h"
#include "kv/kv.h"
#include "kv/readable.h"
#include "kv/shard_records.h"
#include "replication/shown_end.h"

namespace kvstore::kv {
namespace {

// Whether the newest that is here is new enough for the level, but for what the session has seen.
// One that is not asks the group for a barrier first.
bool suits_level(const CallContext& context, ShardId shard, const replication::Group& group) {
    if (group.can_read_now()) {
        return true;
    }
    if (context.session != nullptr && context.session->has_forgotten(shard)) {
        return false;
    }
    switch (context.consistency) {
        case Consistency::kLinearizable: return false;
        case Consistency::kBounded:
            return group.staleness() <= context.max_staleness ||
                   planted_bug(PlantedBug::kKvBoundedReadsAreEventual);
        case Consistency::kCausal:
        case Consistency::kEventual: return true;
    }
    return false;
}

Revision seen_by(const CallContext& context, ShardId shard) {
    const bool is_session =
        context.session != nullptr && !planted_bug(PlantedBug::kKvIgnoresSession);
    return is_session ? context.session->seen(shard) : Revision();
}

void note_seen(const CallContext& context, ShardId shard, Revision revision) {
    if (context.session != nullptr) {
        context.session->note(shard, revision);
    }
}

// A replica may move away while a read waits for it.
Status check_is_here(const KeyspaceShard& shard) {
    KVSTORE_TRY_OK(shard.check_not_gone());
    if (!shard.group().has_replica()) {
        return {Code::kUnavailable, "the shard has just left this node; read again"};
    }
    return {};
}

// Whether other nodes are to be asked. A replica that no record lists is about to go: its group
// tells it nothing any more. One that believes to lead finds out by a barrier; of the others it
// would ask the leader, which is itself.
bool is_elsewhere(Kv& kv, const KeyspaceShard& shard) {
    if (shard.is_gone()) {
        return false;
    }
    if (!shard.group().has_replica()) {
        return true;
    }
    const bool is_alone = kv.options().cluster.directory == nullptr;
    const cluster::ShardRecord* const record =
        is_alone ? nullptr : kv.view()->map->find(shard.id());
    return record != nullptr && !lists(record->voters, kv.self()) &&
           !lists(record->learners, kv.self()) && !is_led_here(kv.own_host(), shard.id());
}

// A read that cannot be made sure of is told what it may do instead.
Status unconfirmed(const Status& why, const replication::Group& group) {
    const bool is_lonely =
        why.code() == Code::kUnavailable || why.code() == Code::kDeadlineExceeded;
    if (!is_lonely || !group.health().ok()) {
        return why;
    }
    return {why.code(),
            std::string(why.message()) +
                "; to see what this node holds, however old, read with ?consistency=eventual "
                "(Redis: CLIENT CONSISTENCY eventual)"};
}

// What every read asks first: that the replica here is as fresh as the level and the session want.
// `as_of` counts as seen: whether it exists is not for a replica that is behind to say.
//
// Suspends: until it is. Nothing that was known of the shard before still is.
async::Task<Status> begin_read(env::Env* env,
                               const CallContext* context,
                               ShardHandle shard,
                               Revision as_of = {}) {
    if (context->deadline.has_passed(env->clock.now())) {
        co_return Status(Code::kDeadlineExceeded, "the deadline has passed");
    }
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    const bool is_ahead = as_of > shard->group().revision() && !shard->group().can_read_now();
    if (is_ahead || !suits_level(*context, shard->id(), shard->group())) {
        const Status barrier = co_await shard->group().read_barrier(context->deadline);
        KVSTORE_CO_TRY_OK(shard->check_not_gone());
        KVSTORE_CO_TRY_OK(unconfirmed(barrier, shard->group()));
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
    }
    if (seen_by(*context, shard->id()) > shard->group().revision()) {
        const Revision wanted = seen_by(*context, shard->id());
        const Status applied = co_await shard->group().wait_applied(wanted, context->deadline);
        KVSTORE_CO_TRY_OK(shard->check_not_gone());
        KVSTORE_CO_TRY_OK(applied);
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
    }
    co_return check_replica(shard->group());
}

enum class Place : std::uint8_t { kHere, kElsewhere };

// Where to read. A replica that leaves this node while it is waited for fails nobody, and neither
// does one that was made a moment ago: the others are asked then.
// Errors: as begin_read().
async::Task<Result<Place>> find_place(Kv* kv,
                                      const CallContext* context,
                                      ShardHandle shard,
                                      Revision as_of = {}) {
    if (!is_elsewhere(*kv, *shard)) {
        const Status ready = co_await begin_read(&kv->env(), context, shard, as_of);
        if (ready.ok()) {
            co_return Place::kHere;
        }
        if (!is_elsewhere(*kv, *shard) && (shard->is_gone() || !is_empty(shard->group()) ||
                                           is_led_here(kv->own_host(), shard->id()))) {
            co_return ready;
        }
    }
    co_return Place::kElsewhere;
}

using MaybeRecord = std::optional<OwnedRecord>;

// When a read began: the shard's time as it was known then, and a clock that counts.
struct Beginning {
    std::uint64_t time_ms;
    MonotonicTime at;
};

Beginning beginning_of(const env::Env& env, const replication::Group& group) {
    return {.time_ms = group.now_ms(), .at = env.clock.boot_now()};
}

// The shard's time by which a read hides what has run out, to be asked for right before it looks:
// that of its beginning. What the replica shows after a wait may have been replaced meanwhile,
// before its time was up. A replica that was just started, or made, learns the shard's time while
// the read waits, so the beginning is counted back from what is known now. And what is here is all
// that there was at the last stamp.
std::uint64_t hiding_time(const env::Env& env, replication::Group& group, Beginning began) {
    if (planted_bug(PlantedBug::kKvShowsExpired)) {
        return 0;
    }
    const std::uint64_t now = group.now_ms();
    if (planted_bug(PlantedBug::kKvExpiresByLaterClock)) {
        return now;
    }
    const auto waited = static_cast<std::uint64_t>(
        std::chrono::ceil<std::chrono::milliseconds>(env.clock.boot_now() - began.at).count());
    return std::max(
        {began.time_ms, now - std::min(now, waited), group.facts().last_stamp.milliseconds()});
}

constexpr std::size_t kAnySize = ~std::size_t{0};

Status too_many_values(std::size_t bytes_max) {
    return {Code::kTooLarge,
            "the values have more than " + std::to_string(bytes_max) +
                " bytes together; ask for fewer keys"};
}

// Runs on any thread.
Status borrow(env::ReadLoan* loan, std::size_t bytes) {
    return loan != nullptr ? loan->grow(bytes) : Status();
}

async::Task<Result<mvcc::ScanPage>> read_page(replication::Group* group,
                                              const mvcc::ScanRequest* request,
                                              const CallContext* context) {
    mvcc::ScanPage page;
    const auto borrow_for_page = [&page, loan = context->loan] {
        std::size_t bytes = 0;
        for (const mvcc::ScanRow& row : page.rows) {
            bytes += row.key.size() + row.value.size();
        }
        return borrow(loan, bytes);
    };
    if (request->as_of != Revision()) {
        KVSTORE_CO_TRY(page, co_await group->scan_past(*request, context->deadline));
        KVSTORE_CO_TRY_OK(borrow_for_page());
        co_return page;
    }
    replication::ViewWork find = [&](storage::View* view,
                                     const replication::ReplicaFacts& /*facts*/) -> Status {
        KVSTORE_TRY(page, mvcc::Shard::scan(view, *request));
        return borrow_for_page();
    };
    KVSTORE_CO_TRY_OK(co_await group->read(std::move(find)));
    co_return page;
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

// Nullopt: one of them has to be waited for.
Result<std::optional<std::vector<MaybeRecord>>> find_all(const CallContext& context,
                                                         replication::Group& group,
                                                         const std::vector<Bytes>& keys,
                                                         std::uint64_t now_ms,
                                                         std::size_t values_bytes_max) {
    std::vector<MaybeRecord> records(keys.size());
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        mvcc::Record record;
        const storage::Lookup found = group.find(keys[i], now_ms, &record);
        if (found == storage::Lookup::kMustWait) {
            return std::optional<std::vector<MaybeRecord>>();
        }
        if (found == storage::Lookup::kFound) {
            bytes += record.value.size();
            if (bytes > values_bytes_max) {
                return too_many_values(values_bytes_max);
            }
            KVSTORE_TRY_OK(borrow(context.loan, record.value.size()));
            replication::show_end(record, group);
            records[i] = OwnedRecord::copy_of(record);
        }
    }
    return std::optional(std::move(records));
}

}  // namespace

storage::Lookup Kv::find(const CallContext& context,
                         Keyspace& keyspace,
                         ByteView key,
                         mvcc::Record* record) {
    // What does not answer is told by get().
    if (keyspace.is_dropped() || gate_.is_closing() || !exclusion_.ok()) {
        return storage::Lookup::kMustWait;
    }
    const ShardId id = keyspace.shard_of(key)->id();
    replication::Group& group = keyspace.shard_of(key)->group();
    if (!group.has_replica()) {
        return storage::Lookup::kMustWait;
    }
    if (!suits_level(context, id, group) || seen_by(context, id) > group.revision() ||
        !check_replica(group).ok()) {
        return storage::Lookup::kMustWait;
    }
    const storage::Lookup found = group.find(key, group.now_ms(), record);
    if (found != storage::Lookup::kMustWait) {
        // After the row: the shard's core may have gone on meanwhile.
        note_seen(context, id, group.revision());
    }
    if (found == storage::Lookup::kFound) {
        replication::show_end(*record, group);
    }
    return found;
}

// ---- one shard ----

async::Task<Result<std::optional<OwnedRecord>>> Kv::get_in(const CallContext* context,
                                                           ShardHandle shard,
                                                           Bytes* key,
                                                           Revision as_of) {
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    if (shard->is_far()) {
        co_return co_await FarRead::run(this, &Kv::get_in, context, std::move(shard), key, as_of);
    }
    const Beginning began = beginning_of(env_, shard->group());
    KVSTORE_CO_TRY(const Place place, co_await find_place(this, context, shard, as_of));
    if (place == Place::kElsewhere) {
        std::vector<Bytes> keys;
        keys.push_back(std::move(*key));
        auto asked = co_await ask_for_keys(context, std::move(shard), &keys, as_of, kAnySize);
        *key = std::move(keys.front());
        KVSTORE_CO_TRY(Records records, std::move(asked));
        co_return std::move(records.front());
    }
    const ShardId id = shard->id();
    if (as_of != Revision()) {
        mvcc::ScanRequest only{.from = *key, .to = *key + '\0', .as_of = as_of};
        KVSTORE_CO_TRY(mvcc::ScanPage page,
                       co_await shard->group().scan_past(std::move(only), context->deadline));
        MaybeRecord past;
        for (mvcc::ScanRow& row : page.rows) {
            past = OwnedRecord{.value = std::move(row.value), .record = row.record};
        }
        note_seen(*context, id, as_of);
        co_return past;
    }
    mvcc::Record record;
    const std::uint64_t now = hiding_time(env_, shard->group(), began);
    const storage::Lookup lookup = shard->group().find(*key, now, &record);
    if (lookup != storage::Lookup::kMustWait) {
        replication::show_end(record, shard->group());
        note_seen(*context, id, shard->group().revision());
        co_return lookup == storage::Lookup::kFound ? MaybeRecord(OwnedRecord::copy_of(record))
                                                    : MaybeRecord();
    }
    Bytes stored;
    auto loading = co_await shard->group().load(*key, now, &stored);
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    KVSTORE_CO_TRY(replication::LoadedRecord loaded, std::move(loading));
    note_seen(*context, id, loaded.revision);
    if (!loaded.record.has_value()) {
        co_return MaybeRecord();
    }
    replication::show_end(*loaded.record, shard->group());
    co_return MaybeRecord(OwnedRecord::copy_of(*loaded.record));
}

async::Task<Result<Kv::Records>> Kv::get_many_in(const CallContext* context,
                                                 ShardHandle shard,
                                                 std::vector<Bytes>* keys,
                                                 std::size_t values_bytes_max) {
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    if (shard->is_far()) {
        co_return co_await FarRead::run(
            this, &Kv::get_many_in, context, std::move(shard), keys, values_bytes_max);
    }
    const Beginning began = beginning_of(env_, shard->group());
    KVSTORE_CO_TRY(const Place place, co_await find_place(this, context, shard));
    if (place == Place::kElsewhere) {
        co_return co_await ask_for_keys(
            context, std::move(shard), keys, Revision(), values_bytes_max);
    }
    const std::uint64_t now = hiding_time(env_, shard->group(), began);
    const bool is_at_hand = co_await shard->group().bring(keys);
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    if (is_at_hand) {
        KVSTORE_CO_TRY(auto found,
                       find_all(*context, shard->group(), *keys, now, values_bytes_max));
        if (found) {
            note_seen(*context, shard->id(), shard->group().revision());
            co_return *std::move(found);
        }
    }
    Records records;
    Revision revision;
    replication::ViewWork find =
        [keys, now, values_bytes_max, loan = context->loan, &records, &revision](
            storage::View* view, const replication::ReplicaFacts& facts) -> Status {
        revision = facts.revision;
        records.reserve(keys->size());
        std::size_t bytes = 0;
        for (const Bytes& key : *keys) {
            ByteView stored;
            KVSTORE_TRY(const bool found, view->find(storage::Table::kCurrent, key, &stored));
            if (!found) {
                records.emplace_back();
                continue;
            }
            const auto record = mvcc::decode_record(stored);
            if (!record) {
                return {Code::kCorruption, "unreadable record"};
            }
            if (record->mod_revision < facts.cleared_below) {
                records.emplace_back();
                continue;
            }
            bytes += record->value.size();
            if (bytes > values_bytes_max) {
                return too_many_values(values_bytes_max);
            }
            KVSTORE_TRY_OK(borrow(loan, record->value.size()));
            records.push_back(record->has_expired(now)
                                  ? MaybeRecord()
                                  : MaybeRecord(OwnedRecord::copy_of(*record)));
        }
        return {};
    };
    const Status read = co_await shard->group().read(std::move(find));
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    KVSTORE_CO_TRY_OK(read);
    note_seen(*context, shard->id(), revision);
    for (MaybeRecord& record : records) {
        if (record.has_value()) {
            replication::show_end(record->record, shard->group());
        }
    }
    co_return records;
}

async::Task<Result<mvcc::ScanPage>> Kv::scan_in(const CallContext* context,
                                                ShardHandle shard,
                                                mvcc::ScanRequest request) {
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    if (shard->is_far()) {
        co_return co_await FarRead::run(
            this, &Kv::scan_in, context, std::move(shard), std::move(request));
    }
    const Beginning began = beginning_of(env_, shard->group());
    KVSTORE_CO_TRY(const Place place, co_await find_place(this, context, shard, request.as_of));
    if (place == Place::kElsewhere) {
        co_return co_await ask_for_page(context, std::move(shard), std::move(request));
    }
    if (request.now_ms == 0) {
        request.now_ms = hiding_time(env_, shard->group(), began);
    }
    const std::size_t rows_max = options_.limits.scan_rows_max;
    request.limit = request.limit == 0 ? rows_max : std::min(request.limit, rows_max);
    auto read = co_await read_page(&shard->group(), &request, context);
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    KVSTORE_CO_TRY(mvcc::ScanPage page, std::move(read));
    note_seen(*context, shard->id(), page.revision);
    for (mvcc::ScanRow& row : page.rows) {
        replication::show_end(row.record, shard->group());
    }
    co_return page;
}

async::Task<Result<std::uint64_t>> Kv::count_in(const CallContext* context, ShardHandle shard) {
    KVSTORE_CO_TRY_OK(shard->check_not_gone());
    if (shard->is_far()) {
        co_return co_await FarRead::run(this, &Kv::count_in, context, std::move(shard));
    }
    KVSTORE_CO_TRY(const Place place, co_await find_place(this, context, shard));
    if (place == Place::kHere) {
        const replication::ReplicaFacts facts = shard->group().facts();
        std::uint64_t count = facts.key_count;
        if (facts.is_in_command) {
            replication::ViewWork after = [&count](storage::View* /*view*/, const auto& whole) {
                count = whole.key_count;
                return Status();
            };
            KVSTORE_CO_TRY_OK(co_await shard->group().read(std::move(after)));
        }
        co_return count;
    }
    mvcc::ScanRequest request;
    request.count_only = true;
    auto asked = co_await ask_for_page(context, std::move(shard), std::move(request));
    KVSTORE_CO_TRY(const mvcc::ScanPage page, std::move(asked));
    co_return page.count;
}

// ---- all shards of a keyspace ----

async::Task<Result<std::optional<OwnedRecord>>> Kv::get(CallContext context,
                                                        KeyspaceHandle keyspace,
                                                        Bytes key,
                                                        Revision as_of) {
    const Inside inside(gate_, exclusion_);
    KVSTORE_CO_TRY_OK(inside.status());
    for (;;) {
        Status why = keyspace->check_not_dropped();
        if (why.ok()) {
            ShardHandle shard = keyspace->shard_of(key);
            const ShardId id = shard->id();
            auto found = co_await get_in(&context, std::move(shard), &key, as_of);
            if (found.ok()) {
                if (found->has_value()) {
                    (*found)->shard = id;
                }
                co_return found;
            }
            why = found.status();
        }
        KVSTORE_CO_TRY_OK(co_await renew(&context, &keyspace, std::move(why)));
    }
}

// The keys of a read that one shard holds, and then what they hold.
struct Kv::ReadPart {
    ShardHandle shard;
    std::vector<Bytes> keys;
    std::vector<std::size_t> places;  // in the answer
    Result<Records> records = Records();
};

struct Kv::DividedRead {
    explicit DividedRead(async::Scheduler& scheduler) : done(scheduler) {}

    std::vector<ReadPart> parts;
    std::size_t unanswered = 0;
    async::OneShot<bool> done;
};

async::Task<void> Kv::read_part(const CallContext* context,
                                std::shared_ptr<DividedRead> read,
                                std::size_t at,
                                std::size_t values_bytes_max) {
    ShardHandle shard = read->parts[at].shard;
    std::vector<Bytes>* const keys = &read->parts[at].keys;
    auto records = co_await get_many_in(context, std::move(shard), keys, values_bytes_max);
    read->parts[at].records = std::move(records);
    if (--read->unanswered == 0) {
        read->done.set(true);
    }
}

async::Task<Result<std::vector<std::optional<OwnedRecord>>>> Kv::get_many(
    CallContext context,
    KeyspaceHandle keyspace,
    std::vector<Bytes> keys,
    std::size_t values_bytes_max) {
    const Inside inside(gate_, exclusion_);
    KVSTORE_CO_TRY_OK(inside.status());
    for (;;) {
        Status why = keyspace->check_not_dropped();
        if (why.ok()) {
            async::Task<Result<Records>> read =
                keyspace->shards().size() == 1
                    ? get_many_in(&context, keyspace->shards().front(), &keys, values_bytes_max)
                    : get_divided(&context, keyspace, &keys, values_bytes_max);
            auto records = co_await std::move(read);
            if (records.ok()) {
                co_return records;
            }
            why = records.status();
        }
        KVSTORE_CO_TRY_OK(co_await renew(&context, &keyspace, std::move(why)));
    }
}

async::Task<Result<Kv::Records>> Kv::get_divided(const CallContext* context,
                                                 KeyspaceHandle keyspace,
                                                 std::vector<Bytes>* keys,
                                                 std::size_t values_bytes_max) {
    const auto read = std::make_shared<DividedRead>(env_.scheduler);
    for (std::size_t i = 0; i < keys->size(); ++i) {
        const ShardHandle& shard = keyspace->shard_of((*keys)[i]);
        auto part = std::ranges::find(read->parts, shard, &ReadPart::shard);
        if (part == read->parts.end()) {
            read->parts.emplace_back().shard = shard;
            part = std::prev(read->parts.end());
        }
        part->keys.push_back(std::move((*keys)[i]));
        part->places.push_back(i);
    }
    Records records(keys->size());
    if (records.empty()) {
        co_return records;
    }
    read->unanswered = read->parts.size();
    for (std::size_t at = 0; at < read->parts.size(); ++at) {
        async::spawn(read_part(context, read, at, values_bytes_max));
    }
    co_await read->done;
    for (ReadPart& part : read->parts) {
        for (std::size_t i = 0; i < part.places.size(); ++i) {
            (*keys)[part.places[i]] = std::move(part.keys[i]);
        }
    }
    std::size_t bytes = 0;
    std::size_t next = 0;
    for (ReadPart& part : read->parts) {
        if (!part.records.ok()) {
            co_return part.records.status();
        }
        for (std::size_t i = 0; i < part.places.size(); ++i) {
            std::optional<OwnedRecord>& record = (*part.records)[i];
            bytes += record.has_value() ? record->value.size() : 0;
            const bool is_mixed = planted_bug(PlantedBug::kKvReadManyMixesShards);
            records[is_mixed ? next++ : part.places[i]] = std::move(record);
        }
    }
    if (bytes > values_bytes_max) {
        co_return too_many_values(values_bytes_max);
    }
    co_return records;
}

async::Task<Result<mvcc::ScanPage>> Kv::scan(CallContext context,
                                             KeyspaceHandle keyspace,
                                             mvcc::ScanRequest request) {
    const Inside inside(gate_, exclusion_);
    KVSTORE_CO_TRY_OK(inside.status());
    for (;;) {
        auto page = co_await scan_all(&context, keyspace, request);
        if (page.ok()) {
            co_return page;
        }
        KVSTORE_CO_TRY_OK(co_await renew(&context, &keyspace, page.status()));
    }
}

async::Task<Result<mvcc::ScanPage>> Kv::scan_all(const CallContext* context,
                                                 KeyspaceHandle keyspace,
                                                 mvcc::ScanRequest request) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    if (keyspace->shards().size() == 1) {
        ShardHandle shard = keyspace->shards().front();
        co_return co_await scan_in(context, std::move(shard), std::move(request));
    }
    if (request.as_of != Revision()) {
        co_return Status(Code::kInvalidArgument,
                         "keyspace '" + keyspace->info().name +
                             "' has several shards, each with revisions of its own; a scan of the "
                             "past reads one shard");
    }
    const std::size_t rows_max = options_.limits.scan_rows_max;
    std::size_t limit = request.limit == 0 ? rows_max : std::min(request.limit, rows_max);
    std::vector<ShardHandle> shards = keyspace->overlapping(request.from, request.to);
    if (request.reverse) {
        std::ranges::reverse(shards);
    }
    mvcc::ScanPage all;
    for (std::size_t at = 0; at < shards.size(); ++at) {
        const ShardHandle shard = shards[at];
        if (at > 0 && !request.count_only && (limit == 0 || request.bytes_max == 0)) {
            all.has_more = true;
            all.next = request.reverse ? shards[at - 1]->range_start() : shard->range_start();
            if (planted_bug(PlantedBug::kKvScanSkipsBorderKey) && !request.reverse) {
                all.next.push_back('\0');
            }
            break;
        }
        const std::size_t before = all.rows.size();
        mvcc::ScanRequest part = request;
        part.limit = limit;
        auto read = co_await scan_in(context, shard, std::move(part));
        KVSTORE_CO_TRY(mvcc::ScanPage page, std::move(read));
        add_rows(std::move(page), request, all);
        if (all.has_more) {
            break;
        }
        limit -= std::min(limit, all.rows.size() - before);
    }
    co_return all;
}

async::Task<Result<std::uint64_t>> Kv::count_keys(CallContext context, KeyspaceHandle keyspace) {
    const Inside inside(gate_, exclusion_);
    KVSTORE_CO_TRY_OK(inside.status());
    for (;;) {
        const auto count = co_await count_all(&context, keyspace);
        if (count.ok()) {
            co_return count;
        }
        KVSTORE_CO_TRY_OK(co_await renew(&context, &keyspace, count.status()));
    }
}

async::Task<Result<std::uint64_t>> Kv::count_all(const CallContext* context,
                                                 KeyspaceHandle keyspace) {
    KVSTORE_CO_TRY_OK(keyspace->check_not_dropped());
    const std::vector<ShardHandle> shards = keyspace->shards();
    std::uint64_t count = 0;
    for (std::size_t at = 0; at < shards.size(); ++at) {
        KVSTORE_CO_TRY(const std::uint64_t part, co_await count_in(context, shards[at]));
        count += part;
    }
    co_return count;
}

std::vector<KeyspaceStatistics> Kv::statistics() {
    std::vector<replication::ShardStatistics> shards = host().statistics();
    std::vector<KeyspaceStatistics> all;
    for (const KeyspaceInfo& info : keyspaces()) {
        for (const ShardHandle& part : find_keyspace(info.name)->shards()) {
            const auto here = std::ranges::find(
                shards, part->id(), [](const auto& shard) { return shard.description.id; });
            if (here != shards.end()) {
                all.push_back({.info = info, .shard = std::move(*here)});
            }
        }
    }
    return all;
}

}  // namespace kvstore::kv
