#include "mvcc/claims.h"

#include <algorithm>
#include <tuple>

namespace kvstore::mvcc {

void add_claims(const Operation& operation, std::vector<txn::Claim>& claims) {
    using enum OperationKind;
    switch (operation.kind) {
        case kGet:
            if (operation.expiry_mode != ExpiryMode::kAt) {
                claims.push_back({.key = operation.key});
            }
            return;
        case kDeleteRange:
            claims.push_back({.key = operation.key,
                              .end = operation.argument,
                              .is_range = true,
                              .is_write = true});
            return;
        case kMove:
        case kCopy:
            claims.push_back({.key = operation.key, .is_write = operation.kind == kMove});
            claims.push_back({.key = operation.argument, .is_write = true});
            return;
        case kPut:
        case kDelete:
        case kIncrement:
        case kIncrementFloat:
        case kAppend:
        case kSetRange:
        case kSetExpiry: claims.push_back({.key = operation.key, .is_write = true}); return;
        default: return;
    }
}

std::vector<txn::Claim> claims_of(const Command& command) {
    std::vector<txn::Claim> claims;
    for (const auto& [key, condition] : command.conditions) {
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
