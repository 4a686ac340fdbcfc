// AWS Signature Version 4.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/time.h"
#include "http/message.h"

namespace kvstore::aws {

struct AwsCredentials {
    std::string id{};
    std::string secret{};
    std::string token{};  // of a session; may be empty
};

struct AwsRequest {
    http::Method method = http::Method::kGet;
    std::string path = "/";                        // not encoded
    std::map<std::string, std::string> query{};    // not encoded; names need no encoding
    std::map<std::string, std::string> headers{};  // names in lower case, values trimmed

    // Path and query, as they are both signed and sent.
    [[nodiscard]] std::string target() const;
};

struct SigningScope {
    std::string_view service;
    std::string_view region;
    WallTime time;
};

// Adds `authorization` and the x-amz- headers that it needs. `body_digest` is the body's SHA-256.
// Requires: the request has the header `host`.
void sign_request(AwsRequest& request,
                  ByteView body_digest,
                  const AwsCredentials& credentials,
                  const SigningScope& scope);

}  // namespace kvstore::aws
