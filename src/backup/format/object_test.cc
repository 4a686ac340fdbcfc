#include "backup/format/object.h"

#include <gtest/gtest.h>

#include "backup/format/index.h"
#include "mvcc/packed_rows.h"

namespace kvstore::backup {
namespace {

// Released programs read format 1 alone, and ask for a newer program otherwise.
TEST(BackupObject, HasFormat2OnlyIfItHoldsACollectionOrAPage) {
    constexpr std::size_t kFormatOffset = 7;
    for (const mvcc::ValueKind kind :
         {mvcc::ValueKind::kString, mvcc::ValueKind::kSet, mvcc::ValueKind::kPage}) {
        mvcc::Record record;
        Bytes rows;
        mvcc::pack_record(rows, "a", record);
        record.kind = kind;
        mvcc::pack_record(rows, "b", record);

        const SealedObject sealed =
            seal_object(ObjectKind::kChanges, {}, rows, {}, Bytes(kObjectSaltSize, 's'));

        EXPECT_EQ(sealed.stored[kFormatOffset], kind == mvcc::ValueKind::kString ? 1 : 2);
        EXPECT_EQ(*open_object(sealed.ref, sealed.stored, {}), rows);
    }
}

TEST(BackupObject, WithZstdHasFormat3AndIsSmaller) {
    constexpr std::size_t kFormatOffset = 7;
    Bytes rows;
    for (int number = 0; number < 5000; ++number) {
        rows += R"({"order":)" + std::to_string(number * 7919) + R"(,"status":"paid"})";
    }
    const Bytes salt(kObjectSaltSize, 's');

    const SealedObject sealed = seal_object(ObjectKind::kList, {}, rows, {}, salt, Codec::kZstd);

    EXPECT_EQ(sealed.stored[kFormatOffset], 3);
    EXPECT_EQ(*open_object(sealed.ref, sealed.stored, {}), rows);
    EXPECT_LT(sealed.ref.size, seal_object(ObjectKind::kList, {}, rows, {}, salt).ref.size * 2 / 3);
}

TEST(BackupObject, OfAnIndexKeepsTheCompressionOfAKeyspace) {
    ArchiveIndex index;
    index.streams.push_back({.id = ChangeStreamId(1), .shards = {{}}});
    index.streams.back().options.compression = kv::Compression::kZstdDictionary;

    EXPECT_EQ(ArchiveIndex::decode(index.encode())->streams[0].options.compression,
              kv::Compression::kZstdDictionary);
}

TEST(BackupObject, OfAnIndexHasFormat2IfItListsACache) {
    constexpr std::size_t kFormatOffset = 7;
    for (const std::uint64_t limit : {0U, 1000U}) {
        ArchiveIndex index;
        index.streams.push_back({.id = ChangeStreamId(3), .shards = {ChangeStream::Shard()}});
        index.streams.back().options.cache.bytes_max = limit;

        const SealedObject sealed =
            seal_object(ObjectKind::kIndex, {}, index.encode(), {}, Bytes(kObjectSaltSize, 's'));

        EXPECT_EQ(sealed.stored[kFormatOffset], limit == 0 ? 1 : 2);
        EXPECT_EQ(ArchiveIndex::decode(index.encode())->streams[0].options.cache.bytes_max, limit);
    }
}

// 0.2.0 would restore the keyspaces, and leave the functions out without a note.
TEST(BackupObject, OfAnIndexWithFunctionsHasFormat2) {
    constexpr std::size_t kFormatOffset = 7;
    ArchiveIndex index;
    index.has_functions = true;

    const SealedObject sealed =
        seal_object(ObjectKind::kIndex, {}, index.encode(), {}, Bytes(kObjectSaltSize, 's'));

    EXPECT_EQ(sealed.stored[kFormatOffset], 2);
    EXPECT_TRUE(ArchiveIndex::decode(index.encode())->has_functions);
}

}  // namespace
}  // namespace kvstore::backup
