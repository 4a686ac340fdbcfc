#include "security/login_tokens.h"

#include <gtest/gtest.h>

#include "security/stage_changes.h"

namespace kvstore::security {
namespace {

class LoginTokens : public ::testing::Test {
protected:
    static constexpr std::uint64_t kNowMs = 1'000'000;

    LoginTokens() {
        EXPECT_TRUE(enable(policy_, Bytes(32, 's'), {.salt = "salt", .hash = "other"}).ok());
        policy_.users["ada"].passwords = {{.salt = "salt", .hash = "hash"}};
        token_ = make_login_token(
            policy_, {.kind = Credential::Kind::kPassword, .name = "ada", .mark = "hash"}, kNowMs);
    }

    [[nodiscard]] bool holds(std::string_view token, std::uint64_t now_ms = kNowMs) const {
        const Result<Credential> credential = prove_login_token(policy_, token);
        return credential.ok() && check_credential(policy_, *credential, "etcd", now_ms).ok();
    }

    Policy policy_;
    std::string token_;
};

TEST_F(LoginTokens, ATokenExpires) {
    const std::uint64_t end = kNowMs + static_cast<std::uint64_t>(kLoginTokenLifetime.count());

    EXPECT_EQ(prove_login_token(policy_, token_)->name, "ada");
    EXPECT_TRUE(holds(token_, end - 1));
    EXPECT_FALSE(holds(token_, end + 1));
}

TEST_F(LoginTokens, ANewPasswordEndsIt) {
    policy_.users["ada"].passwords = {{.salt = "salt", .hash = "new"}};

    EXPECT_FALSE(holds(token_));
}

TEST_F(LoginTokens, AnotherClusterRefusesIt) {
    policy_.secret = Bytes(32, 'o');

    EXPECT_FALSE(holds(token_));
}

TEST_F(LoginTokens, NoChangedOrTruncatedTokenHolds) {
    // The last letter has bits that mean nothing.
    for (std::size_t i = 0; i + 1 < token_.size(); ++i) {
        std::string changed = token_;
        changed[i] = changed[i] == 'A' ? 'B' : 'A';
        EXPECT_FALSE(holds(changed)) << i;
        EXPECT_FALSE(holds(token_.substr(0, i))) << i;
    }
}

}  // namespace
}  // namespace kvstore::security
