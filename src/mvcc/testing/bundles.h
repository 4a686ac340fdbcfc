// Builds bundles, and collects the outcomes of their commands.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/assert.h"
#include "mvcc/bundle.h"
#include "mvcc/outcome_codec.h"

namespace kvstore::mvcc::testing {

inline Bytes bytes_of(const Command& command) {
    Bytes bytes;
    encode_command(command, bytes);
    return bytes;
}

// Of encoded commands. One that is only an operation is added as that, as a leader does.
inline Bytes bundle_of(std::span<const Bytes> commands) {
    std::size_t size = kBundleHeadBytes;
    for (const Bytes& command : commands) {
        size += BundleWriter::kItemOverhead + command.size();
    }
    Bytes bundle(size, '\0');
    BundleWriter writer(bundle.data());
    for (const Bytes& bytes : commands) {
        Command command;
        KVSTORE_ASSERT(decode_command(bytes, command).ok());
        if (command.operations.size() == 1 && command.conditions.empty() &&
            command.else_operations.empty() && !command.control) {
            writer.add(command.stamp, command.operations.front());
        } else {
            writer.add(bytes);
        }
    }
    bundle.resize(writer.finish().size());
    return bundle;
}

// The outcomes of any number of commands, in order.
class OutcomeLog final : public ApplySink {
public:
    void on_operation(std::size_t at, const OperationResult& result) override {
        KVSTORE_ASSERT(at == operation_count_++);
        writer_.on_operation(at, result);
    }
    void on_command(const CommandResult& result) override {
        writer_.on_command(result);
        revisions.push_back(result.revision.value());
        repeat_count += result.is_repeat ? 1U : 0U;
        end_outcome({});
    }
    void on_refused(const Status& why) override {
        refusals.push_back(why.code());
        end_outcome(why.to_string());
    }

    std::vector<Bytes> outcomes;           // of each command, all that was told
    std::vector<std::uint64_t> revisions;  // of the commands that were not refused
    std::vector<Code> refusals;
    std::size_t repeat_count = 0;

private:
    void end_outcome(const Bytes& refusal) {
        outcomes.push_back(writer_.bytes() + refusal);
        writer_ = OutcomeWriter();
        operation_count_ = 0;
    }

    OutcomeWriter writer_;
    std::size_t operation_count_ = 0;
};

}  // namespace kvstore::mvcc::testing
