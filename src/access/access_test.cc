#include "access/access.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "access/interaction.h"
#include "access/policy_sync.h"
#include "access/reads/read_batch.h"
#include "kv/testing/kv_fixture.h"
#include "replication/testing/told.h"

namespace kvstore::access {
namespace {

// The policy sync is not started: the tests install rules themselves, and read its audit log.
class AccessRules : public kv::testing::KvFixture {
protected:
    AccessRules() {
        options_.level = kNewestLevel;
        must_open();
        cores_.push_back(std::make_unique<Access>(*kv_));
        sync_ = std::make_unique<PolicySync>(*kv_, cores_, PolicySyncOptions());
        ada_.caller = std::make_shared<security::Caller>();
        ada_.caller->credential = {.kind = security::Credential::Kind::kCertificate, .name = "ada"};
        put("a1", "granted");
        put("b1", "secret");
    }

    Access& access() { return *cores_.front(); }

    // From now on `ada` has `verbs` on the cluster and on the keys that begin with "a".
    void grant(security::Verbs verbs, Status for_administration = {}) {
        auto policy = std::make_shared<security::Policy>();
        policy->roles["some"] = {{.verbs = verbs & security::kKeyVerbs, .scope = {.prefix = "a"}},
                                 {.verbs = verbs & ~security::kKeyVerbs}};
        policy->users["ada"].roles = {{.role = "some"}};
        policy->audited = audited_;
        auto rules = std::make_shared<security::Rules>();
        rules->serial = ++serial_;
        rules->policy = std::move(policy);
        rules->stage = security::Stage::kRequired;
        rules->confirmed_until = MonotonicTime::max();
        rules->allows_plain = true;
        rules->for_administration = std::move(for_administration);
        on_core([&] { access().authenticator().install(*sync_, rules); });
    }
    Status act(Verb verb) {
        Status status;
        on_core([&] { status = access().authorizer().authorize_action(ada_, verb, "a test"); });
        return status;
    }
    std::vector<security::AuditEvent> refusals() {
        return sync_->auditor().recent_refusals(/*clears=*/false);
    }

    // Returns: the values of as many of the first keys as a run of `ada` is shown.
    std::vector<Bytes> read_run(const std::vector<ByteView>& keys, Verb verb = Verb::kRead) {
        std::vector<Bytes> values;
        on_core([&] {
            const kv::KeyspaceHandle read = keyspace();
            ReadBatch batch;
            access().begin_reads(batch, ada_, read);
            if (batch.add_each(keys, verb) == 0) {
                return;
            }
            const kv::ReadResults results = batch.peek(/*waiter=*/nullptr);
            for (const std::optional<mvcc::Record>& record : results.records) {
                values.emplace_back(record ? record->value : ByteView("(absent)"));
            }
        });
        return values;
    }
    // Returns: how many of the first operations a run of `ada` has taken and finished.
    std::size_t write_run(const std::vector<mvcc::Operation>& operations) {
        wait_for_shard_levels();
        replication::testing::ToldRun told;
        std::size_t count = 0;
        ShardId shard;
        on_core([&] { count = access().submit_run(ada_, *keyspace(), operations, &told, &shard); });
        world_.run_until([&] { return told.outcomes.size() >= count; });
        return told.outcomes.size();
    }

