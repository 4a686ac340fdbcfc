#include "base/reason.h"

#include <gtest/gtest.h>

namespace kvstore {
namespace {

TEST(Reason, SurvivesEveryChangeOfAStatus) {
    const Status error = Status(Code::kCorruption, "format 9").with_reason(Reason::kNewerFormat);

    EXPECT_EQ(Status(error).reason(), Reason::kNewerFormat);
    EXPECT_EQ(error.with_context("shard 2").reason(), Reason::kNewerFormat);
    EXPECT_EQ(error.with_message("other").reason(), Reason::kNewerFormat);
    EXPECT_EQ(error.with_unknown_effect().reason(), Reason::kNewerFormat);
    EXPECT_TRUE(Status().with_reason(Reason::kNewerFormat).ok());
}

TEST(Reason, IsRecoveredFromTheTextsOfReleasedVersions) {
    const Status encrypted(Code::kCorruption, "7.sst: the file was encrypted by a newer kvstore");
    const Status removed(Code::kPermissionDenied, "node 3 ('c') is no member any more (removed)");
    const Status replaced(Code::kPermissionDenied, "node 3 ('c') is no member any more (replaced)");

    EXPECT_EQ(recover_reason(encrypted).reason(), Reason::kNewerFormat);
    EXPECT_EQ(recover_reason(removed).reason(), Reason::kNodeRemoved);
    EXPECT_EQ(recover_reason(replaced).reason(), Reason::kNone);
}

TEST(Reason, IsNotRecoveredFromAnErrorOfAnotherCode) {
    const Status quoted(Code::kNotFound, "no keyspace 'written by a newer kvstore'");

    EXPECT_EQ(recover_reason(quoted).reason(), Reason::kNone);
}

}  // namespace
}  // namespace kvstore
