#include "backup/format/object.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace kvstore::backup
