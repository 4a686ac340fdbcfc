#include "feeds/deliver/feed_logins.h"

#include <optional>
#include <string_view>
#include <utility>

namespace kvstore::feeds {
namespace {

using security::Credential;

constexpr std::string_view kAnonymousSender = "its webhook was created or resumed without a login";

// Returns: the best login that a client could show; nullopt if the rules do not know the name.
std::optional<Credential> find_reader_credential(const security::Policy& policy,
                                                 const std::string& reader) {
    const std::optional<std::string_view> name = Credential::key_in_label(reader);
    if (!name) {
        return policy.users.contains(reader)
                   ? std::optional(
                         Credential{.kind = Credential::Kind::kCertificate, .name = reader})
                   : std::nullopt;
    }
    const auto key = policy.keys.find(*name);
    if (key == policy.keys.end()) {
        return std::nullopt;
    }
    return Credential{.kind = Credential::Kind::kKey,
                      .name = key->first,
                      .mark = key->second.digest,
                      .expires_at_ms = key->second.expires_at_ms};
}

// Returns: why the login cannot read the feed's keys; empty if it can.
std::string find_login_obstacle(const security::Policy& policy,
                                const Credential& credential,
                                const FeedDefinition& definition,
                                std::uint64_t now_ms) {
    if (const Status valid = security::check_credential(policy, credential, "http", now_ms);
        !valid.ok()) {
        return std::string(valid.message());
    }
    const security::KeyRange range = definition.range();
    const security::Permissions permissions = security::permissions_of(policy, credential);
    // Only the directory knows the present roles of its users.
    const bool may_read =
        credential.is_of_ldap() ||
        permissions.in(definition.keyspace).of(security::Verb::kRead).covers(range.from, range.to);
    return may_read ? "" : "'" + credential.label() + "' lacks the permission 'read' on its keys";
}

std::string sender_problem(const FeedRecord& feed,
                           const security::Policy& policy,
                           std::uint64_t now_ms) {
    if (feed.sender.kind == Credential::Kind::kNone) {
        return std::string(kAnonymousSender);
    }
    const std::string obstacle =
        find_login_obstacle(policy, lasting_credential(feed.sender), feed.definition, now_ms);
    return obstacle.empty() ? "" : "its webhook cannot read: " + obstacle;
}

std::string reader_problem(const FeedDefinition& definition,
                           const security::Policy& policy,
                           std::uint64_t now_ms) {
    const std::string& reader = definition.reader;
    const std::optional<Credential> credential = find_reader_credential(policy, reader);
    if (!credential) {
        const bool is_known_elsewhere =
            reader.starts_with("jwt:") || reader.starts_with(security::kLdapPrefix) ||
            reader == Credential{.kind = Credential::Kind::kOwner}.label();
        return is_known_elsewhere ? "" : "its reader '" + reader + "' does not exist";
    }
    const std::string obstacle = find_login_obstacle(policy, *credential, definition, now_ms);
    return obstacle.empty() ? "" : "its reader cannot read: " + obstacle;
}

std::string login_remedy(const FeedRecord& feed) {
    const std::string resume = "`kvstore feed resume " + feed.name;
    return "run " + (feed.is_lost() ? "`kvstore feed reset " + feed.name + "` and " : "") + resume +
           (feed.definition.webhook ? "` with a login" : " --reader USER` for a user") +
           " that may read its keys";
}

}  // namespace

Credential lasting_credential(Credential sender) {
    if (sender.is_of_user()) {
        return {.kind = Credential::Kind::kCertificate, .name = std::move(sender.name)};
    }
    if (sender.is_of_ldap()) {
        sender.mark.resize(security::kLdapIdBytes);
        sender.expires_at_ms = 0;
    }
    return sender;
}

Status check_reader_login(const security::Policy& policy,
                          const std::string& reader,
                          std::uint64_t now_ms) {
    if (reader.starts_with("jwt:") && reader != "jwt:") {
        return {};
    }
    const std::optional<Credential> credential = find_reader_credential(policy, reader);
    if (!credential) {
        return {Code::kInvalidArgument,
                "must name an existing user, an API key as key:NAME, or a token's as jwt:NAME"};
    }
    if (credential->is_of_user() && policy.users.at(reader).has_command_rules) {
        return {Code::kInvalidArgument,
                "names a user with ACL rules for Redis commands, which may use only the Redis "
                "protocol; feeds are read over HTTP or gRPC, so name another user or an API key"};
    }
    if (credential->expires_at_ms != 0 && now_ms >= credential->expires_at_ms) {
        return {Code::kInvalidArgument, "names an API key that has expired; name another one"};
    }
    return {};
}

std::vector<Breakage> find_login_breakages(std::span<const FeedRecord> feeds,
                                           const security::Policy& policy,
                                           bool has_anonymous_clients,
                                           std::uint64_t now_ms) {
    std::vector<Breakage> breakages;
    for (const FeedRecord& feed : feeds) {
        std::string reason;
        if (feed.definition.webhook) {
            reason = sender_problem(feed, policy, now_ms);
        } else if (!feed.definition.reader.empty()) {
            reason = reader_problem(feed.definition, policy, now_ms);
        } else if (has_anonymous_clients && !feed.is_of_link()) {
            reason = "it has no reader, so only operators may read it once logins are required";
        }
        if (!reason.empty()) {
            breakages.push_back(
                {.name = feed.name, .reason = std::move(reason), .remedy = login_remedy(feed)});
        }
    }
    return breakages;
}

Status explain_sender_refusal(const FeedRecord& feed, const Status& error) {
    if (error.code() != Code::kUnauthenticated && error.code() != Code::kPermissionDenied) {
        return error;
    }
    const std::string cause = feed.sender.kind == Credential::Kind::kNone
                                  ? std::string(kAnonymousSender) + ", which is now required"
                                  : std::string(error.message());
    return {error.code(),
            "the cluster does not send this feed: " + cause + "; " + login_remedy(feed)};
}

}  // namespace kvstore::feeds
