#include "crypto/password.h"

#include <gtest/gtest.h>
#include <openssl/evp.h>

#include "base/parse.h"
#include "crypto/digest.h"

namespace kvstore::crypto {
namespace {

TEST(Digests, GiveThePublishedValues) {
    EXPECT_EQ(base64_encode(sha256("abc")), "ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=");
    // RFC 4231, case 1.
    EXPECT_EQ(base64_encode(hmac_sha256(Bytes(20, '\x0b'), "Hi There")),
              "sDRMYdjbOFNcqK/OrwvxK4gdwgDJgz2nJuk3bC4yz/c=");
}

TEST(Digests, IncludeSha1EvenWhenOnlyFipsProvidersAreAllowed) {
    ASSERT_EQ(EVP_default_properties_enable_fips(nullptr, 1), 1);
    const Bytes digest = sha1("abc");
    ASSERT_EQ(EVP_default_properties_enable_fips(nullptr, 0), 1);

    EXPECT_EQ(base64_encode(digest), "qZk+NkcGgWq6PiVxeFDCbJzQ2J0=");
}

TEST(Passwords, AreHashedByScryptAsRfc7914Shows) {
    const PasswordHash stored = hash_password("pleaseletmein", "SodiumChloride");
    EXPECT_EQ(base64_encode(stored.hash), "cCO9yzr9c0hGHAbNgf046/2o+7qQT44+qbVD9lRdofI=");
    EXPECT_TRUE(is_password_of(stored, "pleaseletmein"));
    EXPECT_FALSE(is_password_of(stored, "pleaseletmeIn"));
}

TEST(Passwords, AreCheckedByTheAlgorithmThatTheyName) {
    const PasswordHash stored{
        .algorithm = PasswordHash::Algorithm::kPbkdf2,
        .salt = "0123456789abcdef",
        .hash = *base64_decode("mW18kPdKShac963vQrBoSPfRusPlaNHMlNT3m+HuAmM=")};
    EXPECT_TRUE(is_password_of(stored, "password"));
}

}  // namespace
}  // namespace kvstore::crypto
