// `kvstore security ldap-test`, and the checks of the LDAP settings that it shares with the server.
#pragma once

#include <string>

#include "base/status.h"
#include "cli/terminal/command.h"
#include "config/config.h"

namespace kvstore::cli {

// As ldap::settle(), and also checks the files. Does nothing without LDAP settings.
Status settle_ldap_config(config::Config& config);

// An ldap::PasswordReader. Errors: kInvalidArgument.
Result<std::string> read_ldap_password(const std::string& path);

[[nodiscard]] Commands ldap_commands();

}  // namespace kvstore::cli
