// Fetches the temporary credentials of a role, and renews them when they are used near their end.
#pragma once

#include <memory>

#include "async/sync.h"
#include "aws/profile.h"
#include "aws/role_answer.h"
#include "http/client.h"
#include "http/outbound_network.h"

namespace kvstore::aws {

// Lifetime  No call is under way when it is destroyed. The env outlives it.
// Runs on   One core. Calls may overlap, and then share one fetch.
// Never     Follows a redirect.
class RoleSession {
public:
    // `timeout` is that of one request.
    RoleSession(
        env::Env& env, AwsRole role, http::ClientTls tls, AwsSources sources, Duration timeout);

    // Errors: only while no valid credentials are held. Those of judge_role_answer() and of
    //         connecting. kDeadlineExceeded. kInvalidArgument: the token cannot be read.
    async::Task<Result<AwsCredentials>> load();
    // Drops credentials that a service has refused, unless newer ones have replaced them.
    void forget(const AwsCredentials& refused);
    void cancel();

private:
    async::Task<void> renew();
    async::Task<Result<RoleGrant>> fetch();
    async::Task<Result<http::ClientRequest>> prepare_with_token();
    async::Task<Result<http::ClientRequest>> prepare_for_instance();
    async::Task<Result<http::Response>> ask(http::ClientRequest request);

    env::Env& env_;
    const AwsRole role_;
    const AwsSources sources_;
    const Duration timeout_;
    http::OutboundNetwork network_;
    std::unique_ptr<http::Client> client_;  // during a request
    async::Event idle_;                     // set while no fetch is under way
    AwsCredentials held_;
    Status last_fetch_;
    MonotonicTime renews_at_ = MonotonicTime::min();
    MonotonicTime ends_at_ = MonotonicTime::min();
    bool is_cancelled_ = false;
};

}  // namespace kvstore::aws
