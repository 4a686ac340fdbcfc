// The rules of ACL SETUSER as changes of a user, and back as text.
//
// While verbs can express all of a user's rules, they hold in every protocol. Otherwise the user
// has command rules (command_rules.h), and may use only the Redis protocol.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/level.h"
#include "base/status.h"
#include "security/policy.h"

namespace kvstore::resp {

// For each password behind `>` or `<`. One that the user has stands with its stored hash.
using PasswordHashes = std::map<Bytes, crypto::PasswordHash, std::less<>>;

// Below features::kChannelRules.level, the rules for all channels and for none have no effect.
// Errors: kInvalidArgument that names the rule, but never a password. `user` may be half changed.
Status apply_acl_rules(security::User& user,
                       std::span<const ByteView> rules,
                       const PasswordHashes& hashes,
                       Level level = kNewestLevel);

// For the audit log, each with a blank before it. A word that is no rule is hidden too, since it may
// be a password without its sign.
[[nodiscard]] std::string acl_rules_without_secrets(std::span<const ByteView> rules);

// "-@all +@read +@write", or "+@all -keys".
[[nodiscard]] std::string acl_commands_text(const security::User& user,
                                            const security::Selector& selector);
// "~a* %R~b*".
[[nodiscard]] std::string acl_keys_text(const security::Selector& selector);
// "&a* &b"; empty without channels.
[[nodiscard]] std::string acl_channels_text(const security::Selector& selector);
// Its own, of which there is at least one, and what its roles grant in all Redis databases and on
// channels. Grants on single keys are left out, because a selector has only prefixes.
[[nodiscard]] std::vector<security::Selector> acl_selectors(const security::Policy& policy,
                                                            const security::User& user);

}  // namespace kvstore::resp
