// A symmetric key in AWS KMS. A wrapped key is the CiphertextBlob of its call Encrypt.
#pragma once

#include <memory>

#include "server/encryption/key_service.h"

namespace kvstore::server {

[[nodiscard]] std::unique_ptr<KeyService> make_kms_key_service(env::Env& env,
                                                               KmsKeyPlace place,
                                                               const KeyAccess& access);

}  // namespace kvstore::server
