// The parts of the target that some writes change.
#pragma once

#include <cstdint>
#include <set>

namespace kvstore::cli::redis {

struct Footprint {
    std::set<std::uint64_t> databases{};
    bool has_libraries = false;
    bool has_field_expiry = false;

    bool operator==(const Footprint&) const = default;

    void add(const Footprint& other) {
        databases.insert(other.databases.begin(), other.databases.end());
        has_libraries = has_libraries || other.has_libraries;
        has_field_expiry = has_field_expiry || other.has_field_expiry;
    }
};

}  // namespace kvstore::cli::redis
