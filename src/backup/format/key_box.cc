#include "backup/format/key_box.h"

#include <cctype>

#include "base/fields.h"
#include "base/text/ascii.h"
#include "crypto/aead.h"
#include "crypto/kdf.h"
#include "security/secrets.h"

namespace kvstore::backup {
namespace {

crypto::SecretKey draw_secret(env::Entropy& entropy) {
    Bytes bytes = security::draw_bytes(entropy, crypto::kSecretKeySize);
    return crypto::SecretKey::take(bytes);
}

// People type it from paper, in any case and with any separators.
Result<crypto::SecretKey> key_of_recovery(std::string text, ByteView salt) {
    std::erase_if(text, [](unsigned char c) { return std::isalnum(c) == 0; });
    Bytes bytes = security::parse_hex_text(text).value_or(Bytes());
    if (bytes.size() != crypto::kSecretKeySize) {
        return Status(Code::kInvalidArgument,
                      "a recovery key must be exactly eight groups of eight hexadecimal digits");
    }
    return crypto::derive_key(crypto::SecretKey::take(bytes),
                              {.salt = salt, .purpose = "kvstore backup recovery"});
}

// Requires: `key` seals nothing else.
Bytes seal_once(const crypto::SecretKey& key, ByteView plain) {
    Bytes sealed(plain.size() + crypto::kTagSize, '\0');
    crypto::Aead(key).seal({}, {}, plain, sealed.data());
    return sealed;
}

// Empty: the key is wrong.
Bytes open_once(const crypto::SecretKey& key, ByteView sealed) {
    Bytes plain(sealed.size() > crypto::kTagSize ? sealed.size() - crypto::kTagSize : 0, '\0');
    return !plain.empty() && crypto::Aead(key).open({}, {}, sealed, plain.data()) ? plain : Bytes();
}

}  // namespace

std::array<SealedObject, 2> KeyBox::objects() const {
    const auto copy = [this](std::uint8_t number) {
        return seal_object(ObjectKind::kKeys,
                           {.term = generation, .number = number},
                           encode_fields(*this),
                           {},
                           Bytes(kObjectSaltSize, static_cast<char>(number)));
    };
    return {copy(1), copy(2)};
}

std::string draw_recovery_key(env::Entropy& entropy) {
    constexpr std::size_t kGroupBytes = 4;
    std::string text;
    for (std::size_t i = 0; i < crypto::kSecretKeySize; i += kGroupBytes) {
        text += (i == 0 ? "" : "-") + hex_text(security::draw_bytes(entropy, kGroupBytes));
    }
    return text;
}

async::Task<Result<KeyBox>> make_key_box(StoreProvider* provider,
                                         env::Entropy* entropy,
                                         RepositoryLocation location,
                                         DataKeys keys) {
    keys.push_back({.id = entropy->next() | 1U, .secret = draw_secret(*entropy)});
    const crypto::SecretKey master = draw_secret(*entropy);
    KeyBox box{.generation = keys.size(), .salt = security::draw_bytes(*entropy, kObjectSaltSize)};
    KVSTORE_CO_TRY(const crypto::SecretKey recovery,
                   key_of_recovery(location.recovery_key, box.salt));
    box.sealed_master = seal_once(recovery, master.view());
    Bytes plain;
    for (const DataKey& key : keys) {
        put_fixed(plain, key.id);
        plain += key.secret.view();
    }
    box.sealed_keys = seal_once(master, plain);
    KVSTORE_CO_TRY(box.wrapped_master, co_await provider->wrap(location.key, master));
    // A key service may allow one direction only.
    location.recovery_key.clear();
    KVSTORE_CO_TRY(keys, co_await open_key_box(provider, box, location));
    co_return box;
}

async::Task<Result<DataKeys>> open_key_box(StoreProvider* provider,
                                           KeyBox box,
                                           RepositoryLocation location) {
    if (box.generation == 0) {
        co_return DataKeys();
    }
    Bytes master;
    if (!location.recovery_key.empty()) {
        KVSTORE_CO_TRY(const crypto::SecretKey recovery,
                       key_of_recovery(location.recovery_key, box.salt));
        master = open_once(recovery, box.sealed_master);
    } else if (location.key.empty()) {
        co_return Status(Code::kInvalidArgument,
                         "the backup is encrypted; give --key or --recovery-key-file");
    } else {
        Result<Bytes> unwrapped = co_await provider->unwrap(location.key, box.wrapped_master);
        if (!unwrapped.ok() && unwrapped.status().code() != Code::kUnauthenticated) {
            co_return Status(unwrapped.status().code(),
                             std::string(unwrapped.status().message()) +
                                 "; if the key is lost, use --recovery-key-file");
        }
        master = unwrapped.ok() ? *std::move(unwrapped) : Bytes();
    }
    if (master.size() != crypto::kSecretKeySize) {
        co_return Status(Code::kInvalidArgument,
                         "this key does not open the backup; give the --key or the "
                         "--recovery-key-file of its last rotation");
    }
    const Bytes plain = open_once(crypto::SecretKey::take(master), box.sealed_keys);
    DataKeys keys;
    for (Decoder from(plain); from.rest().size() >= sizeof(DataKey::id) + crypto::kSecretKeySize;) {
        keys.push_back({.id = from.fixed<std::uint64_t>(),
                        .secret = crypto::SecretKey(from.bytes(crypto::kSecretKeySize))});
    }
    if (keys.size() != box.generation) {
        co_return Status(Code::kCorruption, "the backup's encryption keys are corrupt");
    }
    co_return keys;
}

}  // namespace kvstore::backup
