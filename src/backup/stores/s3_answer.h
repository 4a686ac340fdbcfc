// What the answers of an S3 server mean, in the codes of an ObjectStore.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "http/message.h"

namespace kvstore::backup {

enum class S3Call : std::uint8_t { kPut, kLoad, kList, kRemove };

// `region` is the one that the request was signed for.
Status judge_s3_answer(const http::Response& answer, S3Call call, std::string_view region);
// A bucket with Object Lock refuses uploads that have no checksum header.
[[nodiscard]] bool asks_for_checksum(const http::Response& answer);
// Whether a successful response shows that the bucket has versioning, enabled or suspended.
[[nodiscard]] bool shows_versioning(const http::Response& answer);

struct S3Page {
    std::vector<std::string> keys;
    std::string next;  // the continuation token; empty: this is the last page
};

// Reads an answer to ListObjectsV2.
// Errors: kUnavailable: it is malformed. kInvalidArgument: the server knows only version 1.
Result<S3Page> parse_s3_page(std::string_view body);

}  // namespace kvstore::backup
