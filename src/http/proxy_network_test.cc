#include "http/proxy_network.h"

#include <gtest/gtest.h>

#include "http/client.h"
#include "http/testing/scripted_server.h"
#include "sim/world.h"

namespace kvstore::http {
namespace {

class ThroughAProxy : public ::testing::Test {
protected:
    Result<Response> ask() {
        env::Env& plain = host_.env();
        ProxyNetwork network(plain, *parse_proxy("http://me:p%40ss@n1:3128/"));
        env::Env env{.scheduler = plain.scheduler,
                     .clock = plain.clock,
                     .disk = plain.disk,
                     .network = network,
                     .entropy = plain.entropy,
                     .cores = plain.cores};
        Client client(env, {.host = "store", .port = 443});
        const auto deadline = async::Deadline::after(world_.now(), std::chrono::seconds(5));
        return world_.block_on(host_, client.request({.target = "/a"}, deadline));
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    ScriptedServer proxy_{host_.env(), {.host = "n1", .port = 3128}};
};

TEST_F(ThroughAProxy, OnlyTheProxySeesItsPassword) {
    proxy_.answers = {"HTTP/1.0 200 OK\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi"};

    EXPECT_EQ(ask()->body, "hi");

    EXPECT_EQ(proxy_.requests.at(0),
              "CONNECT store:443 HTTP/1.1\r\nHost: store:443\r\n"
              "Proxy-Authorization: Basic bWU6cEBzcw==\r\n");
    EXPECT_EQ(proxy_.requests.at(1),
              "GET /a HTTP/1.1\r\nHost: store:443\r\nUser-Agent: kvstore\r\n");
}

TEST_F(ThroughAProxy, AFailureNamesTheProxy) {
    const std::vector<std::pair<Bytes, Code>> cases{
        {"HTTP/1.1 407 Who\r\n\r\n<hang up>", Code::kPermissionDenied},
        {"HTTP/1.1 502 Bad\r\n\r\n", Code::kUnavailable},
        {"SSH-2.0\r\n\r\n", Code::kUnavailable},
        {Bytes(20'000, 'x'), Code::kUnavailable},
        {ScriptedServer::kHangUp, Code::kUnavailable},
        {"", Code::kDeadlineExceeded}};
    for (const auto& [answer, code] : cases) {
        proxy_.answers = {answer};

        const Status failed = ask().status();

        EXPECT_EQ(failed.code(), code) << failed.message();
        EXPECT_TRUE(failed.message().starts_with("the proxy n1:3128")) << failed.message();
    }
}

TEST(ProxyVariables, OnlyPlainHttpProxiesAreTaken) {
    EXPECT_EQ(parse_proxy("Proxy")->address.to_string(), "proxy:80");
    for (const char* const url :
         {"socks5://a:1", "https://u:p@a:1", "http://", "a:0", "a/b", "%@a"}) {
        EXPECT_FALSE(parse_proxy(url).ok()) << url;
    }
}

TEST(ProxyVariables, NoProxyNamesHostsDomainsAndRanges) {
    const env::Address named{.host = "s3.corp.example", .port = 9000};
    for (const char* const list : {"*", "a, .corp.example", "*.Example", "s3.corp.example:9000"}) {
        EXPECT_TRUE(is_reached_directly(named, list)) << list;
    }
    for (const char* const list : {"", ", ,.", "orp.example", "corp.example:443", "0.0.0.0/0"}) {
        EXPECT_FALSE(is_reached_directly(named, list)) << list;
    }
    EXPECT_TRUE(is_reached_directly({.host = "10.1.2.3", .port = 443}, "10.0.0.0/8"));
    EXPECT_FALSE(is_reached_directly({.host = "10.1.2.3", .port = 443}, "10.0.0.0/16,10.1.2.3/33"));
}

}  // namespace
}  // namespace kvstore::http
