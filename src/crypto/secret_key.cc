#include "crypto/secret_key.h"

#include <openssl/crypto.h>

#include "base/assert.h"

namespace kvstore::crypto {

SecretKey::SecretKey(ByteView bytes) {
    KVSTORE_ASSERT(bytes.size() == kSecretKeySize);
    bytes.copy(bytes_.data(), bytes_.size());
}

SecretKey::~SecretKey() {
    OPENSSL_cleanse(bytes_.data(), bytes_.size());
}

SecretKey SecretKey::take(Bytes& bytes) {
    const SecretKey key(bytes);
    OPENSSL_cleanse(bytes.data(), bytes.size());
    return key;
}

}  // namespace kvstore::crypto
