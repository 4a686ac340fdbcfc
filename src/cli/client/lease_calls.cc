#include "cli/client/lease_calls.h"

#include "base/parse.h"
#include "cli/terminal/shown_text.h"
#include "kv/lease/leases.h"

namespace kvstore::cli {

Result<std::string> parse_lease_id(std::string_view text) {
    constexpr std::size_t kDigitCount = 16;
    if (text.empty() || text.size() > kDigitCount ||
        text.find_first_not_of("0123456789abcdefABCDEF") != std::string_view::npos) {
        return Status(Code::kInvalidArgument,
                      "'" + shown_text(text) +
                          "' is not a lease ID; expected the hexadecimal ID that `kvstore lease "
                          "grant` prints");
    }
    return std::string(kDigitCount - text.size(), '0') + std::string(text);
}

Result<Duration> parse_lease_time(std::string_view text, Duration least) {
    const Duration most = std::chrono::milliseconds(kv::kLeaseMsMax);
    const auto span = parse_duration(std::string(text) + (parse_uint64(text) ? "s" : ""));
    if (!span || *span < least || *span > most) {
        return Status(Code::kInvalidArgument,
                      "the TTL must be from " + format_duration(least) + " to " +
                          format_duration(most) + ", such as 10s, not '" + shown_text(text) + "'");
    }
    return Duration(std::chrono::ceil<std::chrono::milliseconds>(*span));
}

async::Task<Result<boost::json::object>> grant_lease(ApiClient* client, Duration ttl) {
    boost::json::object body;
    body["ttl_ms"] = std::chrono::ceil<std::chrono::milliseconds>(ttl).count();
    return client->call_json(client->post_request("/v1/leases", body), kLeaseWrite);
}

async::Task<Result<boost::json::object>> renew_lease(ApiClient* client,
                                                     const std::string& lease,
                                                     Duration timeout) {
    return client->call_json({.method = http::Method::kPost,
                              .target = client->target("/v1/leases/" + lease + "/keep").text()},
                             {.mode = RetryMode::kFastFailover,
                              .kind = RequestKind::kIdempotentWrite,
                              .timeout = timeout});
}

async::Task<Status> revoke_lease(ApiClient* client, std::string lease) {
    const http::ClientRequest request{.method = http::Method::kDelete,
                                      .target = client->target("/v1/leases/" + lease).text()};
    const auto answer = co_await client->call(request, kLeaseWrite);
    const Status why = answer.status();
    const bool may_be_ours = why.code() == Code::kNoLease && why.effect() == Effect::kUnknown;
    co_return may_be_ours ? Status() : why;
}

}  // namespace kvstore::cli
