// A proposal that remembers what it was told.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "replication/group.h"

namespace kvstore::replication::testing {

class Told final : public Proposal {
public:
    Told() = default;
    Told(const Told&) = delete;
    Told& operator=(const Told&) = delete;
    virtual ~Told() = default;

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
        KVSTORE_ASSERT(at == numbers.size());
        numbers.push_back(result.number);
        codes.push_back(result.code);
    }
    void on_command(const mvcc::CommandResult& result) override {
        KVSTORE_ASSERT(!is_over());
        command = result;
        if (then) {
            then();
        }
    }
    void on_failed(const Status& why) override {
        KVSTORE_ASSERT(!is_over());
        failure = why;
        if (then) {
            then();
        }
    }

    [[nodiscard]] bool is_done() const { return command.has_value(); }
    [[nodiscard]] bool is_over() const { return is_done() || !failure.ok() || !refusal.ok(); }

    Status refusal;  // of propose(): the proposal was never taken
    Status failure;
    std::optional<mvcc::CommandResult> command;
    std::vector<std::int64_t> numbers;
    std::vector<Code> codes;
    Callback<void()> then;  // from inside the outcome
};

// Remembers the outcomes of several commands of one operation each, in their order.
class ToldRun final : public Proposal {
public:
    struct Outcome {
        Status failure;  // ok: it was applied
        Code code = Code::kOk;
        std::int64_t number = 0;
        Revision revision;
    };

    ToldRun() = default;
    ToldRun(const ToldRun&) = delete;
    ToldRun& operator=(const ToldRun&) = delete;
    virtual ~ToldRun() = default;

    void on_operation(std::size_t at, const mvcc::OperationResult& result) override {
        KVSTORE_ASSERT(at == 0);
        next_.code = result.code;
        next_.number = result.number;
    }
    void on_command(const mvcc::CommandResult& result) override {
        next_.revision = result.revision;
        outcomes.push_back(std::exchange(next_, Outcome()));
    }
    void on_failed(const Status& why) override {
        next_.failure = why;
        outcomes.push_back(std::exchange(next_, Outcome()));
    }

    std::vector<Outcome> outcomes;

private:
    Outcome next_;
};

inline mvcc::Operation put_of(ByteView key, ByteView value) {
    mvcc::Operation operation;
    operation.kind = mvcc::OperationKind::kPut;
    operation.key = key;
    operation.argument = value;
    return operation;
}

inline mvcc::Operation increment_of(ByteView key) {
    mvcc::Operation operation;
    operation.kind = mvcc::OperationKind::kIncrement;
    operation.expiry_mode = mvcc::ExpiryMode::kKeep;
    operation.key = key;
    operation.delta = 1;
    return operation;
}

}  // namespace kvstore::replication::testing
