#include "backup/internal/saved_policy.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace kvstore::backup {
namespace {

// The notes of a job are stored in one row of the system shard.
constexpr std::size_t kDisabledNamesBytesMax = 64U << 10U;

std::string list_disabled_users(const security::Policy& saved) {
    std::string names;
    std::size_t omitted = 0;
    for (const auto& [name, user] : saved.users) {
        if (user.is_disabled && names.size() < kDisabledNamesBytesMax) {
            names += (names.empty() ? "'" : ", '") + name + "'";
        } else if (user.is_disabled) {
            ++omitted;
        }
    }
    return omitted == 0 ? names : names + " and " + std::to_string(omitted) + " more";
}

}  // namespace

std::vector<std::string> merge_saved_policy(const security::Policy& saved,
                                            security::Policy& policy) {
    policy.roles.insert(saved.roles.begin(), saved.roles.end());
    std::size_t added = 0;
    for (auto [name, user] : saved.users) {
        user.is_disabled = true;
        added += policy.users.emplace(name, std::move(user)).second ? 1U : 0U;
    }
    policy.revoked.insert(saved.revoked.begin(), saved.revoked.end());
    for (const auto& [keyspace, level] : saved.audited) {
        security::Audited& current = policy.audited.try_emplace(keyspace, level).first->second;
        current = std::max(current, level);
    }

    std::vector<std::string> notes{
        "users that are back, and disabled until `kvstore user enable`: " + std::to_string(added)};
    if (const std::string names = list_disabled_users(saved); !names.empty()) {
        notes.push_back("users that were already disabled in the backup, and should stay so: " +
                        names);
    }
    if (!saved.revoked.empty()) {
        notes.push_back("certificate revocations restored: " +
                        std::to_string(saved.revoked.size()));
    }
    if (!saved.audited.empty()) {
        notes.push_back("keyspace audit settings restored: " +
                        std::to_string(saved.audited.size()));
    }
    return notes;
}

}  // namespace kvstore::backup
