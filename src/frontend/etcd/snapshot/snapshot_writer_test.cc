#include "frontend/etcd/snapshot/snapshot_writer.h"

#include <algorithm>
#include <map>
#include <memory>
#include <ranges>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/random.h"
#include "crypto/digest.h"
#include "frontend/etcd/import/bolt_format.h"
#include "frontend/etcd/import/snapshot_file.h"

namespace kvstore::etcd {
namespace {

using BucketRows = std::map<Bytes, Bytes>;
using RecordsByKey = std::map<Bytes, mvccpb::KeyValue, std::less<>>;

ReadAt reader_of(const Bytes& file) {
    return [&file](std::uint64_t offset, std::size_t size) -> Result<Bytes> {
        return file.substr(offset, size);
    };
}

std::vector<std::pair<Bytes, Bytes>> read_bucket(const Bytes& file, ByteView name) {
    ReadAt read = reader_of(file);
    const BoltFile opened = *BoltFile::open(&read, file.size());
    std::vector<std::pair<Bytes, Bytes>> rows;
    for (BoltCursor cursor = *opened.bucket(name); *cursor.next();) {
        rows.emplace_back(cursor.key(), cursor.value());
    }
    return rows;
}

// What bbolt requires and our reader does not check: every page but the buckets' roots has one
// parent, which has its first key, and a branch has two children or more.
void expect_sound_pages(const Bytes& file, std::size_t bucket_count) {
    std::map<std::uint64_t, ByteView> first_keys;  // of pages without a parent so far
    for (std::uint64_t id = 3; id * BoltWriter::kPageBytes < file.size();) {
        const ByteView page = ByteView(file).substr(id * BoltWriter::kPageBytes);
        const bool is_branch = load_fixed<std::uint16_t>(&page[8]) == bolt::kBranchPage;
        const std::size_t count = load_fixed<std::uint16_t>(&page[10]);
        ASSERT_TRUE(!is_branch || count >= 2) << id;
        first_keys[id] = {};
        for (std::size_t i = 0; i < count; ++i) {
            const ByteView element =
                page.substr(bolt::kPageHeaderBytes + (i * bolt::kElementBytes));
            const ByteView key =
                element.substr(load_fixed<std::uint32_t>(&element[is_branch ? 0 : 4]),
                               load_fixed<std::uint32_t>(&element[is_branch ? 4 : 8]));
            first_keys[id] = i == 0 ? key : first_keys[id];
            if (is_branch) {
                const auto child = first_keys.extract(load_fixed<std::uint64_t>(&element[8]));
                ASSERT_TRUE(child && child.mapped() == key) << id;
            }
        }
        id += 1 + load_fixed<std::uint32_t>(&page[12]);
    }
    EXPECT_EQ(first_keys.size(), bucket_count + 1);
}

Bytes some_bytes(Random& random, std::size_t size) {
    return (std::to_string(random.next()) + Bytes(size, static_cast<char>(random.next())))
        .substr(0, size);
}

Bytes write_buckets(const std::map<Bytes, BucketRows>& buckets) {
    Bytes file;
    const auto fill = [&](BoltWriter writer) {
        for (const auto& [name, rows] : std::views::reverse(buckets)) {
            for (const auto& [key, value] : rows) {
                writer.add(key, value);
                file += writer.take_output();
            }
            writer.end_bucket(name);
        }
        const BoltWriter::Layout layout = writer.finish();
        file += writer.take_output();
        return layout;
    };
    const BoltWriter::Layout layout = fill(BoltWriter(fill(BoltWriter())));
    EXPECT_EQ(file.size(), layout.page_count * BoltWriter::kPageBytes);
    return file;
}

TEST(BoltWriter, RandomBucketsAreReadBackFromSoundPages) {
    for (std::uint64_t seed = 1; seed <= 150; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Random random(seed);
        std::map<Bytes, BucketRows> buckets;
        while (random.chance(3, 4)) {
            BucketRows& rows = buckets[some_bytes(random, random.between(1, 1000))];
            // Long keys make deep trees.
            const std::size_t key_max = random.chance(1, 2) ? 20 : 1000;
            const std::size_t value_max = std::size_t{1} << random.below(15);
            for (std::size_t left = random.below(1U << random.below(10)); left > 0; --left) {
                rows[some_bytes(random, random.between(key_max / 2, key_max))] =
                    some_bytes(random, random.below(value_max));
            }
        }

        const Bytes file = write_buckets(buckets);

        expect_sound_pages(file, buckets.size());
        for (const auto& [name, rows] : buckets) {
            ASSERT_EQ(read_bucket(file, name),
                      (std::vector<std::pair<Bytes, Bytes>>(rows.begin(), rows.end())));
        }
    }
}

TEST(BoltWriter, ValuesOfAnySizeLeaveLittleOfTheFileUnused) {
    for (const std::size_t size : {100U, 1400U, 2100U, 4100U, 9000U}) {
        BucketRows rows;
        for (std::size_t i = 0; i < 2'000'000 / size; ++i) {
            rows[std::to_string(i)] = Bytes(size, 'v');
        }

        EXPECT_LT(write_buckets({{"b", rows}}).size(), 2'500'000U) << size;
    }
}

mvccpb::KeyValue record_with(const Bytes& key, std::int64_t revision, const Bytes& value = "") {
    mvccpb::KeyValue record;
    record.set_key(key);
    record.set_value(value);
    record.set_create_revision(1 + (revision / 2));
    record.set_mod_revision(revision);
    record.set_version(revision);
    return record;
}

Bytes write_snapshot(SnapshotWriter& writer, const RecordsByKey& records) {
    for (const auto& [key, record] : records) {
        writer.add_record(record);
    }
    while (!writer.plan_some()) {
    }
    while (!writer.missing().empty()) {
        EXPECT_TRUE(writer.write_record(records.find(writer.missing().front().key)->second).ok());
    }
    while (!writer.finish_some()) {
    }
    const Bytes file = writer.take_output();
    EXPECT_EQ(file.size(), writer.file_bytes());
    return file + crypto::sha256(file);
}

TEST(SnapshotWriter, RandomStoresAreImportedAsTheyWere) {
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Random random(seed);
        const auto up_to_bits = [&random](std::uint64_t bits) {
            return static_cast<std::int64_t>(random.below(std::uint64_t{1} << random.below(bits)));
        };
        const std::int64_t revision = 1 + up_to_bits(40);
        SnapshotWriter writer(revision);
        LeaseTtls leases;
        for (std::int64_t left = up_to_bits(11); left > 0; --left) {
            const auto added = leases.emplace(1 + up_to_bits(63), 1 + up_to_bits(20)).first;
            writer.add_lease(added->first, added->second);
        }
        for (std::int64_t left = up_to_bits(9); left > 0; --left) {
            writer.add_delete("deleted" + std::to_string(left));
        }
        RecordsByKey records;
        for (std::int64_t left = up_to_bits(13); left > 0; --left) {
            const Bytes key = some_bytes(random, 1 + static_cast<std::size_t>(up_to_bits(12)));
            const Bytes value = some_bytes(random, static_cast<std::size_t>(up_to_bits(14)));
            records[key] = record_with(key, 1 + (up_to_bits(41) % revision), value);
            const auto lease = leases.upper_bound(up_to_bits(63));
            records[key].set_lease(lease != leases.end() ? lease->first : 0);
        }

        const Bytes file = write_snapshot(writer, records);

        ReadAt read = reader_of(file);
        const auto opened = SnapshotFile::open(&read, file.size());
        ASSERT_TRUE(opened.ok()) << opened.status().message();
        EXPECT_EQ((*opened)->revision(), revision);
        EXPECT_EQ((*opened)->leases(), leases);
        const std::vector<mvccpb::KeyValue> found = *(*opened)->take_records(SIZE_MAX);
        ASSERT_EQ(found.size(), records.size());
        for (const mvccpb::KeyValue& record : found) {
            ASSERT_EQ(record.SerializeAsString(), records.at(record.key()).SerializeAsString());
        }
        EXPECT_EQ(load_big_endian64(read_bucket(file, "key").back().first.data()),
                  static_cast<std::uint64_t>(revision));
    }
}

TEST(SnapshotWriter, EveryLeaseOfAKeyIsInTheFile) {
    SnapshotWriter writer(9);
    const std::int64_t taken = SnapshotWriter(9).lease_for_ttl(1);
    writer.add_lease(taken, 5);
    const std::int64_t chosen = writer.lease_for_ttl(60);
    RecordsByKey records{{"ended", record_with("ended", 2)}};
    records["ended"].set_lease(7);

    EXPECT_EQ(writer.lease_for_ttl(60), chosen);
    const Bytes file = write_snapshot(writer, records);

    ReadAt read = reader_of(file);
    EXPECT_EQ((*SnapshotFile::open(&read, file.size()))->leases(),
              (LeaseTtls{{7, 1}, {taken, 5}, {chosen, 60}}));
}

TEST(SnapshotWriter, KeepsNoValueAndRefusesARecordThatHasChanged) {
    SnapshotWriter writer(9);
    writer.add_record(record_with("a", 2, Bytes(1'000'000, 'v')));
    ASSERT_TRUE(writer.plan_some());

    EXPECT_LT(writer.memory_bytes(), 100'000U);
    EXPECT_EQ(writer.write_record(record_with("a", 2, "short")).code(), Code::kInternal);
    EXPECT_EQ(writer.write_record(record_with("a", 3, Bytes(1'000'000, 'v'))).code(),
              Code::kInternal);
}

}  // namespace
}  // namespace kvstore::etcd
