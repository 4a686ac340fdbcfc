#include "kv/watch/internal/tail.h"

#include <gtest/gtest.h>

#include "mvcc/page_key.h"

namespace kvstore::kv {
namespace {

TEST(TailPage, HidesThePagesOfCollectionsButKeepsTheirRevisions) {
    const auto change = [](std::uint64_t revision, ByteView key) {
        return mvcc::Change{
            .revision = Revision(revision), .key = Bytes(key), .stored_record = "r"};
    };
    Bytes hidden;
    mvcc::make_page_key("h", {.id = 1, .number = 1}, hidden);

    const Page page({change(1, hidden), change(2, hidden), change(2, "h"), change(3, hidden)});

    ASSERT_EQ(page.changes.size(), 3U);
    EXPECT_EQ(page.of(Revision(1)).front().kind, mvcc::Change::Kind::kMark);
    EXPECT_EQ(page.of(Revision(2)).front().key, "h");
    EXPECT_EQ(page.of(Revision(3)).front().key, "");
}

}  // namespace
}  // namespace kvstore::kv
