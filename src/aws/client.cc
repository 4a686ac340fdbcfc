#include "aws/client.h"

#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "crypto/digest.h"
#include "env/retry.h"

namespace kvstore::aws {
namespace {

constexpr std::uint32_t kAwsAttemptsMax = 5;
constexpr int kAwsTimeoutsMax = 2;
constexpr Duration kAwsFirstPause = std::chrono::milliseconds(100);
constexpr Duration kAwsConnectTime = std::chrono::seconds(5);
constexpr Duration kAwsTimeOfAByte = std::chrono::microseconds(8);  // a megabit a second
constexpr Duration kLineIdleMax = std::chrono::seconds(15);  // a firewall may forget an idle one
constexpr std::size_t kLineAnswersMax = 100;
constexpr Duration kLineDistrust = std::chrono::minutes(10);
constexpr auto kAwsClockSlack = std::chrono::minutes(1);

// S3 says so in XML, and KMS in JSON.
bool says_token_expired(const http::Response& answer) {
    return (answer.status == 400 || answer.status == 403) && answer.body.contains("ExpiredToken");
}

Result<AwsSetup> load_aws_setup(const AwsClient::Options& options) {
    AwsSetup setup;
    KVSTORE_TRY(setup.route,
                load_aws_route(options.settings, options.sources, options.service, options.bucket));
    KVSTORE_TRY(setup.tls, http::load_client_tls(setup.route.endpoint, setup.route.authorities));
    KVSTORE_TRY(setup.role, load_aws_role(options.settings, options.sources));
    if (setup.role) {
        const AwsRoute& route = setup.role->route;
        KVSTORE_TRY(setup.role_tls, http::load_client_tls(route.endpoint, route.authorities));
    }
    return setup;
}

Status explain_lost_call(const Status& why) {
    const std::string text(why.message());
    switch (why.code()) {
        case Code::kUnauthenticated:
            return {Code::kPermissionDenied,
                    text + "; set backup.s3.ca_file or AWS_CA_BUNDLE to its CA certificate"};
        case Code::kInvalidArgument:
        case Code::kPermissionDenied:
        case Code::kTooLarge: return why;
        default: return {Code::kUnavailable, Effect::kUnknown, text};
    }
}

}  // namespace

async::Task<Result<std::unique_ptr<AwsClient>>> AwsClient::open(env::Env* env, Options options) {
    Result<AwsSetup> setup = AwsSetup();
    const auto load = [&] {
        setup = load_aws_setup(options);
    };
    co_await env->disk.run_blocking(load);
    KVSTORE_CO_TRY_OK(setup.status());
    co_return std::make_unique<AwsClient>(*env, std::move(options), *setup);
}

AwsClient::AwsClient(env::Env& env, Options options, const AwsSetup& setup)
    : options_(std::move(options)),
      route_(setup.route),
      network_(env, route_.proxy, setup.tls),
      env_(network_.env()),
      free_lines_(env.scheduler, kLineCount) {
    if (setup.role) {
        session_ = std::make_unique<RoleSession>(
            env, *setup.role, setup.role_tls, options_.sources, options_.settings.timeout);
    }
}

async::Task<Result<Bytes>> AwsClient::call(AwsRequest request, ByteView body, Judge judge) {
    int timeouts = 0;
    env::Retry retry(env_, {.pause_first = kAwsFirstPause, .attempts_max = kAwsAttemptsMax});
    while (true) {
        const auto offset_before = clock_offset_;
        auto answer = co_await try_once(request, body);
        const Status outcome = answer.ok() ? judge(*answer) : explain_lost_call(answer.status());
        if (outcome.ok()) {
            co_return std::move(answer->body);
        }
        if (answer.ok()) {
            follow_clock(*answer);
        }
        timeouts += answer.status().code() == Code::kDeadlineExceeded ? 1 : 0;
        const bool renews = session_ != nullptr && answer.ok() && says_token_expired(*answer);
        const bool may_pass =
            renews || outcome.code() == Code::kUnavailable || clock_offset_ != offset_before;
        const bool tries_again =
            co_await retry.wait_if(may_pass && !is_cancelled_ && timeouts < kAwsTimeoutsMax);
        if (!tries_again) {
            co_return outcome;
        }
    }
}

async::Task<Result<http::Response>> AwsClient::try_once(AwsRequest request, ByteView body) {
    co_await free_lines_.acquire();
    Line* const line = std::ranges::find(lines_, false, &Line::is_busy);
    line->is_busy = true;
    auto answer = co_await exchange(line, std::move(request), body);
    if (session_ != nullptr && answer.ok() && says_token_expired(*answer)) {
        session_->forget(line->signer);
    }
    line->is_busy = false;
    free_lines_.release();
    co_return answer;
}

// Reads fixed keys for every request, so that they can rotate.
async::Task<Result<http::ClientRequest>> AwsClient::prepare(Line* line,
                                                            AwsRequest request,
                                                            ByteView body) {
    http::ClientRequest prepared{.method = request.method, .target = request.target()};
    Result<AwsCredentials> credentials = AwsCredentials();
    Bytes digest;
    const auto work = [&] {
        if (session_ == nullptr) {
            credentials = load_aws_credentials(options_.settings, options_.sources);
        }
        digest = crypto::sha256(body);
        prepared.body = body;
    };
    co_await env_.disk.run_blocking(work);
    if (session_ != nullptr) {
        credentials = co_await session_->load();
    }
    KVSTORE_CO_TRY(line->signer, std::move(credentials));
    request.headers["host"] = route_.endpoint.authority();
    if (sends_checksums_ && request.method == http::Method::kPut) {
        request.headers["x-amz-sdk-checksum-algorithm"] = "SHA256";
        request.headers["x-amz-checksum-sha256"] = base64_encode(digest);
    }
    sign_request(request,
                 digest,
                 line->signer,
                 {.service = signing_name(options_.service),
                  .region = route_.region,
                  .time = env_.clock.wall_now() + clock_offset_});
    prepared.headers.assign(request.headers.begin(), request.headers.end());
    co_return prepared;
}

// HTTP/1.1 pairs answers with requests by order alone, so a repeated answer could acknowledge an
// upload that was never stored. A connection is kept only while its answers have distinct ids.
async::Task<Result<http::Response>> AwsClient::exchange(Line* line,
                                                        AwsRequest request,
                                                        ByteView body) {
    KVSTORE_CO_TRY(http::ClientRequest prepared, co_await prepare(line, std::move(request), body));
    if (is_cancelled_) {
        co_return Status(Code::kUnavailable, "cancelled");
    }
    const MonotonicTime now = env_.clock.now();
    if (line->client == nullptr || !line->client->is_connected() ||
        now - line->used_at > kLineIdleMax) {
        const http::ClientOptions options{.body_bytes_max = options_.answer_bytes_max,
                                          .connect_timeout = kAwsConnectTime,
                                          .time_of_a_byte = kAwsTimeOfAByte};
        line->client = std::make_unique<http::Client>(env_, route_.endpoint.address, options);
        line->answer_ids.clear();
    }
    const auto deadline = async::Deadline::after(now, options_.settings.timeout);
    KVSTORE_CO_TRY(auto answer, co_await line->client->request(std::move(prepared), deadline));
    line->used_at = env_.clock.now();
    const std::string id(http::find_header(answer.headers, "x-amz-request-id").value_or(""));
    if (std::ranges::find(line->answer_ids, id) != line->answer_ids.end()) {
        line->client.reset();
        keeps_lines_from_ = now + kLineDistrust;
        co_return Status(Code::kUnavailable, "it sent a duplicate of an earlier response");
    }
    line->answer_ids.push_back(id);
    // After a failure a new connection may reach a healthier server.
    if (id.empty() || now < keeps_lines_from_ || answer.status >= 500 ||
        line->answer_ids.size() == kLineAnswersMax) {
        line->client.reset();
    }
    co_return answer;
}

void AwsClient::follow_clock(const http::Response& answer) {
    const auto told = http::parse_http_date(http::find_header(answer.headers, "Date").value_or(""));
    if (told && std::chrono::abs(*told - env_.clock.wall_now() - clock_offset_) > kAwsClockSlack) {
        clock_offset_ = *told - env_.clock.wall_now();
    }
}

void AwsClient::cancel() {
    is_cancelled_ = true;
    if (session_ != nullptr) {
        session_->cancel();
    }
    for (const Line& line : lines_) {
        if (line.client != nullptr) {
            line.client->cancel();
        }
    }
}

std::string describe_aws_error(unsigned status, std::string_view code) {
    const bool is_shown = !code.empty() && code.size() < 64 && has_letters_or(code, ".");
    return std::to_string(status) + (is_shown ? " " + std::string(code) : "");
}

}  // namespace kvstore::aws
