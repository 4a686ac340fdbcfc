// The external key of a node, which wraps the keys of its epochs.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "async/task.h"
#include "aws/settings.h"
#include "base/bytes.h"
#include "base/status.h"
#include "crypto/secret_key.h"
#include "env/env.h"
#include "server/encryption/key_locator.h"

namespace kvstore::server {

// How key services reach the world outside the data directory.
struct KeyAccess {
    // Reads a file that only its owner may read. May block.
    Result<Bytes> (*read_secret)(const std::string& path) = nullptr;
    aws::AwsSources aws_sources{};
    aws::AwsSettings aws_settings{};
};

// Files with secrets are read again for each call, so a token may be renewed meanwhile.
//
// Runs on   One core, one call at a time.
// Errors    Of both calls. kUnavailable: the service is down, and may come back.
//           kPermissionDenied, kInvalidArgument: a person has to repair something.
class KeyService {
public:
    virtual ~KeyService() = default;

    virtual async::Task<Result<Bytes>> wrap(crypto::SecretKey key) = 0;
    // Errors: also kUnauthenticated: another key has wrapped it. kConflict: the service no longer
    //         allows the key version that it names; another key may have wrapped it.
    virtual async::Task<Result<Bytes>> unwrap(Bytes wrapped) = 0;
    // Whether the last successful unwrap() needed another key than the one that wrap() uses now.
    [[nodiscard]] virtual bool has_used_former_key() const { return false; }
};

// The string `data`.`name` of a response of Vault. A `plaintext` is decoded, so that its text is not
// copied; it is empty if it is not base64.
[[nodiscard]] std::optional<Bytes> find_vault_datum(ByteView response, std::string_view name);

Result<std::unique_ptr<KeyService>> make_key_service(env::Env& env,
                                                     KeyLocator locator,
                                                     const KeyAccess& access);

}  // namespace kvstore::server
