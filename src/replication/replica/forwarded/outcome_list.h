// The outcomes of forwarded commands as bytes, each with its sequence number. A leader responds with
// such a list, and replicas cache it. docs/internals/forwarded-writes.md has the format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/status.h"
#include "mvcc/command.h"
#include "mvcc/outcome_codec.h"

namespace kvstore::replication {

// Appends outcomes to lists. It gets the calls of an mvcc::ApplySink, for one command at a time.
class OutcomeListWriter {
public:
    void add_operation(std::size_t at, const mvcc::OperationResult& result, std::size_t bytes_max);
    // Returns: false, with nothing appended, if the results have passed their limit.
    [[nodiscard]] bool add_command(std::uint64_t sequence,
                                   const mvcc::CommandResult& result,
                                   Bytes& list);
    // Also drops the results that were added for that command.
    void add_failure(std::uint64_t sequence, const Status& why, Bytes& list);

private:
    std::optional<mvcc::OutcomeWriter> results_;
};

// For mvcc::ApplySink::on_put().
void add_put_outcome(std::uint64_t sequence,
                     const mvcc::CommandResult& result,
                     bool had_previous,
                     Bytes& list);

// Views its list.
struct ListedOutcome {
    enum class Kind : std::uint8_t { kCreated = 1, kReplaced = 2, kResults = 3, kFailure = 4 };

    // Requires: it is a kFailure.
    [[nodiscard]] Status failure() const;
    // Requires: it is no kFailure. `sink` may be null. Errors: as mvcc::replay_outcome().
    Status replay(mvcc::ApplySink* sink) const;

    std::uint64_t sequence = 0;
    Kind kind = Kind::kFailure;
    ByteView body;
};

// Nullopt: the list has ended, or is malformed.
[[nodiscard]] std::optional<ListedOutcome> take_outcome(Decoder& list);

}  // namespace kvstore::replication
