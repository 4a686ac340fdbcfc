// What the handlers of keys share: the key of a path, conditions, expiry, results.
#pragma once

#include <optional>
#include <string_view>

#include <boost/json.hpp>

#include "access/access.h"
#include "base/bytes.h"
#include "base/status.h"
#include "http/message.h"
#include "kv/lease/leases.h"
#include "kv/types/position.h"
#include "kv/types/summary.h"

namespace kvstore::rest {

inline constexpr std::string_view kKeysPrefix = "/v1/keys/";
inline constexpr std::string_view kIncrementSuffix = "/increment";
inline constexpr std::string_view kLeasesPrefix = "/v1/leases/";
inline constexpr std::string_view kKeepSuffix = "/keep";
// What the clock of a shard can count, and so as much as any protocol gives a key.
inline constexpr std::uint64_t kTtlSecondsMax = 9'223'372'036'854'775;

// A condition that owns what it compares with.
struct OwnedCondition {
    mvcc::ConditionKind kind = mvcc::ConditionKind::kNone;
    Revision revision;
    ShardId shard;  // whose revision it is; 0: of any
    Bytes value;

    [[nodiscard]] mvcc::Condition view() const {
        return {.kind = kind, .revision = revision, .value = value};
    }
};

// Everything between `prefix` and `suffix` in the path, decoded. Errors: kInvalidArgument.
// Requires: the path begins and ends so.
Result<Bytes> rest_of_path(const http::Request& request,
                           std::string_view prefix,
                           std::string_view suffix = {});

// The key that follows `prefix` in the path; on a path without that prefix, `?key=`.
// Errors: kInvalidArgument.
Result<Bytes> key_of(const http::Request& request, std::string_view prefix);

// `?at=`; 0: there is none. Errors: kInvalidArgument.
Result<std::uint64_t> asked_time(const http::Request& request, std::uint64_t now_ms);

// If-Match and If-None-Match with a revision or '*'. Errors: kInvalidArgument.
Result<OwnedCondition> header_condition(const http::Request& request);

// The member `expected`: null for absent, or a value. Errors: kInvalidArgument.
Result<OwnedCondition> expected_condition(const boost::json::object& body);

// The condition of a request that may carry one in its headers or its body, not both.
Result<OwnedCondition> one_condition(const OwnedCondition& header, const OwnedCondition& body);

// How long a key lives. At most one of these is given.
struct Lifetime {
    std::optional<std::uint64_t> ttl_seconds;
    kv::LeaseId lease = 0;
    bool is_kept = false;  // the key keeps its TTL or lease

    // Leaves the operation as it is where none is given.
    void give_to(mvcc::Operation& operation) const;
};

// A write to one key, as a request asks for it. Owns what the operation views.
struct KeyWrite {
    Bytes key;
    Bytes value;
    OwnedCondition condition;
    Lifetime lifetime;
    bool wants_previous = false;

    [[nodiscard]] mvcc::Operation operation(mvcc::OperationKind kind) const {
        mvcc::Operation made{.kind = kind,
                             .wants_previous = wants_previous,
                             .key = key,
                             .argument = value,
                             .condition = condition.view()};
        lifetime.give_to(made);
        mvcc::accept_any_previous(made);
        return made;
    }
};

// `ttl_seconds` and `lease` of the body or of the query, and `?keep_lifetime=`.
// Errors: kInvalidArgument, also where body and query differ; kNoLease: no lease has such a number.
Result<Lifetime> lifetime_of(const http::Request& request, const boost::json::object& body);

// `?position=`, which excludes the parameter `rival`. Errors: kInvalidArgument.
Result<std::optional<kv::Position>> position_of(const http::Request& request,
                                                std::string_view rival = "revision");

// An operation's error that is no failed condition; ok otherwise. It changed nothing.
// Returns: kWrongType (no integer, or no string), kOutOfRange (overflow), kTooLarge, ...
[[nodiscard]] Status operation_status(const kv::OperationOutcome& outcome);

// Adds `level` and `warning` to the answer to a write, if the keyspace is a quorum keyspace.
void put_level(boost::json::object& body, const kv::Keyspace& keyspace, kv::Consistency level);

}  // namespace kvstore::rest
