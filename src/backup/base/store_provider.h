// How backups reach stores and external keys, and their settings.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "backup/base/object_store.h"
#include "base/time.h"
#include "crypto/secret_key.h"

namespace kvstore::backup {

enum class Opening : std::uint8_t { kExisting, kNew };

// Texts come from clients, so an implementation decides what they may name.
//
// Runs on  The main core. Calls may overlap.
// Errors   As those of an ObjectStore.
class StoreProvider {
public:
    virtual ~StoreProvider() = default;

    // kNew makes a folder that does not exist. With kExisting that is kUnavailable.
    virtual async::Task<Result<std::unique_ptr<ObjectStore>>> open_store(std::string url,
                                                                         Opening opening) = 0;
    // One file below files/ of the data directory. A new one replaces the old at finish().
    // Errors: also kNotFound, kCorruption.
    virtual async::Task<Result<std::unique_ptr<ObjectStore>>> open_file(std::string name,
                                                                        Opening opening) = 0;
    virtual async::Task<Result<Bytes>> wrap(std::string locator, crypto::SecretKey key) = 0;
    // Errors: also kUnauthenticated: another key has wrapped it.
    virtual async::Task<Result<Bytes>> unwrap(std::string locator, Bytes wrapped) = 0;
};

struct Settings {
    Duration interval = std::chrono::seconds(10);  // backup.interval
    std::uint64_t hold_bytes_max = 10ULL << 30U;   // backup.hold_max, for each shard
    std::uint64_t rate = 100U << 20U;              // backup.rate: bytes a second of a full backup

    // Tests lower these, so that little data reaches every path.
    std::size_t object_bytes = 4U << 20U;
    std::size_t segment_bytes = 64U << 10U;
    std::size_t merge_keys_max = 4U << 20U;
};

}  // namespace kvstore::backup
