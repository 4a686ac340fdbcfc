// The rows of the settings `security.ldap.*`.
#pragma once

#include <vector>

#include "config/setting.h"

namespace kvstore::config {

[[nodiscard]] std::vector<Setting> ldap_rows();

}  // namespace kvstore::config
