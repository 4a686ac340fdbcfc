#include "frontend/resp/event_classes.h"

#include <gtest/gtest.h>

namespace kvstore::resp {
namespace {

TEST(EventClasses, AreShownInTheOrderOfRedis) {
    EXPECT_EQ(EventClasses::parse("")->text(), "");
    EXPECT_EQ(EventClasses::parse("KEA")->text(), "AKE");
    EXPECT_EQ(EventClasses::parse("nKgg")->text(), "gnK");
    EXPECT_EQ(EventClasses::parse("mEg$lshzxetd")->text(), "AEm");
    EXPECT_EQ(EventClasses::parse("KAn")->text(), "AnK");
}

TEST(EventClasses, RefuseOtherLetters) {
    EXPECT_FALSE(EventClasses::parse("KEa"));
    EXPECT_FALSE(EventClasses::parse("K E"));
}

TEST(EventClasses, SendOnlyWithAChannelAndAClassThatOccurs) {
    EXPECT_TRUE(EventClasses::parse("Ex")->sends_any());
    EXPECT_FALSE(EventClasses::parse("KE")->sends_any());
    EXPECT_FALSE(EventClasses::parse("A")->sends_any());
    EXPECT_FALSE(EventClasses::parse("KEm")->sends_any());
    EXPECT_FALSE(EventClasses::parse("KEA")->has(EventClasses::kNew));
}

}  // namespace
}  // namespace kvstore::resp
