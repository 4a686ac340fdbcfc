#include "mvcc/claims.h"

#include <algorithm>
#include <tuple>

#include "mvcc/page_key.h"
#include "mvcc/planted_bugs.h"

namespace kvstore::mvcc {

void add_claims(const Operation& operation, std::vector<txn::Claim>& claims) {
    if (operation.kind == OperationKind::kClose && !planted_bug(bugs::kSplitClosesOverPart)) {
        claims.push_back({.is_range = true, .is_write = true});
        return;
    }
    // A page changes only together with its header, whose claim covers it.
    if (!is_for_clients(operation) ||
        (operation.kind == OperationKind::kEdit && is_page_key(operation.key))) {
        return;
    }
    const OperationTraits& traits = traits_of(operation.kind);
    const bool is_range = traits.target == Target::kRange;
    claims.push_back({.key = operation.key,
                      .end = is_range ? operation.argument : ByteView(),
                      .is_range = is_range,
                      .is_write = traits.writes()});
    if (traits.target == Target::kTwoKeys) {
        claims.push_back({.key = operation.argument, .is_write = true});
    }
}

std::vector<txn::Claim> claims_of(const Command& command) {
    std::vector<txn::Claim> claims;
    claims.reserve(command.conditions.size() + command.operations.size() +
                   command.else_operations.size());
    for (const auto& [key, condition] : command.conditions) {
        if (condition.kind == ConditionKind::kShardRevision) {
            claims.push_back({.is_range = true});
            continue;
        }
        const bool is_range = condition.kind == ConditionKind::kRange;
        claims.push_back({.key = key, .end = condition.value, .is_range = is_range});
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const Operation& operation : *operations) {
            add_claims(operation, claims);
        }
    }
    return claims;
}

void merge_claims(std::vector<txn::Claim>& claims) {
    const auto place = [](const txn::Claim& claim) {
        return std::tuple(claim.is_range, claim.key, claim.is_range ? claim.end : ByteView());
    };
    std::ranges::sort(claims, {}, [&place](const txn::Claim& claim) {
        return std::pair(place(claim), !claim.is_write);
    });
    claims.erase(std::ranges::unique(claims, {}, place).begin(), claims.end());
}

}  // namespace kvstore::mvcc
