// Any bytes as a single file, an answer of S3 or of a role's source, a URL and a profile.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "aws/profile.h"
#include "aws/role_answer.h"
#include "backup/stores/file_table.h"
#include "backup/stores/s3_answer.h"
#include "backup/stores/s3_store.h"
#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "http/message.h"

namespace kvstore::backup {
namespace {

void read_as_file(const Bytes& input) {
    constexpr std::uint64_t kTailOffset = 1ULL << 62U;
    (void)check_file_header(input);
    (void)decode_file_footer(input, kTailOffset);
    (void)decode_file_tail(input, kTailOffset);
    Bytes tail = input;
    put_fixed(tail, static_cast<std::uint32_t>(input.size()));
    put_fixed(tail, crc32c(input));
    const auto table = decode_file_tail(tail + "kvs-end\n", kTailOffset);
    if (table.ok()) {
        const Bytes again = encode_file_tail(*table);
        KVSTORE_ASSERT(encode_file_tail(*decode_file_tail(again, kTailOffset)) == again);
    }
}

void read_as_answer(const Bytes& input) {
    (void)http::parse_http_date(input);
    (void)parse_s3_page(input);
    const auto page = parse_s3_page("<ListBucketResult><Contents><Key>" + input +
                                    "</Key></Contents></ListBucketResult>");
    KVSTORE_ASSERT(!page.ok() || std::ranges::is_sorted(page->keys));
    http::Response answer;
    answer.status = 400;
    answer.body = "<Error><Code>" + input + "</Code></Error>";
    KVSTORE_ASSERT(!judge_s3_answer(answer, S3Call::kPut, "region").ok());
}

void read_as_grant(const Bytes& input) {
    const Bytes keys = R"({"AccessKeyId":"a","SecretAccessKey":"b",)";
    const std::array<Bytes, 4> bodies{
        input,
        keys + R"("Token":"c","Expiration":")" + input + "\"}",
        keys + R"("Expiration":"2030-01-01T00:00:00Z","Token":")" + input + "\"}",
        "<a><AssumeRoleWithWebIdentityResult><Credentials>" + input +
            "</Credentials></AssumeRoleWithWebIdentityResult></a>"};
    http::Response answer;
    answer.status = 400;
    answer.headers.emplace_back("Date", input);
    for (const Bytes& body : bodies) {
        answer.body = body;
        for (const auto kind : {aws::AwsRole::Kind::kWebIdentity, aws::AwsRole::Kind::kContainer}) {
            KVSTORE_ASSERT(!aws::judge_role_answer(answer, kind).ok());
            const auto grant = aws::parse_role_grant(answer, kind, WallTime());
            KVSTORE_ASSERT(!grant.ok() || !grant->credentials.token.contains('\n'));
        }
    }
}

void read_as_setting(const Bytes& input) {
    const auto place = parse_s3_url("s3://" + input);
    KVSTORE_ASSERT(!place.ok() || input.find_first_of(":@?#% \r\n") == Bytes::npos);
    (void)aws::parse_aws_endpoint("https://" + input);
    const auto role = aws::parse_container_url("https://" + input);
    KVSTORE_ASSERT(!role.ok() || role->route.endpoint.target.find_first_of(" \r\n") == Bytes::npos);
    (void)http::parse_proxy(input);
    (void)http::is_reached_directly({.host = "10.0.0.1", .port = 1}, input);
    (void)aws::find_profile_value(input, {.section = "a", .name = "b"});
}

}  // namespace
}  // namespace kvstore::backup

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const kvstore::Bytes input(data, data + size);
    kvstore::backup::read_as_file(input);
    kvstore::backup::read_as_answer(input);
    kvstore::backup::read_as_setting(input);
    kvstore::backup::read_as_grant(input);
    return 0;
}
