#include "frontend/rest/backend.h"

#include <utility>

#include "base/parse.h"
#include "base/reason.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/call_headers.h"
#include "frontend/rest/internal/etag.h"

namespace kvstore::rest {

Result<kv::KeyspaceHandle> Backend::keyspace_of(const http::Request& request) const {
    const auto name = request.parameter("keyspace");
    kv::KeyspaceHandle keyspace = name ? access.find_keyspace(*name) : access.default_keyspace();
    if (keyspace == nullptr) {
        return Status(Code::kNotFound,
                      "no keyspace '" + std::string(name.value_or("default")) +
                          "'; POST /v1/keyspaces creates one")
            .with_reason(Reason::kUnknownKeyspace);
    }
    return keyspace;
}

Etag Backend::etag_of(const kv::Keyspace& keyspace, ShardId shard, Revision mod_revision) const {
    // Programs below this level take no tag with a shard.
    constexpr Level kTagsNameShards{2};
    const bool is_made_once = keyspace.info().name == "default";
    const bool names_shard = !is_made_once && access.level() >= kTagsNameShards;
    // A key keeps its revision through splits and merges, but not its shard.
    shard = keyspace.may_have_split() ? keyspace.info().shard : shard;
    return {.revision = mod_revision, .shard = names_shard ? shard : ShardId()};
}

Result<kv::CallContext> Backend::context_of(const http::Request& request,
                                            security::CallerHandle caller) const {
    kv::CallContext context;
    context.caller = std::move(caller);
    context.is_monitored = !is_from_console(request);
    if (const auto consistency = request.parameter("consistency")) {
        const auto parsed = kv::parse_consistency(*consistency);
        if (!parsed) {
            return Status(Code::kInvalidArgument,
                          "?consistency= must be linearizable, causal, bounded or eventual; or "
                          "one, quorum or all");
        }
        context.consistency = *parsed;
    }
    if (const auto staleness = request.parameter("max_staleness")) {
        const auto span = parse_duration(*staleness);
        if (!span || *span < Duration(0)) {
            return Status(Code::kInvalidArgument,
                          "?max_staleness= must be a duration such as 500ms or 5s");
        }
        if (context.consistency != kv::Consistency::kBounded) {
            return Status(Code::kInvalidArgument, "?max_staleness= requires ?consistency=bounded");
        }
        context.max_staleness = *span;
    }
    KVSTORE_TRY(context.session, session_of(request));
    if (const auto timeout = request.header("Kvstore-Timeout")) {
        const auto span = parse_duration(*timeout);
        if (!span) {
            return Status(Code::kInvalidArgument,
                          "Kvstore-Timeout must be a duration such as 500ms or 2s");
        }
        context.deadline = async::Deadline::after(access.env().clock.now(), *span);
    }
    return context;
}

}  // namespace kvstore::rest
