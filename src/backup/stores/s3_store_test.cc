#include "backup/stores/s3_store.h"

#include <tuple>

#include <gmock/gmock.h>

#include "http/testing/scripted_server.h"
#include "sim/world.h"

namespace kvstore::backup {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class S3Bucket : public ::testing::Test {
protected:
    static Result<Bytes> read_credentials(const std::string& /*path*/) {
        return Bytes(
            "[default]\naws_access_key_id=a\naws_secret_access_key=b\naws_session_token=hidden");
    }

    template <typename T>
    T run(async::Task<T> task) {
        return world_.block_on(host_, std::move(task));
    }

    Bytes answer(unsigned status, const Bytes& body, const std::string& headers = "") {
        return "HTTP/1.1 " + std::to_string(status) + " X\r\n" + headers +
               "x-amz-request-id: " + std::to_string(++last_id_) +
               "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
    }
    Bytes object(const Bytes& body = "") { return answer(200, body, "ETag: 1\r\n"); }
    Bytes error(unsigned status, const std::string& code, const std::string& headers = "") {
        return answer(
            status, "<Error><Code>" + code + "</Code><Message>hidden</Message></Error>", headers);
    }
    Bytes page(const std::vector<std::string>& keys, const std::string& next) {
        Bytes body = "<ListBucketResult>";
        for (const std::string& key : keys) {
            body += "<Contents><Key>" + key + "</Key></Contents>";
        }
        body += next.empty() ? "" : "<IsTruncated>true</IsTruncated>";
        return answer(200,
                      body + "<NextContinuationToken>" + next +
                          "</NextContinuationToken></ListBucketResult>");
    }

