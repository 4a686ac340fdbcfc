#include "kv/types/lease.h"

#include <charconv>

#include "base/text/ascii.h"

namespace kvstore::kv {

std::string lease_text(LeaseId lease) {
    return hex_number(lease);
}

Result<LeaseId> parse_lease(std::string_view text) {
    LeaseId lease = 0;
    const char* const end = text.data() + text.size();
    if (const auto read = std::from_chars(text.begin(), end, lease, 16);
        read.ptr != end || read.ec != std::errc()) {
        return Status(Code::kInvalidArgument,
                      "a lease id is 16 hexadecimal digits, as returned by the grant");
    }
    return mvcc::is_lease(lease) ? Result<LeaseId>(lease) : mvcc::no_lease_status();
}

}  // namespace kvstore::kv
