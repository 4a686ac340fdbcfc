#include <string>

#include <gtest/gtest.h>

#include "security/proxy/forwarded.h"
#include "security/proxy/ip_address.h"
#include "security/proxy/proxy_header.h"

namespace kvstore::security {
namespace {

std::string ip_text(const std::optional<IpAddress>& address) {
    return address ? address->to_string() : "none";
}

Bytes proxy_header_of(char command, char family, const Bytes& rest) {
    return Bytes("\r\n\r\n\0\r\nQUIT\n", 12) + command + family +
           static_cast<char>(rest.size() / 256) + static_cast<char>(rest.size() % 256) + rest;
}

TEST(IpAddresses, AreWrittenInOneForm) {
    for (const char* const text :
         {"0.0.0.0", "10.20.30.255", "::", "::1", "fe80::", "1:0:2:3:4:5:6:7", "1:0:0:2::3"}) {
        EXPECT_EQ(ip_text(IpAddress::parse(text)), text);
    }
    EXPECT_EQ(ip_text(IpAddress::parse("2001:0DB8:0:0:0:0:0:1")), "2001:db8::1");
    EXPECT_EQ(ip_text(IpAddress::parse("::ffff:10.0.0.1")), "10.0.0.1");
}

TEST(IpAddresses, MalformedOnesAreRefused) {
    for (const char* const text : {"",
                                   "1.2.3",
                                   "1.2.3.4.",
                                   "1.2.3.256",
                                   "01.2.3.4",
                                   "localhost",
                                   ":::",
                                   "1::2::3",
                                   ":1",
                                   "1:",
                                   "::1:",
                                   "::00001",
                                   "1.2.3.4::",
                                   "1:2:3:4:5:6:7",
                                   "1:2:3:4::5:6:7:8",
                                   "fe80::1%eth0"}) {
        EXPECT_EQ(ip_text(IpAddress::parse(text)), "none") << text;
    }
}

TEST(IpRanges, ContainAddressesOfBothFamilies) {
    const auto ranges =
        AddressRanges::parse("10.16.0.0/12, fd00::/8,192.0.2.7,::ffff:172.16.0.0/112\r\n").value();
    for (const char* const host :
         {"10.16.0.0", "10.31.255.255", "::ffff:10.16.0.1", "fd12::1", "192.0.2.7", "172.16.9.9"}) {
        EXPECT_TRUE(ranges.contains(host)) << host;
    }
    for (const char* const host : {"10.15.255.255", "10.32.0.0", "fe00::", "192.0.2.8", "kv", ""}) {
        EXPECT_FALSE(ranges.contains(host)) << host;
    }
    EXPECT_FALSE(AddressRanges::parse("::/0").value().contains("10.0.0.1"));
    EXPECT_FALSE(AddressRanges::parse("0.0.0.0/0").value().contains("::1"));
    for (const char* const text : {"10.0.0.1/8", "10.0.0.0/33", "::/129", "10.0.0.0/", "proxy"}) {
        EXPECT_FALSE(AddressRanges::parse(text)) << text;
    }
}

TEST(ForwardedFor, GivesTheRightmostAddressThatIsNotTrusted) {
    const auto client = [trusted = AddressRanges::parse("10.0.0.0/8").value()](const char* header) {
        return ip_text(find_forwarded_address(header, trusted));
    };
    EXPECT_EQ(client("127.0.0.1, 192.0.2.7 ,10.0.0.2"), "192.0.2.7");
    EXPECT_EQ(client("[2001:db8::1]:443, 10.0.0.2:80"), "2001:db8::1");
    EXPECT_EQ(client("10.0.0.3, 10.0.0.2"), "10.0.0.3");
    EXPECT_EQ(client("192.0.2.7, unknown, 10.0.0.2"), "10.0.0.2");
    EXPECT_EQ(client("192.0.2.7,"), "none");
}

TEST(ForwardedCertificates, OnlyTheLastElementCounts) {
    EXPECT_EQ(find_forwarded_spiffe_id("URI=spiffe://a/x, By=spiffe://a/kv;uri=\"spiffe://a/y\""),
              "spiffe://a/y");
    EXPECT_EQ(find_forwarded_spiffe_id(R"(URI=spiffe://a/y;Subject="CN=\",URI=spiffe://a/x;")"),
              "spiffe://a/y");
    for (const char* const header : {"",
                                     "URI=spiffe://a/x,Hash=1",
                                     "URI=spiffe://a/x,",
                                     "URI=spiffe://a/x;URI=spiffe://a/y",
                                     R"(URI=spiffe://a/x;Subject=",Hash=1)",
                                     R"(URI=spiffe://a/x;Subject=",Subject="";Hash=1)",
                                     "URI=spiffe://a/../x",
                                     "URI=spiffe://A/x",
                                     "URI=spiffe://a"}) {
        EXPECT_EQ(find_forwarded_spiffe_id(header), "") << header;
    }
}

TEST(ProxyHeaders, AreReadOnceTheyAreComplete) {
    const Bytes whole = proxy_header_of(0x21, 0x11, "\x01\x02\x03\x04----\x01\x02--extension");
    for (std::size_t size = 0; size < whole.size(); ++size) {
        EXPECT_FALSE(parse_proxy_header(whole.substr(0, size)).value()) << size;
    }
    const ProxyHeader header = parse_proxy_header(whole + "PING").value().value();
    EXPECT_EQ(header.size, whole.size());
    EXPECT_EQ(header.client.value().to_string(), "1.2.3.4:258");
    EXPECT_FALSE(parse_proxy_header(proxy_header_of(0x20, 0x11, "")).value().value().client);
    for (const char* const other : {"PING", "PRI ", "*", "\x16", "\r\nGET"}) {
        EXPECT_EQ(parse_proxy_header(other).value().value().size, 0U) << other;
    }
}

TEST(ProxyHeaders, MalformedOnesAreRefused) {
    for (const Bytes& input : {Bytes("PROXY TCP4"),
                               proxy_header_of(0x31, 0x11, Bytes(12, 'a')),
                               proxy_header_of(0x21, 0x12, Bytes(12, 'a')),
                               proxy_header_of(0x21, 0x21, Bytes(35, 'a')),
                               proxy_header_of(0x21, 0x11, Bytes(4081, 'a')).substr(0, 16)}) {
        EXPECT_EQ(parse_proxy_header(input).status().code(), Code::kInvalidArgument);
    }
}

}  // namespace
}  // namespace kvstore::security
