// The PolicySync changes the rules, and waits until the change is in force.
#include <algorithm>
#include <chrono>
#include <utility>

#include "access/policy_sync.h"
#include "base/parse.h"
#include "base/upgrade/feature.h"
#include "security/stage_changes.h"

namespace kvstore::access {
namespace {

using security::Credential;
using security::Policy;

// The version row is among the writes, so one change of the rules follows another.
Status store_policy(const Policy& before, const Policy& after, metadata::Transaction& transaction) {
    security::Rows rows = after.rows();
    std::size_t bytes = 0;
    for (const auto& [key, value] : rows) {
        bytes += key.size() + value.size();
    }
    if (bytes > security::kPolicyBytesMax) {
        return {Code::kTooLarge, "the access rules cannot exceed 8 MiB; share roles among users"};
    }
    transaction.replace_all(before.rows(), std::move(rows));
    return {};
}

bool takes_away(const Policy& before, const Policy& after) {
    const auto keeps_all = [](const auto& old, const auto& now) {
        return std::ranges::all_of(old, [&now](const auto& entry) {
            const auto found = now.find(entry.first);
            return found != now.end() && found->second == entry.second;
        });
    };
    // A new user who is disabled shuts out the tokens of that name.
    const auto is_newly_disabled = [&before](const auto& entry) {
        return entry.second.is_disabled && !before.users.contains(entry.first);
    };
    return !keeps_all(before.users, after.users) || !keeps_all(before.roles, after.roles) ||
           !keeps_all(before.keys, after.keys) || before.revoked != after.revoked ||
           std::ranges::any_of(after.users, is_newly_disabled);
}

// By the cluster's newest rules, which this node's may lag behind.
Status check_is_administrator(const Policy& policy,
                              const security::Caller& caller,
                              std::uint64_t now_ms) {
    KVSTORE_TRY_OK(
        security::check_credential(policy, caller.credential, caller.origin.protocol, now_ms));
    if (!security::permissions_of(policy, caller.credential).has(security::Verb::kSecure)) {
        return {Code::kPermissionDenied,
                "a change of the access rules needs a login with the permission 'secure'"};
    }
    return {};
}

// A caller with a password has not shown that any administrator has another way in.
Status check_keeps_a_way_in(const Policy& policy, const Credential& credential) {
    const auto can_log_in = [&policy](const auto& entry) {
        const security::User& user = entry.second;
        return !user.is_disabled && !user.passwords.empty() &&
               security::Permissions(policy.grants_of(user)).has(security::Verb::kSecure);
    };
    const bool has_password = credential.kind == Credential::Kind::kPassword ||
                              credential.kind == Credential::Kind::kAnyPassword;
    if (has_password && std::ranges::none_of(policy.users, can_log_in)) {
        return {Code::kConflict,
                "no administrator would have a password; give one a password, or make this change "
                "with a client certificate"};
    }
    return {};
}

Status check_is_storable(const Policy& policy, Level level) {
    for (const auto& [feature, is_used] :
         {std::pair(features::kExactGrants, policy.has_exact_grants()),
          std::pair(features::kFreeUserNames, policy.has_free_user_names()),
          std::pair(features::kSpiffeIds, policy.has_spiffe_ids()),
          std::pair(features::kChannelRules, policy.has_channel_rules()),
          std::pair(features::kCommandRules, policy.has_command_rules())}) {
        KVSTORE_TRY_OK(is_used ? check_feature(feature, level, Code::kConflict) : Status());
    }
    return {};
}

}  // namespace

async::Task<Result<RulesSpread>> PolicySync::change(security::Caller caller, RulesEdit edit) {
    KVSTORE_CO_TRY_OK(check_feature(features::kAccessRules, kv_.level(), Code::kConflict));
    const Status audited = co_await auditor_.flush();
    if (!audited.ok() && caller.credential.kind != Credential::Kind::kOwner) {
        co_return Status(Code::kUnavailable,
                         "the audit log cannot be written: " + std::string(audited.message()));
    }
    const Result<Written> written = co_await write_change(&caller, &edit);
    KVSTORE_CO_TRY_OK(written.status());
    if (written->version == 1) {
        note({.event = "secure",
              .at_ms = wall_ms(),
              .protocol = caller.origin.protocol,
              .address = caller.origin.host,
              .action = "security enable"});
    }
    co_return co_await wait_for_spread(*written);
}

async::Task<Result<PolicySync::Written>> PolicySync::write_change(const security::Caller* caller,
                                                                  RulesEdit* edit) {
    Written written;
    metadata::AsyncEdit of_rows = [&](metadata::Transaction* transaction) {
        return plan_change(transaction, caller, edit, &written);
    };
    metadata::UpdateOptions options{
        .timeout = std::chrono::seconds(5),
        .on_contention =
            Status(Code::kLocked, "the access rules were changed by another request; retry")};
    co_await changing_.acquire();
    Status stored = kv::stopping_status();
    if (!worker_.is_stopping()) {
        stored = co_await kv_.metadata().update(std::move(of_rows), std::move(options));
    }
    changing_.release();
    KVSTORE_CO_TRY_OK(stored);
    co_return written;
}

async::Task<Status> PolicySync::plan_change(metadata::Transaction* transaction,
                                            const security::Caller* caller,
                                            RulesEdit* edit,
                                            Written* written) {
    KVSTORE_CO_TRY_OK(worker_.is_stopping() ? kv::stopping_status() : Status());
    KVSTORE_CO_TRY(const Policy before, Policy::of_rows(transaction->rows().rows));
    Policy after = before;
    if (before.version != 0) {
        KVSTORE_CO_TRY_OK(check_is_administrator(before, *caller, wall_ms()));
    }
    const Status edited = (*edit)(after);
    if (after.secret.empty()) {
        co_return Status(Code::kConflict,
                         "security is not enabled; run `kvstore security enable` first");
    }
    KVSTORE_CO_TRY_OK(edited);
    KVSTORE_CO_TRY_OK(security::check_policy(after));
    KVSTORE_CO_TRY_OK(check_is_storable(after, kv_.level()));
    KVSTORE_CO_TRY_OK(check_keeps_a_way_in(after, caller->credential));
    if (after.stage.stage == security::Stage::kRequired &&
        before.stage.at(wall_ms()) != security::Stage::kRequired) {
        KVSTORE_CO_TRY_OK(co_await check_may_require(caller, before.version));
    }
    // A change that changes nothing is written too: its caller may repeat one that is not in force yet.
    written->takes_away = after == before || takes_away(before, after);
    written->version = after.version = std::max(before.version, policy_->version) + 1;
    co_return store_policy(before, after, *transaction);
}

// The port for peers and a start go by the stored stage alone. A failure is left to the next call.
async::Task<void> PolicySync::record_end_of_try() {
    const security::StageRecord tried = policy_->stage;
    if (tried.at(confirmed_ms_) == tried.stage) {
        co_return;
    }
    security::Caller owner;
    owner.credential.kind = Credential::Kind::kOwner;
    RulesEdit edit = [&tried](Policy& policy) {
        return policy.stage == tried ? security::relax(policy)
                                     : Status(Code::kConflict, "the stage has changed");
    };
    const Result<Written> written = co_await write_change(&owner, &edit);
    if (written.ok()) {
        note({.event = "secure", .at_ms = wall_ms(), .action = "the try has ended"});
    }
}

async::Task<Status> PolicySync::check_may_require(const security::Caller* caller,
                                                  std::uint64_t version) {
    if (!caller->origin.tls && !options_.settings.allows_plain &&
        caller->credential.kind != Credential::Kind::kOwner) {
        co_return Status(
            Code::kConflict,
            "this connection has no TLS, and would be locked out; connect with TLS and retry");
    }
    const Written newest{.version = version};
    const RulesSpread spread = co_await wait_for_spread(newest);
    if (!spread.silent_nodes.empty()) {
        co_return Status(
            Code::kConflict,
            "the node '" + spread.silent_nodes.front() +
                "' does not have the newest rules; start it, or remove it from the cluster");
    }
    if (options_.may_require) {
        co_return co_await options_.may_require();
    }
    co_return Status();
}

async::Task<Result<RulesSpread>> PolicySync::load_spread(std::uint64_t version) {
    const std::vector<cluster::NodeRecord> nodes = members();
    std::vector<Bytes> keys;
    keys.reserve(nodes.size());
    for (const cluster::NodeRecord& node : nodes) {
        keys.push_back(seen_key(node.id));
    }
    KVSTORE_CO_TRY(const auto seen, co_await kv_.metadata().read_some(std::move(keys)));
    RulesSpread spread;
    spread.node_count = nodes.size();
    for (const cluster::NodeRecord& node : nodes) {
        if (parse_uint64(seen.find(seen_key(node.id)).value_or("0")).value_or(0) < version) {
            spread.silent_nodes.push_back(node.name);
        }
    }
    spread.is_in_force = spread.silent_nodes.empty();
    co_return spread;
}

async::Task<RulesSpread> PolicySync::wait_for_spread(Written written) {
    constexpr Duration kShortWait = std::chrono::milliseconds(1500);
    constexpr Duration kLongWaitMax = std::chrono::seconds(30);
    env::Clock& clock = kv_.env().clock;
    const Duration age_max = options_.settings.policy_max_age;
    const Duration stale_after = age_max + std::chrono::milliseconds(500);
    const bool outwaits =
        written.takes_away && age_max != Duration::zero() && age_max <= kLongWaitMax;
    const MonotonicTime end = clock.now() + (outwaits ? stale_after : kShortWait);
    RulesSpread spread;
    for (const cluster::NodeRecord& node : members()) {
        spread.silent_nodes.push_back(node.name);
    }
    spread.node_count = spread.silent_nodes.size();
    while (!spread.is_in_force && !worker_.is_stopping() && clock.now() < end) {
        co_await clock.sleep(std::chrono::milliseconds(20));
        if (Result<RulesSpread> newer = co_await load_spread(written.version); newer.ok()) {
            spread = *std::move(newer);
        }
    }
    spread.is_in_force = spread.is_in_force || (outwaits && clock.now() >= end);
    co_return spread;
}

}  // namespace kvstore::access
