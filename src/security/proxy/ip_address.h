// IP addresses and ranges of them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace kvstore::security {

// An IPv4 address is held in its mapped form, so 10.0.0.1 equals ::ffff:10.0.0.1.
struct IpAddress {
    std::array<std::uint8_t, 16> bytes{};

    // Takes no name, port, zone or brackets.
    [[nodiscard]] static std::optional<IpAddress> parse(std::string_view text);
    // Requires: 4 or 16 bytes, in network order.
    [[nodiscard]] static IpAddress of_bytes(ByteView raw);

    [[nodiscard]] bool is_v4() const;
    [[nodiscard]] std::string to_string() const;  // as RFC 5952 recommends

    friend bool operator==(const IpAddress&, const IpAddress&) = default;
};

class AddressRanges {
public:
    static constexpr std::size_t kRangesMax = 256;

    // "10.0.0.0/8, fd00::/8, 192.0.2.7". Nullopt: malformed, too many, or a range has bits set
    // behind its prefix, which is more often a slip than a wish.
    [[nodiscard]] static std::optional<AddressRanges> parse(std::string_view text);

    [[nodiscard]] bool empty() const { return ranges_.empty(); }
    // A wide range of IPv6, such as ::/0, has no IPv4 address.
    [[nodiscard]] bool contains(const IpAddress& address) const;
    [[nodiscard]] bool contains(std::string_view host) const;

private:
    struct Range {
        IpAddress first;
        std::size_t prefix_bits = 0;  // of 128
    };

    std::vector<Range> ranges_;
};

}  // namespace kvstore::security
