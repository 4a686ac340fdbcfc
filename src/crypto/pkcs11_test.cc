// The process tests of encryption use a real token.
#include "crypto/pkcs11.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvstore::crypto {
namespace {

TEST(Pkcs11, ALibraryThatCannotBeLoadedIsNamed) {
    const TokenKey key{.module_path = "/missing/token.so", .token = "t", .object = "k", .pin = "1"};

    const Status refused = open_with_token(key, Bytes(64, 's')).status();

    EXPECT_EQ(refused.code(), Code::kInvalidArgument);
    EXPECT_THAT(refused.message(), ::testing::HasSubstr("/missing/token.so cannot be loaded"));
}

}  // namespace
}  // namespace kvstore::crypto
