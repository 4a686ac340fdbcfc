#include "frontend/grpc/internal/translate.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "frontend/grpc/internal/messages.h"

namespace kvstore::grpc {
namespace {

constexpr int kSessionsMax = 32;

Status invalid(std::string message) {
    return {Code::kInvalidArgument, std::move(message)};
}

Result<kv::Consistency> consistency_of(v1::Consistency level) {
    switch (level) {
        case v1::CONSISTENCY_UNSPECIFIED:
        case v1::CONSISTENCY_QUORUM:
        case v1::CONSISTENCY_LINEARIZABLE: return kv::Consistency::kLinearizable;
        case v1::CONSISTENCY_CAUSAL: return kv::Consistency::kCausal;
        case v1::CONSISTENCY_BOUNDED: return kv::Consistency::kBounded;
        case v1::CONSISTENCY_ALL: return kv::Consistency::kAll;
        case v1::CONSISTENCY_ONE:
        case v1::CONSISTENCY_EVENTUAL: return kv::Consistency::kEventual;
        default:
            return Status(Code::kUnimplemented,
                          "this server does not know consistency " + std::to_string(level));
    }
}

Status failure_of(Code code) {
    switch (code) {
        case Code::kConflict: return {code, "the condition does not hold; nothing was changed"};
        case Code::kInvalidArgument: return {Code::kWrongType, "the value is not a 64-bit integer"};
        case Code::kWrongType: return kv::needs_string_status();
        case Code::kNoLease: return mvcc::no_lease_status();
        case Code::kOutOfRange: return {code, "the sum would not fit in 64 bits"};
        case Code::kTooLarge: return {code, "the value would exceed limits.value_bytes_max"};
        default: return {code, std::string(code_name(code))};
    }
}

security::Arrival arrival_of(const http::Request& head) {
    return security::Arrival::of("grpc", head.peer, head.tls.get(), head.header("authorization"));
}

}  // namespace

bool try_log_in(access::Access& access, const http::Request& head, kv::CallContext& context) {
    if (access.is_guarded()) {
        context.caller = access.authenticator().try_log_in(arrival_of(head));
    }
    return !access.is_guarded() || context.caller != nullptr;
}

async::Task<Status> log_in(access::Access* access,
                           const http::Request* head,
                           kv::CallContext* context) {
    if (!try_log_in(*access, *head, *context)) {
        KVSTORE_CO_TRY(context->caller, co_await access->authenticator().log_in(arrival_of(*head)));
    }
    co_return Status();
}

Result<kv::CallContext> context_of(const v1::Call& call) {
    kv::CallContext context;
    KVSTORE_TRY(context.consistency, consistency_of(call.consistency()));
    if (call.max_staleness_ms() != 0) {
        if (context.consistency != kv::Consistency::kBounded) {
            return invalid("max_staleness_ms requires CONSISTENCY_BOUNDED");
        }
        context.max_staleness = std::chrono::milliseconds(call.max_staleness_ms());
    }
    if (call.sessions_size() > kSessionsMax) {
        return invalid("a call has at most " + std::to_string(kSessionsMax) +
                       " sessions; the token in a response covers all tokens of its request");
    }
    if (!call.request_id().empty()) {
        KVSTORE_TRY(context.request, txn::RequestId::parse(call.request_id()));
    }
    context.session = std::make_shared<kv::SessionToken>();
    for (const std::string& text : call.sessions()) {
        if (!text.empty()) {
            KVSTORE_TRY(const kv::SessionToken token, kv::SessionToken::parse(text));
            context.session->merge(token);
        }
    }
    return context;
}

kv::KeyspaceHandle find_keyspace(access::Access& access, const v1::Call& call) {
    return call.keyspace().empty() ? access.default_keyspace()
                                   : access.find_keyspace(call.keyspace());
}

std::string session_text(const kv::CallContext& context) {
    return context.session->empty() ? std::string() : context.session->text();
}

std::optional<Target> find_target(access::Access& access,
                                  const v1::Call& call,
                                  const http::Request& head,
                                  async::Deadline deadline) {
    Result<kv::CallContext> context = context_of(call);
    kv::KeyspaceHandle keyspace = find_keyspace(access, call);
    if (!context.ok() || keyspace == nullptr || !try_log_in(access, head, *context) ||
        !access.authorizer().may_know(*context, keyspace->info().name)) {
        return std::nullopt;
    }
    context->deadline = deadline;
    context->previous_bytes_max = kReplyValuesBytesMax;
    return Target{.context = *std::move(context), .keyspace = std::move(keyspace)};
}

async::Task<Result<Target>> target_of(access::Access* access,
                                      const v1::Call* call,
                                      const http::Exchange* exchange,
                                      env::ReadLoan* loan) {
    Target target{.context = {}, .keyspace = find_keyspace(*access, *call)};
    KVSTORE_CO_TRY(target.context, context_of(*call));
    target.context.deadline = exchange->deadline();
    target.context.trace = exchange->trace;
    target.context.loan = loan;
    target.context.previous_bytes_max = kReplyValuesBytesMax;
    if (access->is_guarded()) {
        KVSTORE_CO_TRY_OK(co_await log_in(access, &exchange->head(), &target.context));
    }
    if (target.keyspace == nullptr ||
        (access->is_guarded() &&
         !access->authorizer().may_know(target.context, target.keyspace->info().name))) {
        const std::string name = call->keyspace().empty() ? "default" : call->keyspace();
        KVSTORE_CO_TRY(target.keyspace,
                       co_await access->find_newest_keyspace(target.context, name));
    }
    co_return target;
}

async::Task<Result<std::optional<kv::OwnedRecord>>> read_key(access::Access* access,
                                                             const Target* target,
                                                             Bytes key,
                                                             std::size_t bytes_max) {
    std::vector<Bytes> keys;
    keys.push_back(std::move(key));
    KVSTORE_CO_TRY(
        auto records,
        co_await access->get_many(target->context, target->keyspace, std::move(keys), bytes_max));
    co_return std::move(records.front());
}

Result<mvcc::Condition> condition_of(const v1::Test& test) {
    using enum mvcc::ConditionKind;
    switch (test.test_case()) {
        case v1::Test::kPresent:
            return mvcc::Condition{.kind = test.present() ? kPresent : kAbsent};
        case v1::Test::kRevision:
            return mvcc::Condition{.kind = kModRevision, .revision = Revision(test.revision())};
        case v1::Test::kValue: return mvcc::Condition{.kind = kValue, .value = test.value()};
        case v1::Test::kVersionCount:
            return mvcc::Condition{.kind = kVersionCount,
                                   .revision = Revision(test.version_count())};
        case v1::Test::TEST_NOT_SET: break;
    }
    return invalid("a test needs one of present, revision, value and version_count");
}

Status read_at(const std::string& text,
               std::uint64_t revision,
               kv::Position* kept,
               Target& target) {
    if (text.empty()) {
        return {};
    }
    if (revision != 0) {
        return invalid("give a position or a revision, not both");
    }
    KVSTORE_TRY(*kept, kv::Position::parse(text));
    target.context.at = kept;
    return {};
}

Status set_lifetime(std::uint64_t ttl_ms, std::uint64_t lease, mvcc::Operation& put) {
    if (lease != 0 && ttl_ms != 0) {
        return invalid("give a key a lease or a time to live, not both");
    }
    if (lease != 0 && !mvcc::is_lease(lease)) {
        return mvcc::no_lease_status();
    }
    put.lease = lease;
    constexpr std::uint64_t kLifetimeMsMax = 1000ULL * 365 * 24 * 3600 * 1000;  // 1,000 years
    if (ttl_ms > kLifetimeMsMax) {
        return invalid("ttl_ms is at most a thousand years; with 0 the key does not expire");
    }
    put.expiry_mode = ttl_ms != 0 ? mvcc::ExpiryMode::kAfter : mvcc::ExpiryMode::kClear;
    put.expires_at_ms = ttl_ms;
    return {};
}

Result<mvcc::Operation> operation_of(const v1::Operation& operation) {
    mvcc::Operation made{.wants_previous = operation.previous(), .key = operation.key()};
    if (operation.has_only_if()) {
        KVSTORE_TRY(made.condition, condition_of(operation.only_if()));
    }
    switch (operation.what_case()) {
        case v1::Operation::kRead:
            if (operation.has_only_if() || operation.previous()) {
                return invalid("only_if and previous are for writes");
            }
            return made;
        case v1::Operation::kPut:
            made.kind = mvcc::OperationKind::kPut;
            made.argument = operation.put().value();
            KVSTORE_TRY_OK(set_lifetime(operation.put().ttl_ms(), operation.put().lease(), made));
            mvcc::accept_any_previous(made);
            return made;
        case v1::Operation::kRemove:
            made.kind = mvcc::OperationKind::kDelete;
            mvcc::accept_any_previous(made);
            return made;
        case v1::Operation::kIncrement:
            made.kind = mvcc::OperationKind::kIncrement;
            made.expiry_mode = mvcc::ExpiryMode::kKeep;
            made.delta = operation.increment();
            return made;
        case v1::Operation::kAppend:
            made.kind = mvcc::OperationKind::kAppend;
            made.expiry_mode = mvcc::ExpiryMode::kKeep;
            made.argument = operation.append();
            return made;
        case v1::Operation::WHAT_NOT_SET: break;
    }
    return invalid("an operation needs one of read, put, remove, increment and append");
}

Status check_operation_count(std::size_t count, const kv::Limits& limits) {
    if (count > limits.batch_items_max) {
        return {Code::kTooLarge,
                "a request has at most " + std::to_string(limits.batch_items_max) +
                    " operations and conditions (limits.batch_items_max); divide it into several"};
    }
    return {};
}

mvcc::ScanRequest bounds_of(const v1::Range& range) {
    mvcc::ScanRequest bounds{.from = std::max(range.prefix(), range.start()),
                             .to = prefix_end(range.prefix()),
                             .cursor = range.cursor()};
    if (!range.end().empty() && (bounds.to.empty() || range.end() < bounds.to)) {
        bounds.to = range.end();
    }
    return bounds;
}

void put_record(ByteView key, Bytes value, const mvcc::Record& record, v1::Record& to) {
    to.set_key(key.data(), key.size());
    if (mvcc::is_collection(record.kind)) {
        to.set_value_type(std::string(mvcc::kind_name(record.kind)));
        to.set_length(kv::collection_length(value).value_or(0));
    } else {
        to.set_value(std::move(value));
    }
    to.set_revision(record.mod_revision.value());
    to.set_create_revision(record.create_revision.value());
    to.set_version_count(record.version_count);
    to.set_expires_at_ms(record.expires_at_ms);
    to.set_lease(mvcc::is_lease(record.lease) ? record.lease : 0);
}

Status no_room_status() {
    return {Code::kTooLarge, "the response has no room for the value; request fewer values"};
}

void put_outcome(const mvcc::Operation& operation,
                 kv::OperationOutcome outcome,
                 Revision revision,
                 ReplyRoom& room,
                 v1::Outcome& to) {
    const bool is_read = operation.kind == mvcc::OperationKind::kGet;
    if (outcome.code != Code::kOk && outcome.code != Code::kNotFound) {
        put_error(failure_of(outcome.code), *to.mutable_error());
        if (outcome.code == Code::kConflict && outcome.previous) {
            to.mutable_error()->set_revision(outcome.previous->record.mod_revision.value());
        }
        return;
    }
    to.set_number(outcome.number);
    to.set_changed(outcome.changed);
    to.set_stand_in(outcome.is_stand_in);
    to.set_revision(outcome.changed ? revision.value() : 0);
    if (!outcome.previous || !(is_read || operation.wants_previous)) {
        return;
    }
    if (is_read && mvcc::is_collection(outcome.previous->record.kind)) {
        put_error(kv::check_is_string(outcome.previous->record.kind), *to.mutable_error());
        return;
    }
    if (outcome.lacks_value ||
        !room.take(operation.key.size() + outcome.previous->value.size()).ok()) {
        put_error(no_room_status(), *to.mutable_error());
        to.mutable_error()->set_effect(is_read ? v1::EFFECT_NONE : v1::EFFECT_DONE);
        return;
    }
    kv::OwnedRecord& previous = *outcome.previous;
    put_record(operation.key, std::move(previous.value), previous.record, *to.mutable_record());
}

}  // namespace kvstore::grpc
