// The HTTP headers in which a proxy names its client. Only the end of each is the proxy's own word:
// the client may have written the rest.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "security/proxy/ip_address.h"

namespace kvstore::security {

inline constexpr std::size_t kSpiffeIdBytesMax = 2048;

// Whether it is "spiffe://TRUST-DOMAIN/PATH", in the characters that the SPIFFE standard allows.
[[nodiscard]] bool is_spiffe_id(std::string_view text);

// Reads X-Forwarded-For from the right, up to the first address that is not trusted. It also stops
// before an entry that is no address.
// Returns: the last address that it read; nullopt: none.
[[nodiscard]] std::optional<IpAddress> find_forwarded_address(std::string_view header,
                                                              const AddressRanges& trusted);

// Returns: the SPIFFE id in the last element of X-Forwarded-Client-Cert. Empty: the element has
//          none or several, or any part of the header is malformed.
[[nodiscard]] std::string find_forwarded_spiffe_id(std::string_view header);

}  // namespace kvstore::security
