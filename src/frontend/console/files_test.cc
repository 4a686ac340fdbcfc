#include "frontend/console/files.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace kvstore::console {
namespace {

http::Request get(std::string path, http::Headers headers = {}) {
    http::Request request;
    request.path = std::move(path);
    request.headers = std::move(headers);
    return request;
}

TEST(ConsolePage, IsOnlyForBrowsers) {
    const auto is_page = [](const char* accept) {
        return asks_for_page(get("/", {{"Accept", accept}}));
    };

    EXPECT_TRUE(is_page("text/html,application/xhtml+xml,image/avif,image/webp,*/*;q=0.8"));
    EXPECT_FALSE(asks_for_page(get("/")));
    EXPECT_FALSE(is_page("*/*"));
    EXPECT_FALSE(is_page("text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"));
    EXPECT_FALSE(is_page("text/plain, text/html;q=0.0"));
    EXPECT_FALSE(is_page("application/json, text/html;q=0.1"));
}

TEST(ConsoleFiles, AreCompressedOnlyForClientsThatAcceptIt) {
    for (const auto& [accepted, encoding] :
         {std::pair("br, gzip", "gzip"), std::pair("gzip;q=0", ""), std::pair("br", "")}) {
        http::Response response;

        ASSERT_TRUE(
            try_serve_file(get("/console/app.js", {{"Accept-Encoding", accepted}}), response));

        EXPECT_EQ(http::find_header(response.headers, "Content-Encoding").value_or(""), encoding);
        EXPECT_EQ(response.body.starts_with("\x1f\x8b"), *encoding != '\0');
    }
}

TEST(ConsoleFiles, AreNotSentAgainToAClientThatHasThem) {
    http::Response response;
    ASSERT_TRUE(try_serve_file(get("/console/icon.svg"), response));
    const std::string tag(http::find_header(response.headers, "ETag").value_or(""));

    ASSERT_TRUE(try_serve_file(get("/console/icon.svg", {{"If-None-Match", tag}}), response));

    EXPECT_EQ(response.status, 304);
    EXPECT_EQ(response.body, "");
    EXPECT_FALSE(try_serve_file(get("/console/../app.js"), response));
}

}  // namespace
}  // namespace kvstore::console
