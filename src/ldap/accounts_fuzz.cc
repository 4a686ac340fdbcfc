// No value changes the shape of a filter, and any text is a list of servers or is refused.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "ldap/accounts.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace ldap = kvstore::ldap;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const std::string filter = ldap::fill_filter("{name}{dn}", text, text);
    KVSTORE_ASSERT(filter.find_first_of(std::string_view("*()\0", 4)) == std::string::npos);
    static_cast<void>(ldap::fill_filter(text, "a", "b"));
    if (const auto servers = ldap::parse_urls(text); servers.ok()) {
        KVSTORE_ASSERT(!servers->empty() && !servers->front().address.host.empty());
    }
    return 0;
}
