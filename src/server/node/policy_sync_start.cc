#include "server/node/policy_sync_start.h"

#include <chrono>
#include <string>
#include <utility>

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
                     .sources = config->machine.aws};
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
                          config.resp_addr.is_loopback() && config.trusted_proxies.empty();
    if (is_local || config.insecure || config.is_secured || secures_at_start(config)) {
        return {};
    }
    return {Code::kInvalidArgument,
            "this node has joined, but other machines can reach it and its cluster still serves "
            "anonymous clients, or will again when the trial period expires; start it again with "
            "--insecure, or after `kvstore security require` and `confirm`"};
}

}  // namespace

async::Task<Result<std::unique_ptr<access::PolicySync>>> start_policy_sync(
    kv::Kv* kv,
    const access::AccessByCore* cores,
    const NodeOptions* config,
    env::Address http,
    security::CertificateOffice* certificates) {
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
    auto policy_sync = std::make_unique<access::PolicySync>(*kv, *cores, std::move(options));
    co_await policy_sync->start();
    const Status checked =
        policy_sync->is_secured() ? Status() : check_may_be_open(*config, has_lost_rules);
    if (!checked.ok()) {
        policy_sync->begin_stop();
        co_await policy_sync->stop();
        co_return checked;
    }
    co_return policy_sync;
}

async::Task<Result<std::string>> bootstrap_security(kv::Kv* kv,
                                                    access::PolicySync* policy_sync,
                                                    std::string password) {
    constexpr int kRoundsBetweenLines = 10;
    if (kv->level() == kFirstLevel) {
        co_return Status(Code::kInvalidArgument,
                         "security.bootstrap: the data was written by an older version; start with "
                         "--insecure, and run `kvstore cluster upgrade` first");
    }
    env::Env& env = kv->env();
    const bool is_drawn = password.empty();
    if (is_drawn) {
        password = security::draw_password(env.entropy);
    }
    const Bytes secret = security::draw_bytes(env.entropy, crypto::kDigestSize);
    const crypto::PasswordHash hash = co_await policy_sync->logins().hash(password);
    security::Caller owner;
    owner.proof.kind = security::Proof::Kind::kOwner;
    const auto next_stage = [&](security::Policy& policy) {
        return policy.stage.stage == security::Stage::kOpen
                   ? security::enable(policy, secret, hash)
                   : security::require(policy, /*try_ms=*/0, /*now_ms=*/0);
    };
    for (int round = 1; !policy_sync->is_secured(); ++round) {
        const auto changed = co_await policy_sync->change(owner, next_stage);
        if (changed.ok()) {
            continue;
        }
        const Status& why = changed.status();
        if (why.code() == Code::kDiskFull || why.code() == Code::kIoError) {
            co_return why;
        }
        if (round % kRoundsBetweenLines == 0) {
            log_info("waiting to secure the cluster", {{"reason", why.message()}});
        }
        co_await env.clock.sleep(std::chrono::milliseconds(100));
    }
    policy_sync->note({.event = "secure",
                       .at_ms = to_unix_ms(env.clock.wall_now()),
                       .action = "security.bootstrap"});
    log_info("logins are required", {{"because", "security.bootstrap"}});
    const auto policy = co_await policy_sync->newest_policy();
    if (!is_drawn || policy->secret != secret) {
        password.clear();
    }
    co_return password;
}

}  // namespace kvstore::server
