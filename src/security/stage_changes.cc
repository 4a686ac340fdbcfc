#include "security/stage_changes.h"

#include <utility>

namespace kvstore::security {

Status enable(Policy& policy, Bytes secret, crypto::PasswordHash first_password) {
    if (policy.stage.stage != Stage::kOpen) {
        return {Code::kConflict,
                "security is enabled already; if the password is lost, run `kvstore user passwd "
                "admin --data-dir DIR` on a node"};
    }
    policy.stage = {.stage = Stage::kEnabled};
    policy.secret = std::move(secret);
    User& first = policy.users[std::string(kFirstUser)];
    first.passwords = {std::move(first_password)};
    first.roles = {{.role = "admin"}};
    return {};
}

Status require(Policy& policy, std::uint64_t try_ms, std::uint64_t now_ms) {
    if (try_ms != 0 && policy.stage == StageRecord{.stage = Stage::kRequired}) {
        return {Code::kConflict,
                "logins are already required permanently; `kvstore security relax` undoes that"};
    }
    policy.stage = {.stage = Stage::kRequired,
                    .try_expires_at_ms = try_ms != 0 ? now_ms + try_ms : 0};
    return {};
}

Status confirm(Policy& policy, std::uint64_t now_ms) {
    if (policy.stage.at(now_ms) != Stage::kRequired) {
        return {Code::kConflict,
                "no trial is running; start one with `kvstore security require --try 10m`"};
    }
    policy.stage.try_expires_at_ms = 0;
    return {};
}

Status relax(Policy& policy) {
    policy.stage = {.stage = Stage::kEnabled};
    return {};
}

void set_default_password(Policy& policy, crypto::PasswordHash password) {
    const auto [entry, is_new] = policy.users.try_emplace(std::string(kDefaultUser));
    User& user = entry->second;
    user.passwords = {std::move(password)};
    user.takes_any_password = false;
    if (is_new) {
        user.roles = {{.role = "writer"}, {.role = "operator"}};
    }
}

}  // namespace kvstore::security
