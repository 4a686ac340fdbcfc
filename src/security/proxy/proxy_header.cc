// The layout: a signature of 12 bytes; version and command; family and transport; the length of the
// rest in 2 bytes. The rest begins with the source and destination addresses, then their ports.
#include "security/proxy/proxy_header.h"

#include <cstdint>

#include "security/proxy/ip_address.h"

namespace kvstore::security {
namespace {

constexpr ByteView kProxySignature("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr ByteView kProxyVersion1 = "PROXY ";
constexpr std::size_t kProxyFixedSize = 16;

std::uint16_t load_big_endian16(ByteView from) {
    return static_cast<std::uint16_t>((static_cast<std::uint8_t>(from[0]) * 256) +
                                      static_cast<std::uint8_t>(from[1]));
}

Result<std::optional<env::Address>> read_proxied_client(char family, ByteView rest) {
    constexpr char kUnspecified = 0x00;
    constexpr char kTcp4 = 0x11;
    constexpr char kTcp6 = 0x21;
    constexpr char kUnixStream = 0x31;
    if (family == kUnspecified || family == kUnixStream) {
        return std::optional<env::Address>();
    }
    const std::size_t size = family == kTcp4 ? 4 : 16;
    if ((family != kTcp4 && family != kTcp6) || rest.size() < (2 * size) + 4) {
        return Status(Code::kInvalidArgument, "the PROXY header has no TCP addresses");
    }
    return std::optional(env::Address{.host = IpAddress::of_bytes(rest.substr(0, size)).to_string(),
                                      .port = load_big_endian16(rest.substr(2 * size))});
}

}  // namespace

Result<std::optional<ProxyHeader>> parse_proxy_header(ByteView input) {
    constexpr char kLocal = 0x20;
    constexpr char kProxy = 0x21;
    const std::optional<ProxyHeader> incomplete;
    if (input.starts_with(kProxyVersion1)) {
        return Status(Code::kInvalidArgument,
                      "version 1 of the PROXY protocol is not supported; make the proxy send "
                      "version 2 (send-proxy-v2 in HAProxy)");
    }
    if (!input.starts_with(kProxySignature)) {
        const bool may_become_one =
            kProxySignature.starts_with(input) || kProxyVersion1.starts_with(input);
        return may_become_one ? incomplete : std::optional(ProxyHeader{});
    }
    if (input.size() < kProxyFixedSize) {
        return incomplete;
    }
    const ByteView fixed = input.substr(kProxySignature.size());
    if (fixed[0] != kLocal && fixed[0] != kProxy) {
        return Status(Code::kInvalidArgument, "the PROXY header has an unknown version or command");
    }
    ProxyHeader header{.size = kProxyFixedSize + load_big_endian16(fixed.substr(2))};
    if (header.size > kProxyHeaderBytesMax) {
        return Status(Code::kInvalidArgument,
                      "the PROXY header is longer than 4 KiB; make the proxy send fewer TLVs");
    }
    if (input.size() < header.size) {
        return incomplete;
    }
    if (fixed[0] == kProxy) {
        const ByteView rest = input.substr(kProxyFixedSize, header.size - kProxyFixedSize);
        KVSTORE_TRY(header.client, read_proxied_client(fixed[1], rest));
    }
    return std::optional(header);
}

}  // namespace kvstore::security
