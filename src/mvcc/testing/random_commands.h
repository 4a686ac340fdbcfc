// Random commands for a shard and its model, and what reads of both should find.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "mvcc/shard/shard.h"
#include "mvcc/testing/model.h"

namespace kvstore::mvcc::testing {

inline ModelRecord as_model(const Record& record, ByteView value) {
    return {.value = Bytes(value),
            .create_revision = record.create_revision.value(),
            .mod_revision = record.mod_revision.value(),
            .version_count = record.version_count,
            .expires_at_ms = record.expires_at_ms,
            .lease = record.lease};
}

// Makes commands over a few keys, so that they meet.
class Commands {
public:
    explicit Commands(std::uint64_t seed) : random_(seed) {}

    Command next(const Model& model) {
        bytes_.clear();
        now_ms_ += random_.chance(1, 4) ? random_.below(30) : 0;
        Command command;
        // Also stamps that stand still or go back.
        command.stamp =
            Version(now_ms_ - random_.below(3), static_cast<std::uint16_t>(random_.below(3)));
        if (random_.chance(1, 4)) {
            command.conditions.push_back({.key = key(), .condition = condition(model)});
            add_operations(model, random_.below(3), command.else_operations);
        }
        const std::uint64_t count = random_.chance(1, 3) ? random_.below(5) : 1;
        add_operations(model, count, command.operations);
        return command;
    }

    [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }

private:
    ByteView key() {
        static constexpr std::string_view kKeys[] = {"",
                                                     "a",
                                                     "aa",
                                                     {"a\0", 2},
                                                     {"a\0\xff", 3},
                                                     {"a\0\x01", 3},
                                                     "ab",
                                                     "b",
                                                     "\xff",
                                                     "\xff\xff",
                                                     "z"};
        return kKeys[random_.below(std::size(kKeys))];
    }
    ByteView text() {
        static constexpr std::string_view kTexts[] = {
            "", "1", "-7", "9223372036854775807", "text", {"\0x", 2}};
        if (random_.chance(1, 2)) {
            return kTexts[random_.below(std::size(kTexts))];
        }
        return bytes_.emplace_back(Bytes(random_.below(40), 'v') +
                                   std::to_string(random_.below(9)));
    }
    Condition condition(const Model& model) {
        Condition condition;
        condition.kind = static_cast<ConditionKind>(random_.below(10));
        condition.value = text();
        condition.revision =
            Revision(random_.chance(1, 2) ? random_.below(3) : random_.below(model.revision() + 2));
        return condition;
    }
    void add_operations(const Model& model, std::uint64_t count, std::vector<Operation>& to) {
        for (std::uint64_t i = 0; i < count; ++i) {
            to.push_back(operation(model));
        }
    }
    OperationKind kind() {
        // What forgets comes seldom, or there would be nothing to remember.
        if (random_.chance(1, 40)) {
            return OperationKind::kCompact;
        }
        if (random_.chance(1, 150)) {
            return OperationKind::kConfigure;
        }
        if (random_.chance(1, 15)) {
            return OperationKind::kDeleteRange;
        }
        static constexpr OperationKind kKinds[] = {OperationKind::kGet,
                                                   OperationKind::kPut,
                                                   OperationKind::kPut,
                                                   OperationKind::kDelete,
                                                   OperationKind::kIncrement,
                                                   OperationKind::kAppend,
                                                   OperationKind::kSetRange,
                                                   OperationKind::kSetExpiry,
                                                   OperationKind::kMove,
                                                   OperationKind::kCopy,
                                                   OperationKind::kExpire};
        return kKinds[random_.below(std::size(kKinds))];
    }
    Operation operation(const Model& model) {
        Operation operation;
        operation.kind = kind();
        operation.key = key();
        const bool has_two_keys =
            operation.kind == OperationKind::kMove || operation.kind == OperationKind::kCopy;
        operation.argument = has_two_keys ? key() : text();
        operation.expiry_mode = static_cast<ExpiryMode>(random_.below(3));
        operation.expiry_condition = static_cast<ExpiryCondition>(random_.below(6));
        operation.expires_at_ms = now_ms_ - 20 + random_.below(100);
        operation.wants_previous = random_.chance(1, 3);
        operation.delta = static_cast<std::int64_t>(random_.below(50));
        // An even number would name a lease, which must have been granted.
        operation.lease = random_.chance(1, 5) ? random_.below(4) | 1U : 0;
        if (random_.chance(1, 4)) {
            operation.condition = condition(model);
        }
        switch (operation.kind) {
            case OperationKind::kGet:
                // With kAt, the empty key is a note of the clock, which reads nothing.
                operation.expiry_mode =
                    operation.key.empty() ? ExpiryMode::kClear : operation.expiry_mode;
                break;
            case OperationKind::kDeleteRange:
                operation.argument = random_.chance(1, 2) ? key() : ByteView();
                if (random_.chance(1, 2)) {
                    operation.key = operation.argument = {};
                }
                break;
            case OperationKind::kCompact:
                operation.delta = static_cast<std::int64_t>(random_.below(model.revision() + 2));
                break;
            case OperationKind::kConfigure:
                operation.delta = random_.chance(1, 2) ? 0 : 1000;
                break;
            case OperationKind::kExpire:
                if (const auto at = model.now().find(Bytes(operation.key));
                    at != model.now().end() && random_.chance(3, 4)) {
                    operation.condition.revision = Revision(at->second.mod_revision);
                }
                break;
            default: break;
        }
        return operation;
    }

    Random random_;
    std::uint64_t now_ms_ = 1'000'000;
    std::deque<Bytes> bytes_;
};

inline std::vector<std::pair<Bytes, ModelRecord>> expected_rows(const Model::Map& map,
                                                                const ScanRequest& request) {
    std::vector<std::pair<Bytes, ModelRecord>> rows;
    for (const auto& [key, record] : map) {
        const bool hidden = request.as_of == Revision() && record.expires_at_ms != 0 &&
                            record.expires_at_ms <= request.now_ms;
        if (key >= request.from && (request.to.empty() || key < request.to) && !hidden) {
            rows.emplace_back(key, record);
        }
    }
    if (request.reverse) {
        std::ranges::reverse(rows);
    }
    return rows;
}

}  // namespace kvstore::mvcc::testing
