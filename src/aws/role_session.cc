#include "aws/role_session.h"

#include <algorithm>
#include <string>
#include <utility>

namespace kvstore::aws {
namespace {

constexpr Duration kRoleRenewalLead = std::chrono::minutes(5);
constexpr Duration kRoleRenewalPause = std::chrono::seconds(30);
constexpr Duration kRoleConnectTime = std::chrono::seconds(5);
constexpr std::size_t kRoleAnswerBytesMax = 64U << 10U;

std::string describe_role(const AwsRole& role) {
    const std::string place = role.route.endpoint.authority();
    if (role.kind == AwsRole::Kind::kWebIdentity) {
        return "web identity from STS at " + place;
    }
    return (role.kind == AwsRole::Kind::kContainer ? "container credentials from "
                                                   : "instance role from ") +
           place;
}

}  // namespace

RoleSession::RoleSession(
    env::Env& env, AwsRole role, http::ClientTls tls, AwsSources sources, Duration timeout)
    : env_(env),
      role_(std::move(role)),
      sources_(sources),
      timeout_(timeout),
      network_(env, role_.route.proxy, std::move(tls)),
      idle_(env.scheduler) {
    idle_.set();
}

async::Task<Result<AwsCredentials>> RoleSession::load() {
    const MonotonicTime now = env_.clock.now();
    if (idle_.is_set() && now >= std::min(renews_at_, ends_at_)) {
        co_await renew();
    } else if (now >= ends_at_) {
        co_await idle_;
    }
    if (!last_fetch_.ok() && env_.clock.now() >= ends_at_) {
        co_return last_fetch_.with_context(describe_role(role_));
    }
    co_return held_;
}

async::Task<void> RoleSession::renew() {
    idle_.reset();
    const auto grant = co_await fetch();
    const MonotonicTime now = env_.clock.now();
    last_fetch_ = grant.status();
    renews_at_ = now + kRoleRenewalPause;
    if (grant.ok()) {
        held_ = grant->credentials;
        // Credentials that seem to have expired get a try, since a clock may be wrong.
        ends_at_ = now + std::max(grant->life, kRoleRenewalPause);
        renews_at_ = std::max(renews_at_, ends_at_ - kRoleRenewalLead);
    }
    idle_.set();
}

async::Task<Result<RoleGrant>> RoleSession::fetch() {
    auto preparing =
        role_.kind == AwsRole::Kind::kInstance ? prepare_for_instance() : prepare_with_token();
    KVSTORE_CO_TRY(auto request, co_await std::move(preparing));
    KVSTORE_CO_TRY(const auto answer, co_await ask(std::move(request)));
    co_return parse_role_grant(answer, role_.kind, env_.clock.wall_now());
}

async::Task<Result<http::ClientRequest>> RoleSession::prepare_with_token() {
    Result<std::string> token = std::string();
    const auto read = [&] {
        token = load_role_token(role_, sources_);
    };
    co_await env_.disk.run_blocking(read);
    KVSTORE_CO_TRY_OK(token.status());
    http::ClientRequest request{.target = role_.route.endpoint.target};
    if (role_.kind == AwsRole::Kind::kWebIdentity) {
        request.method = http::Method::kPost;
        request.headers.emplace_back("Content-Type", "application/x-www-form-urlencoded");
        request.body = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=" +
                       http::percent_encode(role_.arn) +
                       "&RoleSessionName=" + http::percent_encode(role_.session_name) +
                       "&WebIdentityToken=" + http::percent_encode(*token);
    } else if (!token->empty()) {
        request.headers.emplace_back("Authorization", *token);
    }
    co_return request;
}

async::Task<Result<http::ClientRequest>> RoleSession::prepare_for_instance() {
    http::ClientRequest login{.method = http::Method::kPut, .target = "/latest/api/token"};
    login.headers.emplace_back("X-aws-ec2-metadata-token-ttl-seconds", "300");
    const auto token = co_await ask(std::move(login));
    if (token.status().code() == Code::kDeadlineExceeded) {
        co_return Status(Code::kDeadlineExceeded,
                         "no response in time; a container needs a metadata hop limit of 2");
    }
    KVSTORE_CO_TRY_OK(token.status());
    if (!is_aws_token(token->body)) {
        co_return Status(Code::kUnavailable,
                         "its response is not a token; check AWS_EC2_METADATA_SERVICE_ENDPOINT");
    }
    http::ClientRequest request{.target = "/latest/meta-data/iam/security-credentials/"};
    request.headers.emplace_back("X-aws-ec2-metadata-token", token->body);
    KVSTORE_CO_TRY(const auto names, co_await ask(request));
    const std::string name = names.body.substr(0, names.body.find_first_of("\r\n"));
    if (!is_aws_token(name)) {
        co_return Status(Code::kPermissionDenied,
                         "it returned no role; attach one to the instance");
    }
    request.target += name;
    co_return request;
}

async::Task<Result<http::Response>> RoleSession::ask(http::ClientRequest request) {
    if (is_cancelled_) {
        co_return Status(Code::kUnavailable, "cancelled");
    }
    const http::ClientOptions options{.body_bytes_max = kRoleAnswerBytesMax,
                                      .connect_timeout = kRoleConnectTime};
    client_ = std::make_unique<http::Client>(network_.env(), role_.route.endpoint.address, options);
    request.headers.emplace_back("Host", role_.route.endpoint.authority());
    const auto deadline = async::Deadline::after(env_.clock.now(), timeout_);
    auto answer = co_await client_->request(std::move(request), deadline);
    client_.reset();
    // A store would take kTooLarge for a damaged object.
    if (answer.status().code() == Code::kTooLarge) {
        co_return Status(Code::kUnavailable, "its response is too large; check the address");
    }
    KVSTORE_CO_TRY_OK(answer.status());
    KVSTORE_CO_TRY_OK(judge_role_answer(*answer, role_.kind));
    co_return answer;
}

void RoleSession::forget(const AwsCredentials& refused) {
    if (refused.token == held_.token) {
        ends_at_ = MonotonicTime::min();
    }
}

void RoleSession::cancel() {
    is_cancelled_ = true;
    if (client_ != nullptr) {
        client_->cancel();
    }
}

}  // namespace kvstore::aws
