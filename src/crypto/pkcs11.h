// AES-GCM with a key that stays inside a PKCS#11 token, such as a hardware security module.
#pragma once

#include <string>

#include "base/bytes.h"
#include "base/status.h"
#include "crypto/aead.h"

namespace kvstore::crypto {

struct TokenKey {
    std::string module_path;  // of the maker's library
    std::string token;        // its label
    std::string object;       // the label of an AES key
    std::string pin;
};

// Each call loads the library, logs in, and ends all of that again. It blocks.
// Any thread may call; the calls of a process run one at a time.
// Returns:  the nonce that the token used, the ciphertext and the tag.
// Errors:   kUnavailable: the token is not there or has failed, and may come back.
//           kPermissionDenied: the PIN is refused. The process never sends that PIN to that token
//           again, because a few wrong attempts lock a token.
//           kInvalidArgument: the library or the key is missing or unfit.
Result<Bytes> seal_with_token(const TokenKey& key, Nonce nonce, ByteView plain);
// Errors: as seal_with_token(); kUnauthenticated: this key did not seal it.
Result<Bytes> open_with_token(const TokenKey& key, ByteView sealed);

}  // namespace kvstore::crypto
