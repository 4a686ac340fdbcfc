#include "crypto/aead.h"

#include <string>

#include <gtest/gtest.h>

#include "crypto/kdf.h"

namespace kvstore::crypto {
namespace {

Bytes vector_bytes(const std::string& digits) {
    Bytes bytes;
    for (std::size_t at = 0; at < digits.size(); at += 2) {
        bytes.push_back(static_cast<char>(std::stoi(digits.substr(at, 2), nullptr, 16)));
    }
    return bytes;
}

// Test case 16 of McGrew and Viega, "The Galois/Counter Mode of Operation".
class AeadVector : public ::testing::Test {
protected:
    AeadVector() { vector_bytes("cafebabefacedbaddecaf888").copy(nonce_.data(), kNonceSize); }

    Aead aead_{SecretKey(
        vector_bytes("feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308"))};
    Nonce nonce_{};
    Bytes associated_ = vector_bytes("feedfacedeadbeeffeedfacedeadbeefabaddad2");
    Bytes plain_ = vector_bytes(
        "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72"
        "1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39");
    Bytes sealed_ = vector_bytes(
        "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa"
        "8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662"
        "76fc6ece0f4e1768cddf8853bb2d551b");
};

TEST_F(AeadVector, SealsAndOpensInPlaceAsPublished) {
    Bytes text = plain_ + Bytes(kTagSize, '\0');
    aead_.seal(nonce_, associated_, ByteView(text).substr(0, plain_.size()), text.data());
    EXPECT_EQ(text, sealed_);
    ASSERT_TRUE(aead_.open(nonce_, associated_, text, text.data()));
    EXPECT_EQ(text.substr(0, plain_.size()), plain_);
}

TEST_F(AeadVector, RefusesEveryChangeAndWorksAfterwards) {
    Bytes to(plain_.size(), '\0');
    for (std::size_t at = 0; at < sealed_.size(); ++at) {
        Bytes changed = sealed_;
        changed[at] = static_cast<char>(changed[at] ^ 1);
        EXPECT_FALSE(aead_.open(nonce_, associated_, changed, to.data())) << at;
        EXPECT_FALSE(aead_.open(nonce_, associated_, sealed_.substr(0, at), to.data())) << at;
    }
    EXPECT_FALSE(aead_.open(nonce_, "other", sealed_, to.data()));
    EXPECT_FALSE(aead_.open(Nonce(), associated_, sealed_, to.data()));
    EXPECT_TRUE(aead_.open(nonce_, associated_, sealed_, to.data()));
}

// Test case 13 of the same paper.
TEST(Aead, AnEmptyTextHasThePublishedTag) {
    Aead aead{SecretKey(Bytes(kSecretKeySize, '\0'))};
    Bytes tag(kTagSize, '\0');
    aead.seal(Nonce(), {}, {}, tag.data());
    EXPECT_EQ(tag, vector_bytes("530f8afbc74536b9a963b4f1c4cb738b"));
    EXPECT_TRUE(aead.open(Nonce(), {}, tag, tag.data()));
}

// Test cases 1 and 3 of RFC 5869.
TEST(Hkdf, GivesThePublishedKeys) {
    const Bytes secret(22, '\x0b');
    const Bytes salt = vector_bytes("000102030405060708090a0b0c");
    const Bytes purpose = vector_bytes("f0f1f2f3f4f5f6f7f8f9");
    EXPECT_EQ(hkdf_sha256(secret, {.salt = salt, .purpose = purpose}, 42),
              vector_bytes("3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf"
                           "34007208d5b887185865"));
    EXPECT_EQ(hkdf_sha256(secret, {}, 42),
              vector_bytes("8da4e775a563c18f715f802a063c5a31b8a11f5c5ee1879ec3454e5f3c738d2d"
                           "9d201395faa4b61a96c8"));
}

}  // namespace
}  // namespace kvstore::crypto
