// The file `keys`: the key of each epoch, wrapped by the external key. It stands twice
// (env/twin_file.h).
//
//     "kvstore-keys", version (1 byte, 1), generation (8), is converting (1), number of epochs (1)
//     for each epoch, rising:  number (4), length (varint), the wrapped key
//     proof (32)     HMAC-SHA-256 of the store's id (8) and all bytes before, by the last epoch's key
//     checksum (4)   CRC-32C of all bytes before; tells damage without a key
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "crypto/secret_key.h"
#include "storage/sealed/keyring.h"

namespace kvstore::server {

inline constexpr std::size_t kWrappedKeyBytesMax = 4096;

struct WrappedEpoch {
    storage::KeyEpoch number;
    Bytes wrapped;
};

struct KeysFile {
    std::uint64_t generation = 0;
    bool is_converting = false;        // plain files are left; only `encryption enable` may go on
    std::vector<WrappedEpoch> epochs;  // one, or two during a rotation
};

[[nodiscard]] Bytes encode_keys_file(const KeysFile& file,
                                     std::uint64_t store,
                                     const crypto::SecretKey& last_key);
// Does not look at the proof: it holds if encoding the result gives the same bytes.
// Errors: kCorruption; kInvalidArgument: of a newer version.
Result<KeysFile> decode_keys_file(ByteView bytes);

}  // namespace kvstore::server
