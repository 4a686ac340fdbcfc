#include "access/permissions.h"

namespace kvstore::access {
namespace {

// Keeps the first permission that is missing.
class Needs {
public:
    using enum security::Verb;

    explicit Needs(const security::KeyPermissions& permissions) : permissions_(permissions) {}

    void of_key(security::Verb verb, ByteView key) {
        note(permissions_.of(verb).contains(key), verb, key);
    }
    void of_range(security::Verb verb, ByteView from, ByteView to) {
        note(permissions_.of(verb).covers(from, to), verb, from);
    }
    void of_node(ByteView key) { note(/*is_granted=*/false, kOperate, key); }

    void of_condition(ByteView key, const mvcc::Condition& condition) {
        using Kind = mvcc::ConditionKind;
        switch (condition.kind) {
            case Kind::kNone: return;
            case Kind::kAbsent:
            case Kind::kPresent:
                of_key(permissions_.of(kWrite).contains(key) ? kWrite : kList, key);
                return;
            case Kind::kModRevision:
            case Kind::kValue:
            case Kind::kVersionCount:
            case Kind::kCreateRevision:
            case Kind::kModRevisionLess:
            case Kind::kModRevisionGreater:
            case Kind::kValueNot:
            case Kind::kMissingSince:
            case Kind::kAbsentOrValueNot: of_key(kRead, key); return;
            case Kind::kFingerprint:
            case Kind::kBeforeDate:
            case Kind::kShardRevision: break;
            case Kind::kRange: of_range(kRead, key, condition.value); return;
        }
        of_node(key);
    }

    void of_operation(const mvcc::Operation& operation) {
        const bool has_goal = mvcc::traits_of(operation.kind).target == mvcc::Target::kTwoKeys;
        of_effect(operation);
        of_condition(has_goal ? operation.argument : operation.key, operation.condition);
        if (operation.wants_previous) {
            of_key(kRead, operation.key);
            of_key(kRead, has_goal ? operation.argument : operation.key);
        }
        if (operation.expiry_condition != mvcc::ExpiryCondition::kAlways) {
            of_key(kList, operation.key);
        }
    }

    [[nodiscard]] const std::optional<Lack>& lack() const { return lack_; }

private:
    void of_effect(const mvcc::Operation& operation) {
        const mvcc::OperationTraits& traits = mvcc::traits_of(operation.kind);
        const ByteView key = operation.key;
        if (traits.writes() && traits.target == mvcc::Target::kRange) {
            of_range(kWrite, key, operation.argument);
        } else if (traits.writes()) {
            of_key(kWrite, key);
        }
        if (traits.reads()) {
            of_key(operation.only_lists ? kList : kRead, key);
        }
        if (traits.target == mvcc::Target::kTwoKeys) {
            of_key(kWrite, operation.argument);
        }
        note(mvcc::is_for_clients(operation) && operation.kind != mvcc::OperationKind::kEdit &&
                 !mvcc::is_of_link(operation),
             kOperate,
             key);
    }

    void note(bool is_granted, security::Verb verb, ByteView key) {
        if (!is_granted && !lack_) {
            lack_ = {.verb = verb, .key = key};
        }
    }

    const security::KeyPermissions& permissions_;
    std::optional<Lack> lack_;
};

}  // namespace

std::optional<Lack> find_lack(const security::KeyPermissions& permissions,
                              const mvcc::Operation& operation) {
    Needs needs(permissions);
    needs.of_operation(operation);
    return needs.lack();
}

std::optional<Lack> find_lack(const security::KeyPermissions& permissions,
                              const mvcc::Command& command) {
    Needs needs(permissions);
    if (command.control) {
        needs.of_node({});
    }
    for (const mvcc::KeyCondition& each : command.conditions) {
        needs.of_condition(each.key, each.condition);
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            needs.of_operation(operation);
        }
    }
    return needs.lack();
}

}  // namespace kvstore::access
