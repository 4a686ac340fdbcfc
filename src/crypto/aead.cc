#include "crypto/aead.h"

#include <climits>

#include <openssl/evp.h>

#include "base/assert.h"
#include "crypto/internal/octets.h"

namespace kvstore::crypto {
namespace {

enum class GcmDirection : std::uint8_t { kOpen = 0, kSeal = 1 };

// Fetched once, since a fetch takes a lock.
const EVP_CIPHER* gcm_cipher() {
    static const EVP_CIPHER* const kCipher = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
    KVSTORE_ASSERT(kCipher != nullptr);
    return kCipher;
}

void feed_gcm(EVP_CIPHER_CTX* context, ByteView from, char* to) {
    KVSTORE_ASSERT(from.size() <= INT_MAX);
    if (from.empty()) {
        return;
    }
    int written = 0;
    const int done = EVP_CipherUpdate(context,
                                      reinterpret_cast<unsigned char*>(to),
                                      &written,
                                      const_octets(from),
                                      static_cast<int>(from.size()));
    KVSTORE_ASSERT(done == 1);
}

void begin_gcm(EVP_CIPHER_CTX* context,
               GcmDirection direction,
               const Nonce& nonce,
               ByteView associated) {
    const int done = EVP_CipherInit_ex2(context,
                                        nullptr,
                                        nullptr,
                                        const_octets(ByteView(nonce.data(), nonce.size())),
                                        static_cast<int>(direction),
                                        nullptr);
    KVSTORE_ASSERT(done == 1);
    feed_gcm(context, associated, /*to=*/nullptr);
}

bool end_gcm(EVP_CIPHER_CTX* context) {
    std::array<unsigned char, kTagSize> unused{};
    int written = 0;
    return EVP_CipherFinal_ex(context, unused.data(), &written) == 1;
}

}  // namespace

Aead::Aead(const SecretKey& key) : context_(EVP_CIPHER_CTX_new()) {
    KVSTORE_ASSERT(context_ != nullptr);
    const int done =
        EVP_EncryptInit_ex2(context_, gcm_cipher(), const_octets(key.view()), nullptr, nullptr);
    KVSTORE_ASSERT(done == 1);
}

Aead::~Aead() {
    EVP_CIPHER_CTX_free(context_);
}

void Aead::seal(const Nonce& nonce, ByteView associated, ByteView plain, char* to) {
    begin_gcm(context_, GcmDirection::kSeal, nonce, associated);
    feed_gcm(context_, plain, to);
    const bool has_ended = end_gcm(context_);
    const int tagged =
        EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_AEAD_GET_TAG, kTagSize, to + plain.size());
    KVSTORE_ASSERT(has_ended && tagged == 1);
}

bool Aead::open(const Nonce& nonce, ByteView associated, ByteView sealed, char* to) {
    if (sealed.size() < kTagSize) {
        return false;
    }
    const std::size_t size = sealed.size() - kTagSize;
    std::array<char, kTagSize> tag{};
    sealed.copy(tag.data(), kTagSize, size);
    begin_gcm(context_, GcmDirection::kOpen, nonce, associated);
    feed_gcm(context_, sealed.substr(0, size), to);
    const int tagged = EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_AEAD_SET_TAG, kTagSize, tag.data());
    KVSTORE_ASSERT(tagged == 1);
    return end_gcm(context_);
}

}  // namespace kvstore::crypto