    async::Task<void> put_and_note() {
        const Status done = co_await store_->put("a", "x");
        outcomes_.push_back(done.code());
    }
    async::Task<void> trickle(int pieces) {
        for (int i = 0; i < pieces; ++i) {
            co_await host_.env().clock.sleep(seconds(1));
            server_.send_more(Bytes(100'000, 'x'));
        }
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    http::ScriptedServer server_{host_.env(), {.host = "n1", .port = 80}};
    std::unique_ptr<ObjectStore> store_ = *run(open_s3_store(
        &host_.env(), "s3://b/p", {.endpoint = "http://n1"}, {.read_file = read_credentials}));
    std::vector<Code> outcomes_;
    int last_id_ = 0;
};

TEST_F(S3Bucket, CallsShareOneConnection) {
    server_.answers = {object(), object("<Error/>"), answer(204, ""), error(404, "NoSuchKey")};

    EXPECT_TRUE(run(store_->put("log/1", "x")).ok());
    EXPECT_EQ(*run(store_->load("log/1")), "<Error/>");
    EXPECT_TRUE(run(store_->remove("log/1")).ok());
    EXPECT_TRUE(run(store_->remove("log/1")).ok());

    EXPECT_EQ(server_.connection_count, 1U);
    EXPECT_THAT(server_.requests[0], HasSubstr("PUT /b/p/log/1 HTTP/1.1\r\nauthorization: "));
    EXPECT_THAT(server_.requests[0], HasSubstr("host: n1\r\n"));
}

TEST_F(S3Bucket, ARefusalIsToldAtOnceWithAdvice) {
    const std::vector<std::tuple<Bytes, Code, const char*>> cases{
        {error(404, "NoSuchKey"), Code::kNotFound, "s3://b/p/a at n1"},
        {error(404, "NoSuchBucket"), Code::kInvalidArgument, "create the bucket"},
        {answer(404, "<html/>"), Code::kInvalidArgument, "backup.s3.endpoint"},
        {error(301, "PermanentRedirect", "x-amz-bucket-region: eu-1\r\n"),
         Code::kInvalidArgument,
         "region to eu-1"},
        {error(403, "QuotaExceeded"), Code::kDiskFull, "quota"},
        {answer(507, ""), Code::kDiskFull, "full"},
        {error(400, "ExpiredToken"), Code::kPermissionDenied, "renew"},
        {error(400, "TokenRefreshRequired"), Code::kPermissionDenied, "renew"},
        {error(400, "KMS.DisabledException"), Code::kPermissionDenied, "KMS.DisabledException"},
        {error(403, "AccessDenied"), Code::kPermissionDenied, "s3:ListBucket"},
        {"HTTP/1.1 200 X\r\nContent-Length: 67108865\r\n\r\nx", Code::kCorruption, "too large"}};
    for (const auto& [bytes, code, words] : cases) {
        server_.answers = {bytes};

        const Status failed = run(store_->load("a")).status();

        EXPECT_EQ(failed.code(), code) << failed.message();
        EXPECT_THAT(failed.to_string(), HasSubstr(words));
        EXPECT_THAT(failed.to_string(), ::testing::Not(HasSubstr("hidden")));
    }
    EXPECT_EQ(server_.requests.size(), cases.size());
}

TEST_F(S3Bucket, PassingTroubleIsTriedAgain) {
    for (const Bytes& trouble :
         std::vector<Bytes>{error(503, "SlowDown"),
                            error(200, "InternalError"),
                            error(400, "RequestTimeout"),
                            error(400, "KMS.ThrottlingException"),
                            answer(200, "<html>Please log in</html>"),
                            "",
                            "<hang up>",
                            "HTTP/1.1 200 X\r\nETag: 1\r\nContent-Length: 5\r\n\r\nwh<hang up>"}) {
        server_.answers = {trouble, object(), trouble, object("whole")};

        EXPECT_TRUE(run(store_->put("a", "whole")).ok()) << trouble;
        EXPECT_EQ(*run(store_->load("a")), "whole") << trouble;
    }
}

TEST_F(S3Bucket, AnObjectWithoutALengthIsNotTrusted) {
    server_.answers = {"HTTP/1.0 200 X\r\nETag: 1\r\n\r\nwh<hang up>", object("whole")};

    EXPECT_EQ(*run(store_->load("a")), "whole");
}

TEST_F(S3Bucket, TriesAndTimeAreBounded) {
    const MonotonicTime start = world_.now();
    EXPECT_EQ(run(store_->load("a")).status().code(), Code::kUnavailable);
    EXPECT_LT(world_.now() - start, seconds(31));

    server_.answers.assign(6, error(500, "InternalError"));
    EXPECT_EQ(run(store_->put("a", "x")).effect(), Effect::kUnknown);
    EXPECT_EQ(server_.answers.size(), 1U);
}

TEST_F(S3Bucket, ASlowDownloadGetsTimeWhileItMoves) {
    server_.answers = {"HTTP/1.1 200 X\r\nETag: 1\r\nContent-Length: 2000000\r\n\r\n"};
    host_.spawn(trickle(20));

    EXPECT_TRUE(run(store_->load("a")).ok());
}

TEST_F(S3Bucket, ARepeatedAnswerAcknowledgesNothing) {
    const Bytes stored = object();
    server_.answers = {stored, stored, answer(507, "")};

    EXPECT_TRUE(run(store_->put("a", "x")).ok());
    EXPECT_EQ(run(store_->put("b", "y")).code(), Code::kDiskFull);
}

TEST_F(S3Bucket, AnswersWithoutIdsGetAConnectionEach) {
    server_.answers.assign(2, "HTTP/1.1 204 X\r\n\r\n");

    EXPECT_TRUE(run(store_->remove("a")).ok());
    EXPECT_TRUE(run(store_->remove("b")).ok());
    EXPECT_EQ(server_.connection_count, 2U);
}

TEST_F(S3Bucket, AWrongClockIsCorrectedByTheStores) {
    server_.answers = {error(403, "AccessDenied", "Date: Fri, 24 May 2013 07:00:00 GMT\r\n"),
                       object()};

    EXPECT_TRUE(run(store_->put("a", "x")).ok());
    EXPECT_THAT(server_.requests.at(1), HasSubstr("x-amz-date: 20130524T0700"));
}

TEST_F(S3Bucket, ALockedBucketGetsChecksumsAndKeepsItsObjects) {
    server_.answers = {error(400, "MissingContentMD5"), object(), error(400, "InvalidRequest")};

    EXPECT_TRUE(run(store_->put("a", "")).ok());
    EXPECT_THAT(server_.requests.at(1), HasSubstr("x-amz-checksum-sha256: 47DEQpj8"));
    EXPECT_EQ(run(store_->remove("a")).code(), Code::kPermissionDenied);
}

TEST_F(S3Bucket, AVersionIdShowsThatTheBucketKeepsVersions) {
    server_.answers = {answer(200, "", "ETag: 1\r\nx-amz-version-id: null\r\n"),
                       answer(200, "", "ETag: 1\r\nx-amz-version-id: 7\r\n")};

    EXPECT_TRUE(run(store_->put("a", "")).ok());
    EXPECT_FALSE(store_->keeps_versions());
    EXPECT_TRUE(run(store_->put("a", "")).ok());
    EXPECT_TRUE(store_->keeps_versions());
}

TEST_F(S3Bucket, AListingGoesOnBehindEmptyCutAndForeignPages) {
    server_.answers = {page({}, "t1"),
                       answer(200, "<ListBucketResult><Contents>"),
                       page({"p/log/", "p/log/1", "p/log/1.bak"}, "t+&amp;"),
                       page({"p/log/2", "p/log/2", "p/log/3", "q"}, "t3")};

    EXPECT_THAT(*run(store_->list("log/", "log/1")), ElementsAre("log/2", "log/3"));
    EXPECT_THAT(server_.requests.at(3),
                HasSubstr("/b?continuation-token=t%2B%26&list-type=2&prefix=p%2Flog%2F&start-after="
                          "p%2Flog%2F1 "));
}

TEST_F(S3Bucket, AListingThatCirclesOrHasNoOrderFails) {
    server_.answers = {page({}, "t"), page({}, "t"), page({"p/b", "p/a"}, "t")};

    EXPECT_EQ(run(store_->list("", "")).status().code(), Code::kUnavailable);
    EXPECT_EQ(run(store_->list("", "")).status().code(), Code::kInvalidArgument);
}

TEST_F(S3Bucket, CancelEndsCallsThatRunAndCallsThatWait) {
    for (int i = 0; i < 10; ++i) {
        host_.spawn(put_and_note());
    }
    world_.run_for(seconds(1));

    store_->cancel();
    world_.run_for(seconds(1));

    EXPECT_EQ(outcomes_, std::vector(10, Code::kUnavailable));
    EXPECT_EQ(server_.connection_count, 4U);
}

TEST(S3Url, NamesABucketAndAPrefixAndNothingElse) {
    EXPECT_EQ(parse_s3_url("s3://b")->prefix, "");
    EXPECT_EQ(parse_s3_url("s3://b.c/Shop/a_1/")->prefix, "Shop/a_1/");
    for (const char* const url : {"s3://",
                                  "s3:///a",
                                  "s3://..",
                                  "s3://b:9000/a",
                                  "s3://u@b",
                                  "s3://b/../c",
                                  "s3://b//a",
                                  "s3://b/a?endpoint=c",
                                  "s3://b/a\r\n",
                                  "gs://b"}) {
        EXPECT_FALSE(parse_s3_url(url).ok()) << url;
    }
}

}  // namespace
}  // namespace kvstore::backup
