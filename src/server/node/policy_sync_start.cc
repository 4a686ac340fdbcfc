#include "server/node/policy_sync_start.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "config/peer_list.h"
#include "crypto/digest.h"
#include "http/url.h"
#include "security/policy_file.h"
#include "security/secrets.h"
#include "security/stage_changes.h"
#include "server/service_call.h"

namespace kvstore::server {
namespace {

async::Task<Result<Bytes>> fetch_token_keys(env::Env* env, const NodeOptions* config) {
    const std::optional<http::Url> url = http::parse_url(config->token_keys);
    if (!url) {
        Result<Bytes> text =
            Status(Code::kUnimplemented, "this program cannot read token keys from a file");
        const auto read = [&] {
            text = config->read_file(config->token_keys);
        };
        if (config->read_file != nullptr) {
            co_await env->disk.run_blocking(read);
        }
        co_return text;
    }
    ServiceCall call{.server = url->address,
                     .has_tls = url->has_tls,
                     .request = {.target = url->target},
                     .response_bytes_max = 1U << 20U,
                     .find_variable = config->machine.aws.find_variable};
    call.request.headers.emplace_back("Accept", "application/jwk-set+json, application/json");
    KVSTORE_CO_TRY(http::Response answer, co_await call_service(env, std::move(call)));
    if (answer.status != 200) {
        const bool is_redirect = answer.status / 100 == 3;
        co_return Status(
            Code::kUnavailable,
            "HTTP status " + std::to_string(answer.status) +
                (is_redirect ? "; redirects are not followed, so set the final URL" : ""));
    }
    co_return std::move(answer.body);
}

async::Task<Status> check_links_have_tls(env::Env* env, security::CertificateOffice* certificates) {
    const auto deadline = async::Deadline::after(env->clock.now(), std::chrono::seconds(3));
    const security::TlsStatus status = co_await certificates->settled_status(deadline);
    co_return status.check_may_require();
}

// The file `secured` and a join token stand in for --insecure, so the rules must bear them out.
Status check_may_be_open(const NodeOptions& config, bool has_lost_rules) {
    if (has_lost_rules) {
        return {Code::kCorruption,
                "the data directory is secured, and its access rules are gone; start the node "
                "while the other members run, or restore the file `policy` from a copy of this "
                "directory; if the "
                "cluster was relaxed meanwhile, remove the file `secured`"};
    }
    const bool is_local = config.http_addr.is_loopback() && config.grpc_addr.is_loopback() &&
                          config.resp_addr.is_loopback() && config.trusted_proxies.empty() &&
                          (!config.sentinel_addr || config.sentinel_addr->is_loopback());
    if (is_local || config.insecure || config.is_secured || secures_at_start(config) ||
        !config.resp_password_file.empty()) {
        return {};
    }
    return {Code::kInvalidArgument,
            "this node has joined, but other machines can reach it and its cluster still serves "
            "anonymous clients, or will again when the trial period expires; start it again with "
            "--insecure, or after `kvstore security require` and `confirm`"};
}

// ---- securing the cluster at the start ----

security::Caller owner_caller() {
    security::Caller owner;
    owner.credential.kind = security::Credential::Kind::kOwner;
    return owner;
}

// Pauses before the next attempt. Errors: `why`, if no attempt can succeed.
async::Task<Status> wait_to_retry(env::Env* env, Status why, int round) {
    constexpr int kRoundsBetweenLines = 10;
    if (why.code() == Code::kDiskFull || why.code() == Code::kIoError ||
        why.code() == Code::kTooLarge) {
        co_return why;
    }
    if (round % kRoundsBetweenLines == 1) {
        log_info("waiting to secure the cluster", {{"reason", why.message()}});
    }
    co_await env->clock.sleep(std::chrono::milliseconds(100));
    co_return Status();
}

// The cluster may have been relaxed, or its password changed, while this node was down.
async::Task<Status> wait_for_newest_rules(kv::Kv* kv, access::PolicySync* policy_sync) {
    for (int round = 1;; ++round) {
        const auto deadline =
            async::Deadline::after(kv->env().clock.now(), std::chrono::seconds(1));
        const Status refreshed = co_await kv->keyspaces().refresh(deadline);
        if (refreshed.ok()) {
            break;
        }
        KVSTORE_CO_TRY_OK(co_await wait_to_retry(&kv->env(), refreshed, round));
    }
    static_cast<void>(co_await policy_sync->newest_policy());
    co_return Status();
}

// Returns: as bootstrap_security().
async::Task<Result<std::string>> require_logins(kv::Kv* kv,
                                                access::PolicySync* policy_sync,
                                                const NodeOptions* config) {
    const std::string setting =
        secures_at_start(*config) ? "security.bootstrap" : "resp.password_file";
    if (kv->level() == kFirstLevel) {
        co_return Status(Code::kInvalidArgument,
                         setting +
                             ": the data was written by an older version; start with --insecure "
                             "instead, and run `kvstore cluster upgrade` first");
    }
    env::Env& env = kv->env();
    const bool is_drawn = config->first_password.empty();
    std::string password = is_drawn ? security::draw_password(env.entropy) : config->first_password;
    const Bytes secret = security::draw_bytes(env.entropy, crypto::kDigestSize);
    const crypto::PasswordHash hash = co_await policy_sync->logins().hash(password);
    const auto next_stage = [&](security::Policy& policy) {
        return policy.stage.stage == security::Stage::kOpen
                   ? security::enable(policy, secret, hash)
                   : security::require(policy, /*try_ms=*/0, /*now_ms=*/0);
    };
    for (int round = 1; !policy_sync->is_secured(); ++round) {
        const auto changed = co_await policy_sync->change(owner_caller(), next_stage);
        if (!changed.ok()) {
            KVSTORE_CO_TRY_OK(co_await wait_to_retry(&env, changed.status(), round));
        }
    }
    policy_sync->note(
        {.event = "secure", .at_ms = to_unix_ms(env.clock.wall_now()), .action = setting});
    log_info("logins are required", {{"because", setting}});
    const auto policy = co_await policy_sync->newest_policy();
    if (!is_drawn || policy->secret != secret) {
        password.clear();
    }
    co_return password;
}

std::vector<crypto::PasswordHash> default_passwords(const security::Policy& policy) {
    const auto user = policy.users.find(security::kDefaultUser);
    return user != policy.users.end() ? user->second.passwords
                                      : std::vector<crypto::PasswordHash>();
}

// A password that is stored already is kept: a new hash of it would end the logins on other nodes.
async::Task<Status> try_store_resp_password(env::Env* env,
                                            access::PolicySync* policy_sync,
                                            const security::Policy* policy,
                                            const std::string* password) {
    const std::vector<crypto::PasswordHash> stored = default_passwords(*policy);
    const Bytes matched = co_await policy_sync->logins().match(stored, *password);
    if (!matched.empty() && stored.size() == 1) {
        co_return Status();
    }
    const crypto::PasswordHash hash = co_await policy_sync->logins().hash(*password);
    const auto replace = [&](security::Policy& newest) -> Status {
        if (default_passwords(newest) != stored) {
            return {Code::kConflict, "another node has just changed the password"};
        }
        security::set_default_password(newest, hash);
        return {};
    };
    const auto changed = co_await policy_sync->change(owner_caller(), replace);
    KVSTORE_CO_TRY_OK(changed.status());
    policy_sync->note({.event = "secure",
                       .at_ms = to_unix_ms(env->clock.wall_now()),
                       .action = "user change default password (resp.password_file)"});
    if (!stored.empty()) {
        log_warning(
            "resp.password_file has replaced the password of the user 'default' on all nodes",
            {{"help", "give all nodes the same file, or the next start changes it again"}});
    }
    co_return Status();
}

async::Task<Status> store_resp_password(env::Env* env,
                                        access::PolicySync* policy_sync,
                                        const NodeOptions* config) {
    std::shared_ptr<const security::Policy> policy;
    for (int round = 1;; ++round) {
        policy = co_await policy_sync->newest_policy();
        const Status stored = co_await try_store_resp_password(
            env, policy_sync, policy.get(), &config->resp_password);
        if (stored.ok()) {
            break;
        }
        KVSTORE_CO_TRY_OK(co_await wait_to_retry(env, stored, round));
    }
    log_info(
        "every client must log in; the user 'default' has the password of resp.password_file",
        {{"help", "to manage users: kvstore user passwd admin --data-dir " + config->data_dir}});
    if (config->security.allows_plain) {
        log_warning(
            "resp.password_file admits clients without TLS on every port; anyone who can read "
            "their traffic gets their passwords and data, and can change their requests",
            {{"help", "to require TLS: --security-plain-clients refuse"}});
    }
    const auto user = policy->users.find(security::kDefaultUser);
    if (user != policy->users.end() && user->second.is_disabled) {
        log_warning("the user 'default' is disabled, so its password is refused",
                    {{"help", "kvstore user enable default"}});
    }
    co_return Status();
}

}  // namespace

async::Task<Status> start_policy_sync(kv::Kv* kv,
                                      const access::AccessByCore* cores,
                                      const NodeOptions* config,
                                      env::Address http,
                                      security::CertificateOffice* certificates,
                                      std::unique_ptr<access::PolicySync>* started) {
    Result<security::Policy> saved = co_await security::read_policy_file(&kv->env().disk);
    if (!saved.ok()) {
        co_return Status(saved.status().code(),
                         std::string(saved.status().message()) +
                             "; remove policy and policy-copy, and the node loads the rules from "
                             "the cluster's records");
    }
    const bool has_lost_rules =
        config->is_secured && saved->stage.stage != security::Stage::kRequired;
    access::PolicySyncOptions options{
        .settings = config->security, .saved = *std::move(saved), .has_lost_rules = has_lost_rules};
    options.owner_address = {.host = config::is_any_interface(http) ? "127.0.0.1" : http.host,
                             .port = http.port};
    options.has_proxies = !config->trusted_proxies.empty();
    if (!config->tokens.issuer.empty()) {
        options.tokens.rules = config->tokens;
        if (!http::parse_url(config->token_keys)) {
            options.tokens.keys_age_max = std::chrono::seconds(2);
        }
        options.tokens.fetch_keys = [env = &kv->env(), config] {
            return fetch_token_keys(env, config);
        };
    }
    options.ldap = {.directory = config->ldap_directory, .settings = config->ldap};
    options.may_require = [env = &kv->env(), certificates] {
        return check_links_have_tls(env, certificates);
    };
    *started = std::make_unique<access::PolicySync>(*kv, *cores, std::move(options));
    co_await (*started)->start();
    co_return (*started)->is_secured() ? Status() : check_may_be_open(*config, has_lost_rules);
}

async::Task<Result<std::string>> bootstrap_security(kv::Kv* kv,
                                                    access::PolicySync* policy_sync,
                                                    const NodeOptions* config) {
    if (!config->resp_password.empty()) {
        KVSTORE_CO_TRY_OK(co_await wait_for_newest_rules(kv, policy_sync));
    }
    std::string drawn;
    if (!policy_sync->is_secured()) {
        KVSTORE_CO_TRY(drawn, co_await require_logins(kv, policy_sync, config));
    }
    if (!config->resp_password.empty()) {
        KVSTORE_CO_TRY_OK(co_await store_resp_password(&kv->env(), policy_sync, config));
    }
    co_return drawn;
}

}  // namespace kvstore::server
