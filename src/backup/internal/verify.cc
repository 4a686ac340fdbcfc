#include "backup/internal/verify.h"

#include <algorithm>
#include <utility>

#include "async/all_of.h"

namespace kvstore::backup {

Status Verifier::note(const Status& outcome) {
    constexpr std::uint64_t kFaultsShownMax = 50;
    if (outcome.code() != Code::kCorruption) {
        return outcome;
    }
    const bool is_new = std::ranges::find(job_.notes, outcome.message()) == job_.notes.end();
    if (is_new && ++fault_count_ <= kFaultsShownMax) {
        job_.notes.emplace_back(outcome.message());
    }
    return {};
}

Status Verifier::verdict() const {
    if (fault_count_ == 0) {
        return {};
    }
    return {Code::kCorruption,
            "the backup is corrupt in " + std::to_string(fault_count_) +
                (fault_count_ == 1 ? " place" : " places") +
                "; put the objects back from a copy, and create a new full backup with `kvstore "
                "backup create`"};
}

async::Task<Status> Verifier::verify_objects(std::vector<ObjectRef> objects) {
    constexpr std::size_t kVerifiedAtOnce = 4;
    std::erase_if(objects, [](const ObjectRef& object) { return !object.is_set(); });
    for (std::size_t next = 0; next < objects.size();) {
        std::vector<async::Task<Result<Bytes>>> loads;
        for (; next < objects.size() && loads.size() < kVerifiedAtOnce; ++next) {
            loads.push_back(repository_.load(objects[next]));
            job_.bytes_done += objects[next].size;
            ++object_count_;
        }
        const auto loaded =
            co_await async::all_of(&repository_.steps().env().scheduler, std::move(loads));
        for (const Result<Bytes>& content : loaded) {
            KVSTORE_CO_TRY_OK(note(content.status()));
        }
    }
    co_return Status();
}

async::Task<Status> Verifier::verify_fixtures() {
    for (const auto& [name, content] : repository_.fixtures(index_.cluster)) {
        const Result<Bytes> stored = co_await repository_.load_raw(name);
        const bool is_wrong =
            stored.ok() ? *stored != content : stored.status().code() == Code::kNotFound;
        KVSTORE_CO_TRY_OK(
            note(is_wrong ? Status(Code::kCorruption, "object " + name + " is missing or corrupt")
                          : stored.status()));
    }
    // Readers fall back on former indexes. The archiver may remove one at any time.
    KVSTORE_CO_TRY(const auto indexes, co_await repository_.list_few(ObjectKind::kIndex));
    for (const ObjectRef& ref : indexes) {
        const Result<Bytes> stored = co_await repository_.load_raw(ref.name());
        if (stored.ok() && object_hash(*stored) != ref.hash) {
            const Result<Bytes> again = co_await repository_.load(ref);
            KVSTORE_CO_TRY_OK(note(again.status()));
        }
    }
    co_return Status();
}

async::Task<Result<std::uint64_t>> Verifier::verify(const FullBackup* full_backup,
                                                    const Standing* standing) {
    env::Clock& clock = repository_.steps().env().clock;
    KVSTORE_CO_TRY(std::vector<ShardPlan> plans,
                   co_await plan_shards(&repository_, &index_, full_backup, standing));
    std::uint64_t key_count = 0;
    for (ShardPlan& plan : plans) {
        Merge merge(repository_, index_.seeds, std::move(plan), settings_.merge_keys_max);
        for (const std::uint64_t before = job_.bytes_done; !merge.is_done();) {
            const MonotonicTime began = clock.now();
            KVSTORE_CO_TRY_OK(co_await merge.step(Merge::Sink()));
            job_.bytes_done = before + merge.bytes_read();
            if (rest) {
                KVSTORE_CO_TRY_OK(co_await rest(clock.now() - began));
            }
        }
        key_count += merge.key_count();
    }
    co_return key_count;
}

async::Task<Result<std::uint64_t>> Verifier::verify_full_backup(const FullBackup* full_backup) {
    const MomentWish wish{.restore_point = full_backup->last_point,
                          .keyspace = index_.find(full_backup->stream)->name};
    const Result<Moment> moment = co_await find_moment(&repository_, &index_, wish);
    if (moment.status().code() == Code::kNotFound) {
        co_return Status(Code::kCorruption,
                         "a restore point of keyspace '" + wish.keyspace + "' is missing");
    }
    KVSTORE_CO_TRY_OK(moment.status());
    co_return co_await verify(full_backup, &moment->keyspaces.front());
}

async::Task<Status> Verifier::verify_all(Status known) {
    job_.bytes_total = 2 * index_.bytes;  // once for the hashes, and once for the digests
    KVSTORE_CO_TRY_OK(note(known));
    KVSTORE_CO_TRY_OK(co_await verify_fixtures());
    std::vector<ObjectRef> lists(index_.streams.size());
    std::ranges::transform(index_.streams, lists.begin(), &ChangeStream::leases);
    KVSTORE_CO_TRY_OK(co_await verify_objects(lists));
    for (const SegmentRef& ref : index_.all_segments()) {
        const Result<IndexSegment> segment = co_await repository_.load_segment(&index_, ref);
        KVSTORE_CO_TRY_OK(note(segment.status()));
        if (segment.ok()) {
            KVSTORE_CO_TRY_OK(co_await verify_objects(index_.objects_of(*segment)));
        }
    }
    KVSTORE_CO_TRY_OK(verdict());
    std::uint64_t digest_count = 0;
    for (const FullBackup& full_backup : index_.full_backups) {
        if (full_backup.first_point != RestorePointNumber()) {
            const Result<std::uint64_t> verified = co_await verify_full_backup(&full_backup);
            KVSTORE_CO_TRY_OK(note(verified.status()));
            const bool is_newest =
                full_backup.is_open &&
                index_.find_full_backup(full_backup.stream, full_backup.last_point) == &full_backup;
            job_.key_count += verified.ok() && is_newest ? *verified : 0;
            job_.time_ms = std::max(job_.time_ms, full_backup.last_ms);
            digest_count += full_backup.shards.size();
        }
    }
    KVSTORE_CO_TRY_OK(verdict());
    if (digest_count == 0) {
        co_return Status(
            Code::kNotFound,
            "the repository holds no backup yet; make one with `kvstore backup create`");
    }
    job_.notes.push_back("objects intact: " + std::to_string(object_count_) +
                         "; digests verified: " + std::to_string(digest_count));
    co_return Status();
}

async::Task<Status> Verifier::verify_moment(const Moment* moment) {
    job_.time_ms = moment->restore_point.time_ms;
    KVSTORE_CO_TRY_OK(co_await verify_fixtures());
    std::vector<ObjectRef> lists{moment->rules};
    for (const Standing& standing : moment->keyspaces) {
        const Result<std::uint64_t> verified = co_await verify(
            index_.find_full_backup(standing.stream, moment->restore_point.number), &standing);
        KVSTORE_CO_TRY_OK(note(verified.status()));
        job_.key_count += verified.ok() ? *verified : 0;
        lists.insert(lists.end(), {standing.leases_before, standing.leases_after});
    }
    KVSTORE_CO_TRY_OK(co_await verify_objects(std::move(lists)));
    co_return verdict();
}

}  // namespace kvstore::backup
