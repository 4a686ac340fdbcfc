#include "aws/sigv4.h"

#include <gtest/gtest.h>

#include "crypto/digest.h"

namespace kvstore::aws {
namespace {

std::string signature_in(const AwsRequest& request) {
    const std::string& header = request.headers.at("authorization");
    return header.substr(header.rfind('=') + 1);
}

// With the key and time of the examples in the S3 API reference.
std::string example_signature(AwsRequest request, ByteView body = "") {
    request.headers["host"] = "examplebucket.s3.amazonaws.com";
    sign_request(
        request,
        crypto::sha256(body),
        {.id = "AKIAIOSFODNN7EXAMPLE", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"},
        {.service = "s3", .region = "us-east-1", .time = from_unix_ms(1'369'353'600'000)});
    return signature_in(request);
}

TEST(SigV4, SignsTheExamplesOfTheS3Reference) {
    EXPECT_EQ(example_signature({.path = "/test.txt", .headers = {{"range", "bytes=0-9"}}}),
              "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    EXPECT_EQ(example_signature({.method = http::Method::kPut,
                                 .path = "/test$file.text",
                                 .headers = {{"date", "Fri, 24 May 2013 00:00:00 GMT"},
                                             {"x-amz-storage-class", "REDUCED_REDUNDANCY"}}},
                                "Welcome to Amazon S3."),
              "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
    EXPECT_EQ(example_signature({.query = {{"lifecycle", ""}}}),
              "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
    EXPECT_EQ(example_signature({.query = {{"prefix", "J"}, {"max-keys", "2"}}}),
              "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

TEST(SigV4, SignsGetVanillaOfTheTestSuite) {
    AwsRequest request{.headers = {{"host", "example.amazonaws.com"}}};

    sign_request(
        request,
        crypto::sha256(""),
        {.id = "AKIDEXAMPLE", .secret = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"},
        {.service = "service", .region = "us-east-1", .time = from_unix_ms(1'440'938'160'000)});

    EXPECT_EQ(signature_in(request),
              "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31");
}

}  // namespace
}  // namespace kvstore::aws