    security::Policy::Named<security::Audited> audited_;  // for the next grant()
    AccessByCore cores_;
    std::unique_ptr<PolicySync> sync_;
    kv::CallContext ada_;
    std::uint64_t serial_ = 0;
};

TEST_F(AccessRules, AnOpenClusterPermitsEverything) {
    EXPECT_TRUE(act(Verb::kSecure).ok());
    EXPECT_TRUE(access().authorizer().may({}, Verb::kOperate));
    EXPECT_TRUE(run(access().get({}, keyspace(), "b1", Revision())).ok());
}

TEST_F(AccessRules, ARefusedActionNamesItsPermissionAndIsAudited) {
    grant(security::verbs_of(Verb::kObserve));

    EXPECT_TRUE(act(Verb::kObserve).ok());
    EXPECT_FALSE(access().authorizer().may(ada_, Verb::kOperate));
    EXPECT_TRUE(refusals().empty());
    EXPECT_EQ(
        act(Verb::kOperate).to_string(),
        Status(Code::kPermissionDenied, "'ada' lacks the permission 'operate', which a test needs")
            .to_string());
    ASSERT_EQ(refusals().size(), 1U);
    EXPECT_EQ(refusals().front().user, "ada");
}

TEST_F(AccessRules, OnlyAuditedActionsAreRefusedWhileTheLogCannotBeWritten) {
    grant(security::verbs_of(Verb::kObserve, Verb::kOperate), {Code::kUnavailable, "full"});

    EXPECT_TRUE(act(Verb::kObserve).ok());
    EXPECT_EQ(act(Verb::kOperate).code(), Code::kUnavailable);
}

TEST_F(AccessRules, RefusalsBeyondTheRateLimitAreCounted) {
    grant(0);

    on_core([&] {
        for (std::uint64_t i = 0; i < AuditSink::kRefusalsPerSecondMax + 3; ++i) {
            EXPECT_FALSE(access().authorizer().authorize_action(ada_, Verb::kAudit, "a test").ok());
        }
    });

    EXPECT_EQ(refusals().size(), AuditSink::kRefusalsPerSecondMax);
    EXPECT_EQ(access().audit().take_dropped_count(), 3U);
}

TEST_F(AccessRules, ReadsShowOnlyGrantedKeys) {
    grant(security::verbs_of(Verb::kRead));

    const mvcc::ScanPage page = *run(access().scan(ada_, keyspace(), {}));

    ASSERT_EQ(page.rows.size(), 1U);
    EXPECT_EQ(page.rows.front().key, "a1");
    EXPECT_EQ(run(access().get(ada_, keyspace(), "b1", Revision())).status().code(),
              Code::kPermissionDenied);
}

TEST_F(AccessRules, ARunOfReadsEndsBeforeTheFirstKeyThatIsNotGranted) {
    EXPECT_EQ(read_run({"a1", "b1"}), (std::vector<Bytes>{"granted", "secret"}));

    grant(security::verbs_of(Verb::kRead));

    EXPECT_EQ(read_run({"a1", "a2", "b1", "a1"}), (std::vector<Bytes>{"granted", "(absent)"}));
    EXPECT_TRUE(read_run({"b1", "a1"}).empty());
    ada_.caller->credential.name = "stranger";
    grant(security::verbs_of(Verb::kRead));
    EXPECT_TRUE(read_run({"a1"}).empty());
}

TEST_F(AccessRules, ARunShowsNoValueToACallerThatMayOnlyList) {
    grant(security::verbs_of(Verb::kList));

    EXPECT_TRUE(read_run({"a1"}).empty());
    EXPECT_EQ(read_run({"a1", "a2", "b1"}, Verb::kList), (std::vector<Bytes>{"", "(absent)"}));
}

TEST_F(AccessRules, ARunOfWritesEndsBeforeTheFirstOperationThatIsNotGranted) {
    using kv::testing::put_of;
    const mvcc::Operation increment =
        kv::testing::operation_of(mvcc::OperationKind::kIncrement, "a3");
    grant(security::verbs_of(Verb::kWrite));

    EXPECT_EQ(write_run({put_of("a1", "new"), put_of("b1", "new"), put_of("a2", "new")}), 1U);
    EXPECT_EQ(write_run({put_of("a1", "new"), increment}), 1U) << "it shows the sum";

    EXPECT_EQ(value("a1"), "new");
    EXPECT_EQ(value("b1"), "secret");
    EXPECT_EQ(value("a2"), std::nullopt);
    EXPECT_EQ(value("a3"), std::nullopt);
}

TEST_F(AccessRules, ARunTakesNothingThatNeedsAnAuditRecord) {
    const std::vector<mvcc::Operation> writes{kv::testing::put_of("a2", "new")};

    audited_["default"] = security::Audited::kWrites;
    grant(security::kKeyVerbs);
    EXPECT_EQ(write_run(writes), 0U);
    EXPECT_EQ(read_run({"a1"}).size(), 1U);

    audited_["default"] = security::Audited::kAll;
    grant(security::kKeyVerbs);
    EXPECT_EQ(write_run(writes), 0U);
    EXPECT_TRUE(read_run({"a1"}).empty());
    EXPECT_TRUE(read_run({"a1"}, Verb::kList).empty());
}

TEST_F(AccessRules, AWatchEndsWithThePermissionOfItsCaller) {
    grant(security::verbs_of(Verb::kRead));
    kv::WatchRequest request;
    request.from = "a";
    request.to = "b";
    bool is_woken = false;
    auto watch = *run(access().open_watch(ada_, keyspace(), request, [&] { is_woken = true; }));

    is_woken = false;
    grant(security::verbs_of(Verb::kList));

    EXPECT_TRUE(is_woken);
    on_core([&] {
        kv::WatchBatch batch;
        EXPECT_EQ(watch->take(batch).status().code(), Code::kPermissionDenied);
        watch.reset();
    });
}

TEST_F(AccessRules, ATransactionIsAuthorizedAgainAtItsCommit) {
    grant(security::kKeyVerbs);
    AuthorizedInteraction transaction(access(), keyspace());
    ASSERT_TRUE(run(transaction.read(ada_, {"a1"})).ok());

    grant(security::verbs_of(Verb::kWrite));

    EXPECT_EQ(run(transaction.commit(ada_)).status().code(), Code::kPermissionDenied);
}

}  // namespace
}  // namespace kvstore::access
