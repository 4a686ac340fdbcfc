#include <gtest/gtest.h>

#include "fake_node.h"

namespace kvstore::test {

TEST(Url, GivesEveryOption) {
    const Options options = *Options::from_url(
        "kvstore://a%40b@one,[::1]:7/shop?tls=/"
        "c%20a&cert=c&key=k&timeout=1.5s&discover=off&join=off&zone=z");

    EXPECT_EQ(options.endpoints, (std::vector<std::string>{"one:9090", "[::1]:7"}));
    EXPECT_EQ(options.user + options.keyspace + options.zone, "a@bshopz");
    EXPECT_EQ(options.tls->ca + options.tls->cert + options.tls->key, "/c ack");
    EXPECT_EQ(options.timeout.count(), 1500);
    EXPECT_FALSE(options.discover);
}

TEST(Url, RefusesMistakesWithoutQuotingAPassword) {
    for (const std::string rest : {"",
                                   "a,",
                                   "a:0",
                                   "a:65536",
                                   "::1",
                                   "[::1",
                                   "a b",
                                   "a/%4",
                                   "a?tls",
                                   "a?timeout=5",
                                   "a?timeout=0s",
                                   "a?timeout=nans",
                                   "a?zone=a&zone=a",
                                   "a?cert=c&key=k",
                                   "a?discover=no",
                                   "a?password=secret",
                                   "u:secret@a",
                                   "u:1?secret@a",
                                   "u:secret"}) {
        const auto options = Options::from_url("kvstore://" + rest);

        ASSERT_EQ(verdict(options), "InvalidArgument") << rest;
        EXPECT_FALSE(contains(options.error().message, "secret"));
    }
}

TEST(Connect, RefusesSettingsThatCannotWork) {
    for (const Options& options : {Options{.endpoints = {}},
                                   Options{.timeout = {}},
                                   Options{.tls = Tls{.ca = "absent.pem"}},
                                   Options{.password = "p"},
                                   Options{.api_key = "a\r\nb"}}) {
        EXPECT_EQ(verdict(Client::connect(options)), "InvalidArgument");
    }
}

TEST(Proxy, ServesNeitherLoopbackNorItsExceptions) {
    const auto proxy = detail::Proxy::parse("http://proxy.test:3128/", ".inner.test, 192.0.2.0/25");

    for (const char* host : {"localhost", "127.1.2.3", "::1", "a.inner.test", "192.0.2.127"}) {
        EXPECT_FALSE(proxy->serves({host, 1})) << host;
    }
    for (const char* host : {"winner.test", "192.0.2.128"}) {
        EXPECT_TRUE(proxy->serves({host, 1})) << host;
    }
}

TEST(Proxy, CarriesCallsOnceItHasAgreed) {
    FakeNode node;
    node.on("CONNECT", {{.raw = "HTTP/1.1 503 Later\r\n\r\n"}, {.raw = "HTTP/1.1 200 OK\r\n\r\n"}});
    auto settings = *detail::Settings::load({.endpoints = {"db.test"}});
    settings.proxy = detail::Proxy::parse("u:p@" + node.address(), "");

    EXPECT_EQ(verdict(detail::Link::open(settings)->get("k")), "ok");
    EXPECT_EQ(node.seen("CONNECT").at(1).text,
              "CONNECT db.test:9090 HTTP/1.1\r\nHost: db.test:9090\r\nProxy-Authorization: Basic "
              "dTpw\r\n\r\n");
}

}  // namespace kvstore::test
