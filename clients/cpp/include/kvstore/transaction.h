#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "kvstore/types.h"

namespace kvstore {
namespace detail {
class Run;
}

// One run of the function of Client::transact(). Reads show one moment and the
// run's own writes. After any failure all later reads fail and nothing is
// committed, so put() and remove() have no result to check.
class KVSTORE_API Transaction {
public:
    struct Lifetime {
        std::optional<Milliseconds> ttl{};
        std::uint64_t lease = 0;
    };

    explicit Transaction(detail::Run& run) : run_(&run) {}
    Transaction(const Transaction&) = delete;
    Transaction& operator=(const Transaction&) = delete;

    Result<std::optional<Bytes>> get(std::string_view key);
    Result<std::optional<Record>> get_record(std::string_view key);
    // Reads in one round trip. The values are in the order of `keys`.
    Result<std::vector<std::optional<Bytes>>> get_many(const std::vector<Bytes>& keys);
    // A key that appears in the range before the commit is a conflict too. `limit` 0: none.
    Result<std::vector<Record>> scan(const Range& range, std::uint32_t limit = 0);
    void put(std::string_view key, std::string_view value) { put(key, value, {}); }
    void put(std::string_view key, std::string_view value, const Lifetime& lifetime);
    void remove(std::string_view key);

private:
    detail::Run* run_;
};

}  // namespace kvstore
