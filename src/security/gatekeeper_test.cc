#include "security/gatekeeper.h"

#include <chrono>
#include <memory>

#include <gtest/gtest.h>

#include "security/policy_file.h"
#include "security/stage_changes.h"
#include "sim/world.h"

namespace kvstore::security {
namespace {

class Gatekeeping : public ::testing::Test {
protected:
    Gatekeeping() {
        EXPECT_TRUE(enable(policy_, Bytes(32, 's'), {.salt = "salt", .hash = "first"}).ok());
        policy_.version = 1;
        policy_.roles["mixed"] = {{.verbs = verbs_of(Verb::kRead, Verb::kSecure)}};
        policy_.users["ada"].roles = {{.role = "mixed", .scope = {.prefix = "a"}}};
    }

    void show(Stage stage) {
        auto rules = std::make_shared<Rules>();
        rules->serial = keeper_.rules().serial + 1;
        rules->policy = std::make_shared<Policy>(policy_);
        rules->stage = stage;
        rules->takes_spiffe_ids = true;
        rules->confirmed_until = clock_.now() + std::chrono::milliseconds(10'500);
        keeper_.show(rules);
    }
    static CallerHandle holder_of(std::string user, std::uint64_t expires_at_ms = 0) {
        return Gatekeeper::admit({.host = "10.0.0.7",
                                  .tls = env::TlsPeer{.user = std::move(user),
                                                      .node = "",
                                                      .fingerprint = "f",
                                                      .ends_ms = expires_at_ms}});
    }
    Code verdict(const CallerHandle& caller) {
        const Code code = keeper_.refusal(caller.get()).code();
        EXPECT_EQ(keeper_.find_permissions(caller.get()) != nullptr, code == Code::kOk);
        return code;
    }

    sim::World world_{1};
    env::Clock& clock_ = world_.add_host("n1").env().clock;
    Gatekeeper keeper_{clock_};
    Policy policy_;
};

TEST_F(Gatekeeping, ClientsWithoutANameOrAUserGoOnUntilLoginsAreRequired) {
    const CallerHandle stranger = holder_of("unknown");
    show(Stage::kEnabled);
    EXPECT_TRUE(keeper_.find_permissions(nullptr)->has(Verb::kOperate));
    EXPECT_FALSE(keeper_.find_permissions(stranger.get())->has(Verb::kSecure));
    EXPECT_EQ(keeper_.stragglers().size(), 1U) << "a call of the node itself is no client";
    show(Stage::kRequired);
    EXPECT_EQ(verdict(nullptr), Code::kUnauthenticated);
    EXPECT_EQ(verdict(stranger), Code::kUnauthenticated);
}

TEST_F(Gatekeeping, ARoleOnAPrefixGivesNothingOnTheCluster) {
    show(Stage::kRequired);
    const CallerHandle ada = holder_of("ada");
    EXPECT_TRUE(keeper_.find_permissions(ada.get())->in("shop").of(Verb::kRead).contains("a1"));
    EXPECT_FALSE(keeper_.find_permissions(ada.get())->has(Verb::kSecure));
}

TEST_F(Gatekeeping, AJudgementEndsWithTheRulesTheCertificateOrTheConfirmation) {
    const CallerHandle ada = holder_of("ada");
    const CallerHandle brief = holder_of("ada", to_unix_ms(clock_.wall_now()) + 300);
    show(Stage::kRequired);
    EXPECT_EQ(verdict(brief), Code::kOk);
    world_.run_for(std::chrono::milliseconds(310));
    EXPECT_EQ(verdict(brief), Code::kUnauthenticated);
    world_.run_for(std::chrono::seconds(10));
    EXPECT_EQ(verdict(ada), Code::kOk);
    world_.run_for(std::chrono::milliseconds(200));
    EXPECT_EQ(verdict(ada), Code::kUnavailable);
    show(Stage::kRequired);
    EXPECT_EQ(verdict(ada), Code::kOk);
    policy_.revoked.insert("f");
    show(Stage::kRequired);
    EXPECT_EQ(verdict(ada), Code::kUnauthenticated);
}

TEST_F(Gatekeeping, TheFileOfRulesHoldsThemAllAndShowsEachFlippedBit) {
    policy_.users["ada"].selectors = {
        {.commands = kKeyVerbs, .forbids_flush = true, .patterns = {{.verbs = 1, .prefix = "p"}}}};
    policy_.keys["ci"] = {.digest = "d", .expires_at_ms = 7, .roles = {{.role = "reader"}}};
    policy_.revoked = {"f"};
    policy_.audited["shop"] = Audited::kAll;
    const Bytes file = encode_policy_file(policy_);
    EXPECT_EQ(*decode_policy_file(file), policy_);
    for (std::size_t bit = 0; bit < 8 * file.size(); ++bit) {
        Bytes flipped = file;
        flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
        ASSERT_FALSE(decode_policy_file(flipped).ok()) << bit;
    }
}

TEST_F(Gatekeeping, ASpiffeIdNamesItsUserUntilItChanges) {
    const auto through_proxy = [this](const std::string& id) {
        CallerHandle caller = holder_of("admin");
        caller->origin.facts = std::make_shared<const env::ClientFacts>(env::ClientFacts{
            .proxy_host = "10.0.0.1", .spiffe_id = id, .is_identity_forwarded = true});
        keeper_.apply_spiffe_id(*caller);
        return caller;
    };
    policy_.users["ada"].spiffe_id = "spiffe://a/ada";
    EXPECT_EQ(Policy::of_rows(policy_.rows()).value(), policy_);
    show(Stage::kRequired);
    const CallerHandle ada = through_proxy("spiffe://a/ada");
    EXPECT_EQ(ada->credential.label(), "ada");
    EXPECT_EQ(verdict(ada), Code::kOk);
    EXPECT_EQ(verdict(through_proxy("spiffe://a/other")), Code::kUnauthenticated);
    EXPECT_EQ(verdict(through_proxy("")), Code::kUnauthenticated);

    policy_.users["ada"].spiffe_id = "spiffe://a/other";
    show(Stage::kRequired);
    EXPECT_EQ(verdict(ada), Code::kUnauthenticated);
    EXPECT_EQ(verdict(through_proxy("spiffe://a/other")), Code::kOk);
}

}  // namespace
}  // namespace kvstore::security
