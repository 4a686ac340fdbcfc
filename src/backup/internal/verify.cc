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

async::Task<Result<std::uint64_t>> Verifier::prove(const Base* base, const Standing* standing) {
    env::Clock& clock = repository_.steps().env().clock;
    KVSTORE_CO_TRY(std::vector<ShardPlan> plans,
                   co_await plan_shards(&repository_, &index_, base, standing));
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

async::Task<Result<std::uint64_t>> Verifier::prove_base(const Base* base) {
    const MomentWish wish{.cut = base->last_cut, .keyspace = index_.find(base->trail)->name};
    const Result<Moment> moment = co_await find_moment(&repository_, &index_, wish);
    if (moment.status().code() == Code::kNotFound) {
        co_return Status(Code::kCorruption,
                         "a restore point of keyspace '" + wish.keyspace + "' is missing");
    }
    KVSTORE_CO_TRY_OK(moment.status());
    co_return co_await prove(base, &moment->keyspaces.front());
}

async::Task<Status> Verifier::verify_all(Status known) {
    job_.bytes_total = 2 * index_.bytes;  // once for the hashes, and once for the digests
    KVSTORE_CO_TRY_OK(note(known));
    KVSTORE_CO_TRY_OK(co_await verify_fixtures());
    std::vector<ObjectRef> lists;
    lists.reserve(index_.trails.size());
    for (const Trail& trail : index_.trails) {
        lists.push_back(trail.leases);
    }
    KVSTORE_CO_TRY_OK(co_await verify_objects(lists));
    for (const ChapterRef& ref : index_.all_chapters()) {
        const Result<Chapter> chapter = co_await repository_.load_chapter(&index_, ref);
        KVSTORE_CO_TRY_OK(note(chapter.status()));
        if (chapter.ok()) {
            KVSTORE_CO_TRY_OK(co_await verify_objects(index_.objects_of(*chapter)));
        }
    }
    KVSTORE_CO_TRY_OK(verdict());
    std::uint64_t proof_count = 0;
    for (const Base& base : index_.bases) {
        if (base.first_cut != CutNumber()) {
            const Result<std::uint64_t> proved = co_await prove_base(&base);
            KVSTORE_CO_TRY_OK(note(proved.status()));
            const bool is_newest =
                base.is_open && index_.find_base(base.trail, base.last_cut) == &base;
            job_.key_count += proved.ok() && is_newest ? *proved : 0;
            job_.time_ms = std::max(job_.time_ms, base.last_ms);
            proof_count += base.shards.size();
        }
    }
    KVSTORE_CO_TRY_OK(verdict());
    if (proof_count == 0) {
        co_return Status(
            Code::kNotFound,
            "the repository holds no backup yet; make one with `kvstore backup create`");
    }
    job_.notes.push_back("objects intact: " + std::to_string(object_count_) +
                         "; digests verified: " + std::to_string(proof_count));
    co_return Status();
}

async::Task<Status> Verifier::verify_moment(const Moment* moment) {
    job_.time_ms = moment->cut.time_ms;
    KVSTORE_CO_TRY_OK(co_await verify_fixtures());
    std::vector<ObjectRef> lists{moment->rules};
    for (const Standing& standing : moment->keyspaces) {
        const Result<std::uint64_t> proved =
            co_await prove(index_.find_base(standing.trail, moment->cut.number), &standing);
        KVSTORE_CO_TRY_OK(note(proved.status()));
        job_.key_count += proved.ok() ? *proved : 0;
        lists.insert(lists.end(), {standing.leases_before, standing.leases_after});
    }
    KVSTORE_CO_TRY_OK(co_await verify_objects(std::move(lists)));
    co_return verdict();
}

}  // namespace kvstore::backup
