// Any bytes as a single file, an answer of S3, a URL and a credentials file.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "backup/stores/aws_profile.h"
#include "backup/stores/file_table.h"
#include "backup/stores/s3_answer.h"
#include "backup/stores/s3_store.h"
#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"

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
    (void)parse_http_date(input);
    (void)parse_s3_page(input);
    const auto page = parse_s3_page("<ListBucketResult><Contents><Key>" + input +
                                    "</Key></Contents></ListBucketResult>");
    KVSTORE_ASSERT(!page.ok() || std::ranges::is_sorted(page->keys));
    http::Response answer;
    answer.status = 400;
    answer.body = "<Error><Code>" + input + "</Code></Error>";
    KVSTORE_ASSERT(!judge_s3_answer(answer, S3Call::kPut, "region").ok());
}

void read_as_setting(const Bytes& input) {
    const auto place = parse_s3_url("s3://" + input);
    KVSTORE_ASSERT(!place.ok() || input.find_first_of(":@?#% \r\n") == Bytes::npos);
    (void)parse_aws_endpoint("https://" + input);
    (void)http::parse_proxy(input);
    (void)http::is_reached_directly({.host = "10.0.0.1", .port = 1}, input);
    (void)find_profile_value(input, {.section = "a", .name = "b"});
}

}  // namespace
}  // namespace kvstore::backup

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const kvstore::Bytes input(data, data + size);
    kvstore::backup::read_as_file(input);
    kvstore::backup::read_as_answer(input);
    kvstore::backup::read_as_setting(input);
    return 0;
}
