// Where the external key is: the text of the setting `encryption.key`.
//
//     file:PATH
//     awskms:KEY        (an id, an ARN or alias/NAME)
//     pkcs11:token=LABEL;object=LABEL?module-path=LIBRARY&pin-source=FILE     (of RFC 7512)
//     vault:MOUNT/NAME?addr=URL&token-file=FILE
//
// Values of the last two may have %XX. The text holds no secret, since `ps` shows it.
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "base/status.h"
#include "env/network.h"

namespace kvstore::server {

struct FileKeyPlace {
    std::string path;
};

struct TokenKeyPlace {
    std::string token;
    std::string object;
    std::string module_path;
    std::string pin_file;
};

struct VaultKeyPlace {
    std::string mount;
    std::string name;
    env::Address address;
    bool uses_tls = false;  // always, unless the address is of this machine
    std::string token_file;
};

struct KmsKeyPlace {
    std::string key_id;  // needs no escape in JSON
};

using KeyLocator = std::variant<FileKeyPlace, TokenKeyPlace, VaultKeyPlace, KmsKeyPlace>;

// Errors: kInvalidArgument that says what to write. It repeats none of the text, which may be a key.
Result<KeyLocator> parse_key_locator(std::string_view text);

}  // namespace kvstore::server
