#include "crypto/password.h"

#include <optional>
#include <utility>

#include <openssl/err.h>
#include <openssl/evp.h>

#include "base/assert.h"
#include "crypto/digest.h"
#include "crypto/internal/octets.h"

namespace kvstore::crypto {
namespace {

std::optional<Bytes> stretch(PasswordHash::Algorithm algorithm, ByteView password, ByteView salt) {
    constexpr std::uint64_t kScryptCost = 16'384;
    constexpr std::uint64_t kScryptBlocks = 8;
    constexpr int kRounds = 600'000;
    Bytes hash(kDigestSize, '\0');
    int done = 0;
    switch (algorithm) {
        case PasswordHash::Algorithm::kScrypt:
            done = EVP_PBE_scrypt(password.data(),
                                  password.size(),
                                  const_octets(salt),
                                  salt.size(),
                                  kScryptCost,
                                  kScryptBlocks,
                                  1,
                                  0,
                                  octets(hash),
                                  hash.size());
            break;
        case PasswordHash::Algorithm::kPbkdf2:
            done = PKCS5_PBKDF2_HMAC(password.data(),
                                     static_cast<int>(password.size()),
                                     const_octets(salt),
                                     static_cast<int>(salt.size()),
                                     kRounds,
                                     EVP_sha256(),
                                     static_cast<int>(hash.size()),
                                     octets(hash));
            break;
        case PasswordHash::Algorithm::kSha256: return sha256(password);
    }
    ERR_clear_error();
    return done == 1 ? std::optional(std::move(hash)) : std::nullopt;
}

}  // namespace

PasswordHash hash_password(ByteView password, ByteView salt) {
    auto algorithm = PasswordHash::Algorithm::kScrypt;
    std::optional<Bytes> hash = stretch(algorithm, password, salt);
    if (!hash) {
        algorithm = PasswordHash::Algorithm::kPbkdf2;
        hash = stretch(algorithm, password, salt);
    }
    KVSTORE_ASSERT(hash.has_value());
    return {.algorithm = algorithm, .salt = Bytes(salt), .hash = *std::move(hash)};
}

bool is_password_of(const PasswordHash& stored, ByteView password) {
    const std::optional<Bytes> hash = stretch(stored.algorithm, password, stored.salt);
    return hash && is_same_secret(*hash, stored.hash);
}

}  // namespace kvstore::crypto
