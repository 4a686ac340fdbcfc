#include "aws/sigv4.h"

#include <algorithm>
#include <chrono>

#include "base/text/ascii.h"
#include "crypto/digest.h"

namespace kvstore::aws {
namespace {

// "20130524T000000Z"
std::string signing_time(WallTime time) {
    const auto day = std::chrono::floor<std::chrono::days>(time);
    const std::chrono::year_month_day date(day);
    const std::chrono::hh_mm_ss clock(time - day);
    return std::to_string(static_cast<int>(date.year())) +
           with_zeros(static_cast<unsigned>(date.month()), 2) +
           with_zeros(static_cast<unsigned>(date.day()), 2) + "T" +
           with_zeros(clock.hours().count(), 2) + with_zeros(clock.minutes().count(), 2) +
           with_zeros(clock.seconds().count(), 2) + "Z";
}

std::string canonical_path(const AwsRequest& request) {
    std::string text;
    for (const char c : request.path) {
        text += c == '/' ? "/" : http::percent_encode({&c, 1});
    }
    return text;
}

std::string canonical_query(const AwsRequest& request) {
    std::string text;
    for (const auto& [name, value] : request.query) {
        text += (text.empty() ? "" : "&") + name + "=" + http::percent_encode(value);
    }
    return text;
}

}  // namespace

std::string AwsRequest::target() const {
    return canonical_path(*this) + (query.empty() ? "" : "?") + canonical_query(*this);
}

void sign_request(AwsRequest& request,
                  ByteView body_digest,
                  const AwsCredentials& credentials,
                  const SigningScope& scope) {
    const std::string time = signing_time(scope.time);
    request.headers["x-amz-date"] = time;
    if (scope.service == "s3") {
        request.headers["x-amz-content-sha256"] = hex_text(body_digest);
    }
    if (!credentials.token.empty()) {
        request.headers["x-amz-security-token"] = credentials.token;
    }
    std::string canonical = std::string(http::method_name(request.method)) + "\n" +
                            canonical_path(request) + "\n" + canonical_query(request) + "\n";
    std::string names;
    for (const auto& [name, value] : request.headers) {
        canonical.append(name).append(":").append(value).append("\n");
        names += (names.empty() ? "" : ";") + name;
    }
    canonical += "\n" + names + "\n" + hex_text(body_digest);

    // HMAC pads its key with zeros anyway, and a FIPS provider refuses a short one.
    Bytes key = "AWS4" + credentials.secret;
    key.resize(std::max(key.size(), crypto::kDigestSize));
    std::string path;
    const std::string_view day = std::string_view(time).substr(0, time.find('T'));
    for (const ByteView part : {day, scope.region, scope.service, ByteView("aws4_request")}) {
        key = crypto::hmac_sha256(key, part);
        path += (path.empty() ? "" : "/") + std::string(part);
    }
    const std::string text =
        "AWS4-HMAC-SHA256\n" + time + "\n" + path + "\n" + hex_text(crypto::sha256(canonical));
    request.headers["authorization"] = "AWS4-HMAC-SHA256 Credential=" + credentials.id + "/" +
                                       path + ", SignedHeaders=" + names +
                                       ", Signature=" + hex_text(crypto::hmac_sha256(key, text));
}

}  // namespace kvstore::aws
