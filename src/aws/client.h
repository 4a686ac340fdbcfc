// Sends signed requests to one AWS service, and tries again where that may help.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/sync.h"
#include "aws/profile.h"
#include "aws/role_session.h"
#include "base/callback.h"
#include "env/env.h"
#include "http/client.h"
#include "http/outbound_network.h"

namespace kvstore::aws {

// What a client has read from the settings, variables and files of its machine.
struct AwsSetup {
    AwsRoute route;
    http::ClientTls tls;
    std::optional<AwsRole> role;  // none: fixed keys
    http::ClientTls role_tls;
};

// Lifetime  No call is under way when it is destroyed. The env outlives it.
// Runs on   One core. Calls may overlap.
// Never     Follows a redirect.
class AwsClient {
public:
    struct Options {
        AwsService service = AwsService::kS3;
        std::string bucket{};
        AwsSettings settings{};
        AwsSources sources{};
        std::size_t answer_bytes_max = 0;
    };
    // Says what an answer means. kUnavailable asks for another try.
    using Judge = Callback<Status(const http::Response&)>;

    // Sends nothing yet. Errors: kInvalidArgument.
    static async::Task<Result<std::unique_ptr<AwsClient>>> open(env::Env* env, Options options);
    // For open().
    AwsClient(env::Env& env, Options options, const AwsSetup& setup);

    // Requires: the request does no harm when it arrives twice. `body` outlives the call.
    // Returns:  the body of the answer that `judge` has accepted.
    // Errors:   those of `judge`. kUnavailable. kTooLarge: the answer is. kInvalidArgument: there
    //           are no credentials. kPermissionDenied: a proxy or a certificate is in the way,
    //           or the role is refused.
    async::Task<Result<Bytes>> call(AwsRequest request, ByteView body, Judge judge);
    // Calls end within a second, and later ones at once, with kUnavailable.
    void cancel();
    // From now on an upload carries x-amz-checksum-sha256, which not every store takes.
    void send_checksums() { sends_checksums_ = true; }

    [[nodiscard]] const AwsRoute& route() const { return route_; }

private:
    static constexpr std::size_t kLineCount = 4;

    // One connection.
    struct Line {
        std::unique_ptr<http::Client> client;
        std::vector<std::string> answer_ids;  // of all answers on it
        AwsCredentials signer;                // of the last request
        MonotonicTime used_at;
        bool is_busy = false;
    };

    async::Task<Result<http::Response>> try_once(AwsRequest request, ByteView body);
    async::Task<Result<http::ClientRequest>> prepare(Line* line, AwsRequest request, ByteView body);
    async::Task<Result<http::Response>> exchange(Line* line, AwsRequest request, ByteView body);
    void follow_clock(const http::Response& answer);

    const Options options_;
    const AwsRoute route_;
    http::OutboundNetwork network_;
    env::Env& env_;
    std::unique_ptr<RoleSession> session_;  // null for fixed keys
    std::array<Line, kLineCount> lines_;
    async::Semaphore free_lines_;
    std::chrono::milliseconds clock_offset_{0};  // from this node's clock to the service's
    MonotonicTime keeps_lines_from_ = MonotonicTime::min();
    bool sends_checksums_ = false;
    bool is_cancelled_ = false;
};

// "403 AccessDenied". The text of an error is never shown, since it may repeat the request.
[[nodiscard]] std::string describe_aws_error(unsigned status, std::string_view code);

}  // namespace kvstore::aws
