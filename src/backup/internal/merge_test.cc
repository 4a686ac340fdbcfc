#include "backup/internal/merge.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "backup/stores/folder_store.h"
#include "base/random.h"
#include "sim/world.h"

namespace kvstore::backup {
namespace {

// A shard that changes by chance, while its full backup is read a page at a time.
class RandomArchive {
public:
    using Records = std::map<Bytes, Bytes>;

    explicit RandomArchive(std::uint64_t seed) : world_(seed), random_(seed) {
        change(random_.below(200));
        for (Bytes from; !is_past_the_end(from);) {
            add_changes(random_.below(20));
            Bytes rows;
            auto next = records_.lower_bound(from);
            for (int i = 0; i < 10 && next != records_.end(); ++i, ++next) {
                mvcc::pack_record(rows, next->first, record_of(next->second));
                from = next->first + '\0';
            }
            plan.data_objects.push_back({.full_backup = FullBackupId(1), .object = put(rows)});
        }
        // The restore point lies inside an object.
        Bytes rows = change(random_.below(50));
        at_point = records_;
        plan.point.revision = revision_;
        for (const auto& [key, value] : records_) {
            plan.point.digest += mvcc::digest_of(key, record_of(value));
        }
        rows += change(random_.below(50));
        plan.data_objects.insert(plan.data_objects.begin(), {.object = put(rows)});
    }

    Result<Records> merge(std::size_t keys_max) {
        Records merged;
        const auto take = [&merged](const mvcc::PackedRow& row, std::uint64_t /*shard*/) {
            const mvcc::Record record = mvcc::decode_record(row.record).value_or(mvcc::Record());
            EXPECT_TRUE(merged.emplace(row.key, record.value).second);
        };
        for (Merge merge(repository_, {1, 2}, plan, keys_max); !merge.is_done();) {
            KVSTORE_TRY_OK(world_.block_on(host_, merge.step(take)));
        }
        return merged;
    }

    ShardPlan plan;
    Records at_point;

private:
    static mvcc::Record record_of(ByteView value) {
        mvcc::Record record;
        record.value = value;
        return record;
    }
    [[nodiscard]] bool is_past_the_end(const Bytes& key) const {
        return records_.lower_bound(key) == records_.end();
    }
    ObjectRef put(Bytes rows) {
        return *world_.block_on(host_, repository_.put(ObjectKind::kChanges, std::move(rows)));
    }
    void add_changes(std::uint64_t count) {
        plan.data_objects.insert(plan.data_objects.begin(), {.object = put(change(count))});
    }

    Bytes change(std::uint64_t count) {
        using Kind = mvcc::PackedRow::Kind;
        Bytes rows;
        for (; count > 0; --count) {
            revision_ = revision_.next();
            const Bytes key = std::to_string(random_.below(100));
            mvcc::PackedRow row{.kind = Kind::kDelete, .revision = revision_, .key = key};
            Bytes packed;
            if (random_.chance(1, 300)) {
                records_.clear();
                row.kind = Kind::kClear;
            } else if (random_.chance(1, 4)) {
                records_.erase(key);
            } else {
                records_[key] = std::to_string(revision_.value());
                mvcc::pack_record(packed, key, record_of(records_[key]));
                row.kind = Kind::kPut;
                row.record = mvcc::unpack_rows(packed)->front().record;
            }
            mvcc::pack_row(rows, row);
        }
        return rows;
    }

    sim::World world_;
    Random random_;
    sim::Host& host_ = world_.add_host("n1");
    StepRunner steps_{host_.env(), Duration()};
    Repository repository_{
        steps_,
        *world_.block_on(host_,
                         open_folder_store(&host_.env(), &host_.env().disk, "b", Opening::kNew))};
    Records records_;
    Revision revision_;
};

TEST(BackupMerge, GivesEachRecordOfTheRestorePointOnceInAnyAmountOfMemory) {
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        RandomArchive archive(seed);
        for (const std::size_t keys_max : {3U, 20U, 1'000U}) {
            const auto merged = archive.merge(keys_max);

            ASSERT_TRUE(merged.ok()) << "seed " << seed;
            ASSERT_EQ(*merged, archive.at_point) << "seed " << seed;
        }
    }
}

TEST(BackupMerge, NeverGivesAWrongStateWhenThePlanLacksAnObject) {
    int refused_count = 0;
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        RandomArchive archive(seed);
        auto& data_objects = archive.plan.data_objects;
        data_objects.erase(data_objects.begin() +
                           static_cast<std::ptrdiff_t>(seed % data_objects.size()));

        const auto merged = archive.merge(1'000);

        ASSERT_TRUE(merged.ok() ? *merged == archive.at_point
                                : merged.status().code() == Code::kCorruption);
        refused_count += merged.ok() ? 0 : 1;
    }
    EXPECT_GT(refused_count, 50);
}

}  // namespace
}  // namespace kvstore::backup
