#include "crypto/jwt.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <cjose/cjose.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvstore::crypto {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class SignedTokens : public ::testing::Test {
protected:
    SignedTokens() {
        char* const text = cjose_jwk_to_json(key_, /*priv=*/false, nullptr);
        keys_ = *TokenKeys::parse(R"({"keys":[)" + std::string(text) + "]}");
        cjose_get_dealloc()(text);
    }
    ~SignedTokens() override { cjose_jwk_release(key_); }

    // `members` are the claims besides iss, aud and exp.
    std::string sign(const std::string& members, const char* header_name = "typ") {
        const std::string claims = R"({"iss":"id","aud":"shop","exp":100,)" + members + "}";
        const std::vector<std::uint8_t> payload(claims.begin(), claims.end());
        cjose_header_t* const header = cjose_header_new(nullptr);
        cjose_header_set(header, "alg", "ES256", nullptr);
        cjose_header_set(header, header_name, "value", nullptr);
        cjose_jws_t* const jws =
            cjose_jws_sign(key_, header, payload.data(), payload.size(), nullptr);
        const char* text = nullptr;
        cjose_jws_export(jws, &text, nullptr);
        std::string token = text;
        cjose_jws_release(jws);
        cjose_header_release(header);
        return token;
    }
    Result<TokenClaims> verify(std::string_view token, const std::string& role_claim = "groups") {
        return keys_.verify(
            token, {.issuer = "id", .audience = "shop", .role_claim = role_claim}, /*now_ms=*/0);
    }
    std::vector<std::string> roles(const std::string& role_claim, const std::string& member) {
        return verify(sign(R"("sub":"ada",)" + member), role_claim)->roles;
    }

private:
    cjose_jwk_t* const key_ = cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, nullptr);
    TokenKeys keys_;
};

TEST_F(SignedTokens, MalformedBase64InAnyPartIsRefused) {
    const std::string token = sign(R"("sub":"ada")");
    const std::size_t first = token.find('.');
    const std::size_t second = token.rfind('.');
    for (const char* const part : {"A===", "=AAA", "AAAAA=A", "AA=", "A", "A!AA", "+/+/", ""}) {
        for (const std::string& malformed :
             {token.substr(0, second + 1) + part,
              token.substr(0, first + 1) + part + token.substr(second),
              part + token.substr(first)}) {
            EXPECT_EQ(verify(malformed).status().message(), "the token is malformed") << malformed;
        }
    }
}

TEST_F(SignedTokens, CorrectPaddingIsAccepted) {
    EXPECT_TRUE(verify(sign(R"("sub":"ada")") + "==").ok());
}

TEST(IssuerKeys, AKeyWithMisplacedPaddingIsSkipped) {
    for (const std::string key :
         {R"("kty":"RSA","n":"A===","e":"AQAB")",
          R"("kty":"RSA","n":"AQAB","e":"AQAB","d":"A===")",
          R"("kty":"EC","crv":"P-256","x":"s-AJIpN9gMwOSvftr-1cVIQr-kyRvaLPcn7axUM3V8s",)"
          R"("y":"QKjSZdlOKcm5Fg47ogXfdD8bYspBIMc1zisxinZEz=A===")"}) {
        EXPECT_TRUE(TokenKeys::parse(R"({"keys":[{)" + key + "}]}")->empty()) << key;
    }
}

TEST(IssuerKeys, SymmetricKeysAndKeysForEncryptionAreSkipped) {
    const auto is_skipped = [](const std::string& key) {
        return TokenKeys::parse(R"({"keys":[{)" + key + "}]}")->empty();
    };
    const std::string valid = R"("kty":"EC","crv":"P-256",)"
                              R"("x":"3TbkJ0F0SpJ5cuUrUZqwcqqgW_LwY3mnrX6qxXsorbc",)"
                              R"("y":"4e9WaqltOoaBxOEj4RZEbFO1clQwp2toLzdeHf3Y5N8",)";

    EXPECT_FALSE(is_skipped(valid + R"("use":"sig")"));
    EXPECT_TRUE(is_skipped(valid + R"("use":"enc")"));
    EXPECT_TRUE(is_skipped(R"("kty":"RSA","use":"enc")"));
    EXPECT_TRUE(is_skipped(R"("kty":"oct","k":"AQAB")"));
}

TEST(IssuerKeys, OtherDocumentsAreRefused) {
    for (const char* const text : {"<html>", "{}", R"({"keys":{}})"}) {
        EXPECT_THAT(TokenKeys::parse(text).status().message(), HasSubstr("key set")) << text;
    }
}

TEST(IssuerKeys, ADiscoveryDocumentIsRecognised) {
    const Status refused = TokenKeys::parse(R"({"jwks_uri":"https://id.example/keys"})").status();
    EXPECT_THAT(refused.message(), HasSubstr("jwks_uri"));
}

TEST_F(SignedTokens, EachDotOfTheRoleClaimMayBePartOfAName) {
    const std::string pod = R"("kubernetes":{"io":1},"kubernetes.io":{"namespace":"shop"})";
    EXPECT_THAT(roles("kubernetes.io.namespace", pod), ElementsAre("shop"));
    EXPECT_THAT(roles("kubernetes.io.pod", pod), IsEmpty());
    EXPECT_THAT(roles("a.b.c.d", R"("a":{"b.c":{"d":["x","y"]}})"), ElementsAre("x", "y"));
}

TEST_F(SignedTokens, OnlyScopesAreSplitAtSpaces) {
    EXPECT_THAT(roles("scope", R"("scope":" openid  reader")"), ElementsAre("openid", "reader"));
    EXPECT_THAT(roles("scp", R"("scp":["a b","c"])"), ElementsAre("a b", "c"));
    EXPECT_THAT(roles("groups", R"("groups":"shop admin")"), ElementsAre("shop admin"));
}

TEST_F(SignedTokens, AnObjectGivesTheRolesThatItAffirms) {
    EXPECT_THAT(roles("r", R"("r":{"a":{"1":"x"},"b":true,"c":false,"d":null,"e":"no","f":[]})"),
                ElementsAre("a", "b"));
}

TEST_F(SignedTokens, HeadersThatPointToAKeyAreIgnored) {
    for (const char* const name : {"jku", "jwk", "x5u"}) {
        EXPECT_TRUE(verify(sign(R"("sub":"ada")", name)).ok()) << name;
    }
    EXPECT_FALSE(verify(sign(R"("sub":"ada")", "crit")).ok());
}

TEST_F(SignedTokens, ASubjectThatCouldNotBeDisabledIsRefused) {
    EXPECT_TRUE(verify(sign(R"("sub":"j\u00f6rg m")")).ok());
    EXPECT_FALSE(verify(sign(R"("sub":"a\nb")")).ok());
}

}  // namespace
}  // namespace kvstore::crypto
