// What a caller may do. docs/reference/permissions.md says which permission each call needs.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "access/authenticator.h"
#include "access/permissions.h"
#include "kv/types/keyspace.h"

namespace kvstore::access {

// In the words of Redis 7.2, which clients compare.
[[nodiscard]] std::string command_refusal_text(std::string_view user, std::string_view command);

// Decides for the caller in a context. An open cluster permits everything. The name of a function
// says what it writes to the audit log:
//
//   may...        nothing
//   check...      a refusal
//   authorize...  a refusal; also the permitted use, where that is audited
//
// Errors   kPermissionDenied, and those of Authenticator::check(). None has an effect.
// Runs on  One core.
class Authorizer {
public:
    Authorizer(Authenticator& callers, AuditSink& audit) : callers_(callers), audit_(audit) {}

    // ---- the cluster ----

    [[nodiscard]] bool may(const kv::CallContext& context, Verb verb);
    // For every admin action. `action` appears in the error and the audit log, and names no key.
    // A permitted action is audited, except with kObserve and kAudit.
    // Errors: also kUnavailable: the action would be audited, and the log cannot be written.
    Status authorize_action(const kv::CallContext& context, Verb verb, std::string_view action);

    // ---- keys ----

    [[nodiscard]] bool may(const kv::CallContext& context,
                           Verb verb,
                           std::string_view keyspace,
                           ByteView key);
    [[nodiscard]] bool may_all(const kv::CallContext& context,
                               Verb verb,
                               std::string_view keyspace);
    // Whether the caller may learn that the keyspace exists.
    [[nodiscard]] bool may_know(const kv::CallContext& context, std::string_view keyspace);
    // As may(), but false where the read would have to be audited.
    [[nodiscard]] bool may_read_unaudited(const kv::CallContext& context,
                                          Verb verb,
                                          const kv::Keyspace& keyspace,
                                          ByteView key);
    // How many of the first keys or operations are permitted and need no audit record.
    // Requires of both: the cluster is guarded.
    [[nodiscard]] std::size_t count_unaudited(const kv::CallContext& context,
                                              Verb verb,
                                              const kv::Keyspace& keyspace,
                                              std::span<const ByteView> read_keys);
    [[nodiscard]] std::size_t count_unaudited(const kv::CallContext& context,
                                              const kv::Keyspace& keyspace,
                                              std::span<const mvcc::Operation> operations);
    // Null: the caller is refused. Valid until the next suspension.
    [[nodiscard]] const security::KeyPermissions* find_permissions(const kv::CallContext& context,
                                                                   std::string_view keyspace);

    // As find_permissions(), with the reason for a refusal.
    Result<const security::KeyPermissions*> check_permissions(const kv::CallContext& context,
                                                              std::string_view keyspace);
    // The caller has some permission in the keyspace. A refusal names `wanted`.
    Status check_keyspace(const kv::CallContext& context, std::string_view keyspace, Verb wanted);
    // The caller has `verb` on some key. Nullopt: as check_keyspace() for a read.
    Status check_any(const kv::CallContext& context,
                     std::string_view keyspace,
                     std::optional<Verb> verb);
    Status check_range(const kv::CallContext& context,
                       std::string_view keyspace,
                       Verb verb,
                       const security::KeyRange& range);
    // For a request that runs in parts, before the first. No key stands for all keys.
    Status check_may_write(const kv::CallContext& context,
                           std::string_view keyspace,
                           std::span<const ByteView> keys);

    // Requires of these two: the cluster is guarded. The other keys of a lease are not checked.
    Status authorize(const kv::CallContext& context,
                     const kv::Keyspace& keyspace,
                     const mvcc::Operation& operation);
    Status authorize(const kv::CallContext& context,
                     const kv::Keyspace& keyspace,
                     const mvcc::Command& command);
    Status authorize(const kv::CallContext& context,
                     const kv::Keyspace& keyspace,
                     Verb verb,
                     std::span<const Bytes> keys);
    Status authorize(const kv::CallContext& context,
                     const kv::Keyspace& keyspace,
                     Verb verb,
                     std::span<const ByteView> keys);
    Status authorize(const kv::CallContext& context,
                     const kv::Keyspace& keyspace,
                     Verb verb,
                     const security::KeyRange& range);

    // ---- channels and commands, whose rules the Redis front end matches ----

    // Audits a refusal with the channel in the place of a key, and returns its error.
    Status deny_channel(const kv::CallContext& context, Verb verb, ByteView channel);
    // Audits a refusal with the command as its action, and returns its error.
    Status deny_command(const kv::CallContext& context, std::string_view command);

    // ---- for decisions that are made elsewhere ----

    // For a program, which checks each of its keys where it runs (portable_permissions.h). The caller
    // must pass check_keyspace(). Requires: the cluster is guarded.
    Result<Bytes> export_permissions(const kv::CallContext& context,
                                     const kv::Keyspace& keyspace,
                                     Verb wanted);

    // Audits a refusal, and returns its error.
    Status deny(const kv::CallContext& context, std::string_view keyspace, const Lack& lack);
    // Audits a permitted use, if the keyspace is audited for `verb`.
    void audit_use(const kv::CallContext& context,
                   const kv::Keyspace& keyspace,
                   Verb verb,
                   ByteView key,
                   std::string_view action = {});

private:
    template <typename Key>
    Status check_keys(const kv::CallContext& context,
                      std::string_view keyspace,
                      Verb verb,
                      std::span<const Key> keys);
    [[nodiscard]] bool is_audited(const kv::Keyspace& keyspace, Verb verb) const;
    void audit_use(const kv::CallContext& context,
                   const kv::Keyspace& keyspace,
                   const mvcc::Operation& operation);

    Authenticator& callers_;
    AuditSink& audit_;
};

}  // namespace kvstore::access
