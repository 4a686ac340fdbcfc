#include "backup/stores/s3_answer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "aws/client.h"
#include "aws/xml.h"

namespace kvstore::backup {
namespace {

constexpr std::size_t kS3ErrorBytesMax = 64U << 10U;

struct S3Meaning {
    std::string_view part;  // of the error's code
    Code code;
    std::string_view advice;
};

constexpr std::array kS3Meanings{
    S3Meaning{"Throttl", Code::kUnavailable, "the store or its KMS is busy"},
    S3Meaning{"KMS.KMSInternal", Code::kUnavailable, "the store's KMS is failing"},
    S3Meaning{"KMS.",
              Code::kPermissionDenied,
              "check backup.s3.sse_kms_key or the bucket's KMS key, and that the key is enabled"},
    S3Meaning{"NoSuchBucket", Code::kInvalidArgument, "create the bucket first"},
    S3Meaning{"Quota", Code::kDiskFull, "the bucket is over its quota"},
    S3Meaning{"StorageFull", Code::kDiskFull, "the store is full"},
    S3Meaning{"InvalidAccessKeyId", Code::kPermissionDenied, "check the node's access key"},
    S3Meaning{"SignatureDoesNotMatch", Code::kPermissionDenied, "check the node's secret key"},
    S3Meaning{"ExpiredToken", Code::kPermissionDenied, "renew the node's session token"},
    S3Meaning{"TokenRefreshRequired", Code::kPermissionDenied, "renew the node's session token"},
    S3Meaning{"InvalidToken", Code::kPermissionDenied, "check the node's session token"},
    S3Meaning{"InvalidObjectState", Code::kPermissionDenied, "bring it back from cold storage"},
    S3Meaning{"HeaderMalformed", Code::kInvalidArgument, "check backup.s3.region"},
    S3Meaning{"RequestTimeTooSkewed", Code::kUnavailable, "check the node's clock"},
    S3Meaning{"RequestTimeout", Code::kUnavailable, "the upload was too slow"},
    S3Meaning{"IncompleteBody", Code::kUnavailable, "the upload was cut off"},
    S3Meaning{"SHA256Mismatch", Code::kUnavailable, "the upload was corrupted in transit"},
    S3Meaning{"BadDigest", Code::kUnavailable, "the upload was corrupted in transit"},
    S3Meaning{"OperationAborted", Code::kUnavailable, "the store is busy"},
};

std::pair<Code, std::string_view> find_s3_meaning(unsigned status,
                                                  std::string_view code,
                                                  S3Call call) {
    for (const S3Meaning& meaning : kS3Meanings) {
        if (code.contains(meaning.part)) {
            return {meaning.code, meaning.advice};
        }
    }
    const bool is_denied = status == 401 || status == 403 || code == "AccessDenied";
    // MinIO answers 400 for a locked object, and others 405 or 409.
    if (call == S3Call::kRemove && (is_denied || status == 400 || status == 405 || status == 409)) {
        return {Code::kPermissionDenied, "the object is locked, or s3:DeleteObject is not allowed"};
    }
    if (call == S3Call::kPut && is_denied) {
        return {Code::kPermissionDenied,
                "the node needs s3:PutObject, and kms:GenerateDataKey on a KMS key of the bucket. "
                "If the bucket's policy requires server-side encryption, set backup.s3.sse and "
                "backup.s3.sse_kms_key to match it"};
    }
    if (is_denied) {
        return {Code::kPermissionDenied,
                "the node needs s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket, "
                "and kms:Decrypt on a KMS key of the bucket"};
    }
    if (status == 507) {
        return {Code::kDiskFull, "the store is full"};
    }
    if (status < 300 || status == 307 || status == 408 || status == 429 ||
        (status >= 500 && status != 501)) {
        return {Code::kUnavailable, "the store is busy or failing"};
    }
    return {Code::kInvalidArgument,
            call == S3Call::kPut ? "check the bucket's name, backup.s3.endpoint and backup.s3.sse"
                                 : "check the bucket's name and backup.s3.endpoint"};
}

// Without a name if the body is no error.
aws::XmlElement read_s3_error(const http::Response& answer) {
    auto root = answer.body.size() <= kS3ErrorBytesMax ? aws::parse_xml(answer.body) : std::nullopt;
    return root && root->name == "Error" ? *std::move(root) : aws::XmlElement();
}

}  // namespace

Status judge_s3_answer(const http::Response& answer, S3Call call, std::string_view region) {
    const auto has = [&answer](std::string_view header) {
        return http::find_header(answer.headers, header).has_value();
    };
    if (call == S3Call::kLoad && answer.status == 200 && has("ETag")) {
        return has("Content-Length") || has("Transfer-Encoding")
                   ? Status()
                   : Status(Code::kUnavailable, "its response has no length and may be truncated");
    }
    const aws::XmlElement error = read_s3_error(answer);
    if (error.name.empty() && (answer.status == 200 || answer.status == 204)) {
        // Any web server can say 200.
        const bool is_proved = call == S3Call::kPut ? has("ETag") : call != S3Call::kLoad;
        return is_proved ? Status()
                         : Status(Code::kUnavailable,
                                  "its response is not an S3 response; check backup.s3.endpoint");
    }
    const std::string_view code = error.text_of("Code");
    if (code == "NoSuchKey" && (call == S3Call::kLoad || call == S3Call::kRemove)) {
        return call == S3Call::kLoad ? Status(Code::kNotFound, "there is no such object")
                                     : Status();
    }
    const std::string told = "it returned " + aws::describe_aws_error(answer.status, code) + "; ";
    const std::string_view home =
        http::find_header(answer.headers, "x-amz-bucket-region").value_or(error.text_of("Region"));
    if ((answer.status == 301 || answer.status == 400) && aws::is_aws_region(home) &&
        home != region) {
        return {Code::kInvalidArgument, told + "set backup.s3.region to " + std::string(home)};
    }
    const auto [meaning, advice] = find_s3_meaning(answer.status, code, call);
    return {meaning, told + std::string(advice)};
}

bool asks_for_checksum(const http::Response& answer) {
    const aws::XmlElement error = answer.status == 400 ? read_s3_error(answer) : aws::XmlElement();
    return error.text_of("Code") == "MissingContentMD5" ||
           error.text_of("Message").contains("Content-MD5");
}

bool shows_versioning(const http::Response& answer) {
    return http::find_header(answer.headers, "x-amz-delete-marker") == "true" ||
           http::find_header(answer.headers, "x-amz-version-id").value_or("null") != "null";
}

Result<S3Page> parse_s3_page(std::string_view body) {
    const std::optional<aws::XmlElement> root = aws::parse_xml(body);
    if (!root || !root->name.starts_with("ListBucket")) {
        return Status(Code::kUnavailable, "its response is not a complete listing");
    }
    S3Page page;
    for (const aws::XmlElement& child : root->children) {
        if (child.name == "Contents") {
            page.keys.emplace_back(child.text_of("Key"));
        }
    }
    if (root->text_of("IsTruncated") == "true") {
        page.next = root->text_of("NextContinuationToken");
        if (page.next.empty()) {
            return Status(Code::kInvalidArgument, "it does not support ListObjectsV2");
        }
    }
    // The caller goes on behind the last name, and would miss what a later page holds before it.
    if (!page.next.empty() && !std::ranges::is_sorted(page.keys)) {
        return Status(Code::kInvalidArgument,
                      "it does not list objects in the order of their names");
    }
    std::ranges::sort(page.keys);
    return page;
}

}  // namespace kvstore::backup
