#include <string>
#include <utility>

#include "base/time_text.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/etag.h"
#include "frontend/rest/internal/keys.h"

namespace kvstore::rest {
namespace {

namespace json = boost::json;

Result<std::optional<std::uint64_t>> ttl_of(const http::Request& request,
                                            const json::object& body) {
    KVSTORE_TRY(const auto member, http::number_member(body, "ttl_seconds", 1, kTtlSecondsMax));
    KVSTORE_TRY(const auto parameter, number_parameter(request, "ttl_seconds", 1, kTtlSecondsMax));
    if (member && parameter && *member != *parameter) {
        return invalid("'ttl_seconds' differs between the query and the body; give it once");
    }
    return member ? member : parameter;
}

// 0: none.
Result<kv::LeaseId> lease_of(const http::Request& request, const json::object& body) {
    std::optional<std::string_view> text = request.parameter("lease");
    if (const json::value* member = body.if_contains("lease");
        member != nullptr && !member->is_null()) {
        if (!member->is_string()) {
            return invalid("'lease' must be a string, as returned by POST /v1/leases");
        }
        const std::string_view named(member->as_string().data(), member->as_string().size());
        if (text && *text != named) {
            return invalid("'lease' differs between the query and the body; give it once");
        }
        text = named;
    }
    return text ? kv::parse_lease(*text) : Result<kv::LeaseId>(0);
}

}  // namespace

Result<Bytes> rest_of_path(const http::Request& request,
                           std::string_view prefix,
                           std::string_view suffix) {
    std::string_view part = request.path;
    part.remove_prefix(prefix.size());
    part.remove_suffix(suffix.size());
    auto decoded = http::percent_decode(part);
    if (!decoded) {
        return invalid("the path has a malformed percent escape");
    }
    return *std::move(decoded);
}

Result<Bytes> key_of(const http::Request& request, std::string_view prefix) {
    if (request.path.starts_with(prefix)) {
        return rest_of_path(request, prefix);
    }
    const auto key = request.parameter("key");
    return key ? Result<Bytes>(Bytes(*key)) : invalid("?key= is missing");
}

Result<std::uint64_t> asked_time(const http::Request& request, std::uint64_t now_ms) {
    const auto text = request.parameter("at");
    if (!text) {
        return 0;
    }
    if (request.parameter("revision") || request.parameter("position")) {
        return invalid("?at= cannot be combined with ?revision= or ?position=");
    }
    // An unescaped URL turns the '+' of an offset into a blank.
    std::string time(*text);
    constexpr std::size_t kOffsetSize = 6;
    const std::size_t blank = time.rfind(' ');
    if (blank != std::string::npos && time.find(':') < blank &&
        blank + kOffsetSize == time.size() && time[blank + 3] == ':') {
        time[blank] = '+';
    }
    const Result<std::uint64_t> parsed = parse_past_time(time, now_ms);
    return parsed.ok() ? parsed : parsed.status().with_context("?at=");
}

Result<OwnedCondition> header_condition(const http::Request& request) {
    const auto match = request.header("If-Match");
    const auto none_match = request.header("If-None-Match");
    OwnedCondition condition;
    if (match && none_match) {
        return invalid("give If-Match or If-None-Match, not both");
    }
    if (match) {
        if (*match == "*") {
            condition.kind = mvcc::ConditionKind::kPresent;
            return condition;
        }
        const auto tag = Etag::parse(*match);
        if (!tag) {
            return invalid("If-Match must be * or one ETag from an earlier response");
        }
        condition.kind = mvcc::ConditionKind::kModRevision;
        condition.revision = tag->revision;
        condition.shard = tag->shard;
    }
    if (none_match) {
        if (*none_match != "*") {
            return invalid("If-None-Match of a write must be *");
        }
        condition.kind = mvcc::ConditionKind::kAbsent;
    }
    return condition;
}

Result<OwnedCondition> expected_condition(const boost::json::object& body) {
    OwnedCondition condition;
    const boost::json::value* expected = body.if_contains("expected");
    if (expected != nullptr && expected->is_null()) {
        condition.kind = mvcc::ConditionKind::kAbsent;
        return condition;
    }
    KVSTORE_TRY(auto value, http::bytes_member(body, "expected"));
    if (value) {
        condition.kind = mvcc::ConditionKind::kValue;
        condition.value = *std::move(value);
    }
    return condition;
}

Result<OwnedCondition> one_condition(const OwnedCondition& header, const OwnedCondition& body) {
    if (header.kind == mvcc::ConditionKind::kNone) {
        return body;
    }
    if (body.kind != mvcc::ConditionKind::kNone) {
        return invalid("give a condition in a header or as 'expected', not both");
    }
    return header;
}

void Lifetime::give_to(mvcc::Operation& operation) const {
    operation.lease = lease;
    if (is_kept) {
        operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    }
    if (ttl_seconds) {
        operation.expiry_mode = mvcc::ExpiryMode::kAfter;
        operation.expires_at_ms = *ttl_seconds * 1000;
    }
}

Result<Lifetime> lifetime_of(const http::Request& request, const json::object& body) {
    Lifetime lifetime;
    KVSTORE_TRY(lifetime.ttl_seconds, ttl_of(request, body));
    KVSTORE_TRY(lifetime.lease, lease_of(request, body));
    if (lifetime.ttl_seconds && lifetime.lease != 0) {
        return invalid(
            "give 'ttl_seconds' or 'lease', not both: a leased key expires with its lease");
    }
    KVSTORE_TRY(lifetime.is_kept, bool_parameter(request, "keep_lifetime"));
    if (lifetime.is_kept && (lifetime.ttl_seconds || lifetime.lease != 0)) {
        return invalid("?keep_lifetime= cannot be combined with 'ttl_seconds' or 'lease'");
    }
    return lifetime;
}

Result<std::optional<kv::Position>> position_of(const http::Request& request,
                                                std::string_view rival) {
    const auto text = request.parameter("position");
    if (!text) {
        return std::optional<kv::Position>();
    }
    if (request.parameter(rival)) {
        return invalid("give ?position= or ?" + std::string(rival) + "=, not both");
    }
    auto position = kv::Position::parse(*text);
    KVSTORE_TRY_OK(position.status().with_context("?position="));
    return std::optional(*std::move(position));
}

Status operation_status(const kv::OperationOutcome& outcome) {
    switch (outcome.code) {
        case Code::kOk:
        case Code::kConflict:
        case Code::kNotFound: return {};
        case Code::kInvalidArgument: return {Code::kWrongType, "the value is not a 64-bit integer"};
        case Code::kWrongType: return kv::needs_string_status();
        case Code::kOutOfRange: return {outcome.code, "the sum would not fit in 64 bits"};
        case Code::kTooLarge: return {outcome.code, "the result would be too large"};
        default: return {outcome.code, std::string(code_name(outcome.code))};
    }
}

void put_level(boost::json::object& body, const kv::Keyspace& keyspace, kv::Consistency level) {
    if (!keyspace.has(kv::Capability::kQuorums)) {
        return;
    }
    const kv::KeyspaceOptions& options = keyspace.info().options;
    body["level"] = kv::quorum_level_name(level);
    if (const std::string warning = options.quorum.warning(options.replication_factor);
        !warning.empty()) {
        body["warning"] = warning;
    }
}

}  // namespace kvstore::rest
