#include "frontend/rest/page_guard.h"

#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvstore::rest {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A request over loopback, or from elsewhere.
http::Request request_from(std::string peer, http::Headers headers) {
    http::Request request;
    request.peer.host = std::move(peer);
    request.headers = std::move(headers);
    return request;
}

class PageGuards : public ::testing::Test {
protected:
    bool passes(std::string peer, http::Headers headers) {
        const http::Request request = request_from(std::move(peer), std::move(headers));
        const bool ok = guard_.check(request).ok();
        EXPECT_EQ(guard_.passes_at_once(request), ok && !request.header("Origin"));
        return ok;
    }
    bool passes_from(std::string origin, std::string host = "127.0.0.1:8080") {
        return passes("127.0.0.1", {{"Host", std::move(host)}, {"Origin", std::move(origin)}});
    }

    PageGuard guard_{{"n1.example.com"}, {"app.example.com"}};
};

TEST_F(PageGuards, LetProgramsPass) {
    for (const char* host : {"127.0.0.1:8080",
                             "127.0.0.1",
                             "127.1",
                             "192.0.2.7:8080",
                             "[::1]:8080",
                             "localhost:8080",
                             "LOCALHOST",
                             "localhost.:80",
                             "kv.localhost:8080",
                             "host.docker.internal:8080",
                             "n1.example.com:8080",
                             "N1.Example.Com.",
                             "app.example.com",
                             ""}) {
        EXPECT_TRUE(passes("127.0.0.1", {{"Host", host}})) << host;
        EXPECT_TRUE(passes("::1", {{"Host", host}})) << host;
    }
    EXPECT_TRUE(passes("127.0.0.1", {}));
}

TEST_F(PageGuards, RefuseANameThatWasMadeToLeadHere) {
    for (const char* host : {"other.example.com:8080",
                             "127.0.0.1.example.com",
                             "localhost.example.com",
                             "notlocalhost",
                             "example.com:8080"}) {
        EXPECT_FALSE(passes("127.0.0.1", {{"Host", host}})) << host;
        // Names that lead to a machine from elsewhere are whatever its network calls it.
        EXPECT_TRUE(passes("192.0.2.1", {{"Host", host}})) << host;
    }
    const Status refused =
        guard_.check(request_from("127.0.0.1", {{"Host", "kv.example.com:8080"}}));
    EXPECT_EQ(refused.code(), Code::kPermissionDenied);
    EXPECT_THAT(std::string(refused.message()), HasSubstr("--http-allowed-hosts kv.example.com"));
}

TEST_F(PageGuards, RefusePagesOfOtherOrigins) {
    for (const char* origin : {"http://other.example.com",
                               "https://other.example.com:8080",
                               "http://192.0.2.7:8080",
                               "http://127.0.0.1.example.com",
                               "null"}) {
        EXPECT_FALSE(passes_from(origin)) << origin;
        EXPECT_FALSE(passes("192.0.2.1", {{"Host", "kv:8080"}, {"Origin", origin}})) << origin;
    }
}

TEST_F(PageGuards, LetPagesPassThatAreAsGoodAsPrograms) {
    for (const char* origin : {"http://127.0.0.1:8080",
                               "http://localhost:3000",
                               "http://[::1]:3000",
                               "https://n1.example.com",
                               "https://app.example.com:8443",
                               "chrome-extension://abcdef"}) {
        EXPECT_TRUE(passes_from(origin)) << origin;
    }
    // Of the name that was called, also behind a proxy.
    EXPECT_TRUE(passes("192.0.2.1", {{"Host", "kv:8080"}, {"Origin", "http://kv:8080"}}));
    EXPECT_TRUE(passes("192.0.2.1", {{"Host", "kv"}, {"Origin", "https://kv"}}));
    EXPECT_TRUE(passes("127.0.0.1",
                       {{"Host", "127.0.0.1:8080"},
                        {"X-Forwarded-Host", "www.example.com, inner"},
                        {"Origin", "https://www.example.com"}}));
}

