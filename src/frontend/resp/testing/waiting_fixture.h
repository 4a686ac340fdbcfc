// The fixture of the tests of blocked clients, client tracking and command rules.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/policy_sync.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {

class WaitingFixture : public NewestRespFixture {
protected:
    WaitingFixture() { wait_for_shard_levels(); }

    // Database 1, split at "m".
    void make_database_1(Duration history) {
        kv::KeyspaceOptions options;
        options.engine = replication::EngineKind::kMemory;
        options.history = history;
        const std::vector<Bytes> split_at{"m"};
        ASSERT_TRUE(
            world_.block_on(machine_, kv_->catalog().create({}, "redis/1", options, split_at))
                .ok());
        wait_for_shard_levels();
        ASSERT_EQ(call("SELECT 1"), "+OK\r\n");
    }
    void drop_database_1() {
        ASSERT_TRUE(world_.block_on(machine_, kv_->catalog().drop({}, "redis/1")).ok());
    }

    // The number behind `name` in INFO.
    std::string info(const std::string& name) {
        const std::string text = call("INFO");
        const std::size_t begin = text.find("\n" + name + ":") + name.size() + 2;
        return text.substr(begin, text.find('\r', begin) - begin);
    }

    std::unique_ptr<TestClient> connect_as(std::string user) {
        std::unique_ptr<TestClient> client = connect();
        client->call("PING");
        auto caller = std::make_shared<security::Caller>();
        caller->origin.protocol = security::kRedisProtocol;
        caller->credential = {.kind = security::Credential::Kind::kCertificate,
                              .name = std::move(user)};
        dynamic_cast<Session&>(*handler_).use_caller(std::move(caller));
        return client;
    }
    // Turns access rules on. `ada` may use all keys, and `bob` has these permissions on all keys.
    void grant_bob(security::Verbs verbs) {
        using security::Verb;
        auto policy = std::make_shared<security::Policy>();
        policy->roles["of-ada"] = {{.verbs = security::verbs_of(Verb::kRead, Verb::kWrite)}};
        policy->roles["of-bob"] = {{.verbs = verbs}};
        policy->users["ada"].roles = {{.role = "of-ada"}};
        policy->users["bob"].roles = {{.role = "of-bob"}};
        use_policy(std::move(policy));
    }
    void use_policy(std::shared_ptr<const security::Policy> policy) {
        auto rules = std::make_shared<security::Rules>();
        rules->serial = ++serial_;
        rules->policy = std::move(policy);
        rules->stage = security::Stage::kRequired;
        rules->confirmed_until = MonotonicTime::max();
        rules->allows_plain = true;
        if (sync_ == nullptr) {
            access::PolicySyncOptions options;
            options.settings.audit_hashes_keys = false;
            sync_ = std::make_unique<access::PolicySync>(*kv_, cores_, std::move(options));
        }
        access_->authenticator().install(*sync_, std::move(rules));
        world_.run_for(std::chrono::milliseconds(100));
    }
    // Since the last call, the newest first.
    std::vector<security::AuditEvent> take_refusals() {
        return sync_->auditor().recent_refusals(/*clears=*/true);
    }

private:
    const access::AccessByCore cores_ = access::AccessByCore(1);
    std::unique_ptr<access::PolicySync> sync_;  // not started
    std::uint64_t serial_ = 0;
};

}  // namespace kvstore::resp
