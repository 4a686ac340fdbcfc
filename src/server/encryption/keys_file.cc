#include "server/encryption/keys_file.h"

#include "base/coding.h"
#include "base/crc32c.h"
#include "crypto/digest.h"
#include "crypto/kdf.h"

namespace kvstore::server {
namespace {

constexpr ByteView kKeysMagic = "kvstore-keys";
constexpr std::uint8_t kKeysVersion = 1;

}  // namespace

Bytes encode_keys_file(const KeysFile& file,
                       std::uint64_t store,
                       const crypto::SecretKey& last_key) {
    Bytes bytes(kKeysMagic);
    put_fixed(bytes, kKeysVersion);
    put_fixed(bytes, file.generation);
    put_fixed(bytes, static_cast<std::uint8_t>(file.is_converting));
    put_fixed(bytes, static_cast<std::uint8_t>(file.epochs.size()));
    for (const WrappedEpoch& epoch : file.epochs) {
        put_fixed(bytes, epoch.number.value());
        put_length_prefixed(bytes, epoch.wrapped);
    }
    Bytes proved;
    put_fixed(proved, store);
    const crypto::SecretKey proving = crypto::derive_key(last_key, {.purpose = "kvstore keys"});
    bytes += crypto::hmac_sha256(proving.view(), proved + bytes);
    put_fixed(bytes, crc32c(bytes));
    return bytes;
}

Result<KeysFile> decode_keys_file(ByteView bytes) {
    constexpr std::size_t kChecksumSize = sizeof(std::uint32_t);
    if (!bytes.starts_with(kKeysMagic) ||
        crc32c(bytes.substr(0, bytes.size() - kChecksumSize)) !=
            load_fixed<std::uint32_t>(bytes.data() + bytes.size() - kChecksumSize)) {
        return Status(Code::kCorruption, "its checksum does not match");
    }
    Decoder from(bytes.substr(kKeysMagic.size()));
    if (from.fixed<std::uint8_t>() != kKeysVersion) {
        return Status(Code::kInvalidArgument, "it was written by a newer kvstore");
    }
    KeysFile file;
    file.generation = from.fixed<std::uint64_t>();
    file.is_converting = from.fixed<std::uint8_t>() != 0;
    const std::size_t count = from.fixed<std::uint8_t>();
    bool is_rising = true;
    for (storage::KeyEpoch before; from.ok() && file.epochs.size() < count;) {
        const storage::KeyEpoch number(from.fixed<std::uint32_t>());
        file.epochs.push_back({.number = number, .wrapped = Bytes(from.length_prefixed())});
        is_rising = is_rising && number > before;
        before = number;
    }
    from.bytes(crypto::kDigestSize + kChecksumSize);
    if (!from.at_end() || !is_rising || count < 1 || count > 2) {
        return Status(Code::kCorruption, "it cannot be read, though its checksum matches");
    }
    return file;
}

}  // namespace kvstore::server