TEST_F(PageGuards, DoNotLetAnotherPortOfAnAllowedHostUseTheBrowsersLogin) {
    const auto posts = [this](const char* origin, const char* type) {
        http::Request request = request_from("192.0.2.1",
                                             {{"Host", "app.example.com:8080"},
                                              {"Origin", origin},
                                              {"Authorization", "Basic YTpi"},
                                              {"Content-Type", type}});
        request.method = http::Method::kPost;
        return guard_.check(request).ok();
    };
    EXPECT_FALSE(posts("http://app.example.com:3000", "text/plain"));
    EXPECT_TRUE(posts("http://app.example.com:8080", "text/plain"));
    EXPECT_TRUE(posts("http://app.example.com:3000", "application/json"));
}

TEST_F(PageGuards, RequireTheSamePortForALoginThatTheBrowserAdds) {
    const auto passes_with = [this](const char* login, const char* origin, const char* host) {
        return passes("127.0.0.1", {{"Host", host}, {"Origin", origin}, {"Authorization", login}});
    };
    for (const char* origin : {"http://localhost:3000",
                               "http://localhost",
                               "http://127.0.0.1:8080",
                               "http://n1.example.com:8080"}) {
        EXPECT_FALSE(passes_with("basic YTpi", origin, "localhost:8080")) << origin;
        EXPECT_TRUE(passes_with("Bearer key", origin, "localhost:8080")) << origin;
    }
    EXPECT_TRUE(passes_with("Basic YTpi", "http://localhost:8080", "localhost:8080"));
    EXPECT_TRUE(passes_with("Basic YTpi", "http://[::1]", "[::1]:80"));
    EXPECT_TRUE(passes_with("Basic YTpi", "https://n1.example.com", "n1.example.com"));
    EXPECT_TRUE(passes_with("Basic YTpi", "https://app.example.com:3000", "localhost:8080"));

    http::Request request = request_from("192.0.2.1", {{"Host", "kv"}, {"Origin", "http://kv"}});
    request.tls = std::make_shared<env::TlsPeer>(
        env::TlsPeer{.user = "ada", .node = "", .fingerprint = "ab"});
    EXPECT_FALSE(guard_.check(request).ok());
    request.headers.back().second = "https://kv";
    EXPECT_TRUE(guard_.check(request).ok());
}

TEST_F(PageGuards, LetOnlyAllowedPagesRead) {
    const http::Headers allowed{{"Origin", "https://app.example.com"}};
    const http::Headers told = guard_.for_page(request_from("127.0.0.1", allowed));
    EXPECT_EQ(http::find_header(told, "Access-Control-Allow-Origin"), "https://app.example.com");
    EXPECT_EQ(http::find_header(told, "Vary"), "Origin");
    for (const char* origin : {"http://localhost:3000", "https://n1.example.com"}) {
        EXPECT_THAT(guard_.for_page(request_from("127.0.0.1", {{"Origin", origin}})), IsEmpty());
    }
    EXPECT_THAT(guard_.for_page(request_from("127.0.0.1", {})), IsEmpty());

    const http::Headers asked = guard_.for_page(
        request_from("127.0.0.1",
                     {{"Origin", "https://app.example.com"},
                      {"Access-Control-Request-Method", "PUT"},
                      {"Access-Control-Request-Headers", "content-type, if-match"}}));
    EXPECT_THAT(std::string(*http::find_header(asked, "Access-Control-Allow-Methods")),
                HasSubstr("PUT"));
    EXPECT_EQ(http::find_header(asked, "Access-Control-Allow-Headers"), "content-type, if-match");
}

TEST_F(PageGuards, LetEverythingPassWhereAnyNameIsAllowed) {
    guard_ = PageGuard({}, {"*"});
    EXPECT_TRUE(passes("127.0.0.1", {{"Host", "kv.example.com"}}));
    EXPECT_TRUE(passes_from("https://other.example.com"));
    EXPECT_TRUE(passes_from("null"));
}

TEST(HostNames, AreReadFromNamesAndOrigins) {
    const auto names =
        parse_host_names("KV.example.com , https://app.example.com:3000,[::1]:80,*,null,");
    ASSERT_TRUE(names.ok()) << names.status().to_string();
    EXPECT_THAT(*names, ElementsAre("*", "[::1]", "app.example.com", "kv.example.com", "null"));
    EXPECT_THAT(*parse_host_names(""), IsEmpty());
    for (const char* text : {"a,,b", " ", "http://", "a b", "https://a/b", "*.example.com", "a/"}) {
        EXPECT_EQ(parse_host_names(text).status().code(), Code::kInvalidArgument) << text;
    }
}

}  // namespace
}  // namespace kvstore::rest
