// What the handlers of HTTP routes use of their node.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "access/access.h"
#include "admin/services.h"
#include "base/callback.h"
#include "base/status.h"
#include "http/message.h"
#include "metrics/registry.h"

namespace kvstore::rest {

struct Etag;

// One named check of readiness; ok, or why not.
struct ReadyCheck {
    std::string_view name;
    Status status;
    // What is not ok is told, and the node is ready all the same.
    bool is_warning = false;
};

// The body of /readyz?verbose without its last line. With `hides_keys` no line names a key.
[[nodiscard]] std::string readiness_text(const std::vector<ReadyCheck>& checks, bool hides_keys);

// An error is answered as a problem.
using Reply = async::Task<Result<http::Response>>;

// Lifetime  Part of a RestService, which outlives its requests. It never changes.
// Runs on   The core of that service.
struct Backend {
    // The keyspace that `?keyspace=` names, `default` without it. Errors: kNotFound.
    [[nodiscard]] Result<kv::KeyspaceHandle> keyspace_of(const http::Request& request) const;
    // The tag of a record that `shard` of the keyspace holds.
    [[nodiscard]] Etag etag_of(const kv::Keyspace& keyspace,
                               ShardId shard,
                               Revision mod_revision) const;
    // Level, session and deadline. Errors: kInvalidArgument.
    [[nodiscard]] Result<kv::CallContext> context_of(const http::Request& request,
                                                     security::CallerHandle caller) const;

    access::Access& access;
    metrics::Registry& registry;
    const admin::Services& admin;
    mutable Callback<std::vector<ReadyCheck>()> ready;
};

}  // namespace kvstore::rest
