// Estimates from sizes alone what the operations of a command will cost, before any of them runs.
//
// Changing the estimate: at a new level, since it decides whether replicas apply a command.
#pragma once

#include <cstdint>
#include <optional>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/bytes.h"
#include "base/status.h"
#include "mvcc/apply/internal/record_writer.h"
#include "mvcc/command.h"
#include "mvcc/table/index_states.h"
#include "storage/engine.h"

namespace kvstore::mvcc::internal {

// Counts a part of each stored value once, and the largest new value of each key. An operation that
// may fail counts with its more costly outcome.
//
// Lifetime  Within its command, whose keys it views.
class CostEstimate {
public:
    CostEstimate(storage::Engine& engine,
                 RecordWriter& records,
                 const IndexStates& indexes,
                 std::uint64_t bytes_max)
        : engine_(engine), records_(records), indexes_(indexes), bytes_max_(bytes_max) {}

    // Errors: kCorruption, kIoError.
    Status add(const Operation& operation);
    // Nullopt: the operations so far are within the limit.
    [[nodiscard]] std::optional<Status> find_refusal() const;

private:
    // The value of one key, after the operations so far.
    struct Value {
        std::uint64_t size = 0;
        std::uint64_t index_bytes = 0;
        std::uint64_t counted = 0;        // its share of `bytes_`, if the command writes it
        std::uint64_t history_bytes = 0;  // added to `bytes_` when the stored value is replaced
    };

    Result<Value> load(ByteView key, bool is_replaced);
    void write(ByteView key, Value value);
    Status add_move(const Operation& operation, Value source);
    Status add_range(const Operation& operation);
    [[nodiscard]] Value measure(ByteView key, const Record& record) const;
    // With the key and its index entries.
    [[nodiscard]] static std::uint64_t bytes_of(ByteView key, Value value);

    storage::Engine& engine_;
    RecordWriter& records_;
    const IndexStates& indexes_;
    const std::uint64_t bytes_max_;
    boost::unordered_flat_map<ByteView, Value, std::hash<ByteView>> values_;
    std::uint64_t bytes_ = 0;
    std::uint64_t returned_bytes_ = 0;
    std::uint64_t stored_bytes_ = 0;  // of the values that it has read, each once
    std::uint64_t reread_bytes_ = 0;
    std::uint64_t copied_bytes_ = 0;  // stands for the time that the command takes
};

}  // namespace kvstore::mvcc::internal
