// Constructors of the operations that the store proposes by itself. They give Operation::delta its
// type and unit. operation_kind.h describes their effects. A `shard_key` only selects the shard.
#pragma once

#include <cstdint>

#include "mvcc/command.h"

namespace kvstore::mvcc {

[[nodiscard]] inline Operation compact_history(Revision through, ByteView shard_key = {}) {
    return {.kind = OperationKind::kCompact,
            .key = shard_key,
            .delta = static_cast<std::int64_t>(through.value())};
}

[[nodiscard]] inline Operation set_history(ByteView shard_key, std::uint64_t history_ms) {
    return {.kind = OperationKind::kConfigure,
            .key = shard_key,
            .delta = static_cast<std::int64_t>(history_ms)};
}

[[nodiscard]] inline Operation limit_reads(Revision floor) {
    return {.kind = OperationKind::kLimitReads, .delta = static_cast<std::int64_t>(floor.value())};
}

[[nodiscard]] inline Operation raise_level(Level level) {
    return {.kind = OperationKind::kRaiseLevel, .delta = static_cast<std::int64_t>(level.value())};
}

[[nodiscard]] inline Operation grant_lease(std::uint64_t lease, std::uint64_t ttl_ms) {
    return {.kind = OperationKind::kGrantLease,
            .delta = static_cast<std::int64_t>(ttl_ms),
            .lease = lease};
}

// A grant or renewal that also sets LeaseTerms::outlasts_outages.
[[nodiscard]] inline Operation outlasting_outages(Operation operation) {
    operation.wants_previous = true;
    return operation;
}

[[nodiscard]] inline Operation begin_load(Revision revision) {
    return {.kind = OperationKind::kBeginLoad,
            .delta = static_cast<std::int64_t>(revision.value())};
}

[[nodiscard]] inline Operation end_load(std::uint64_t history_ms) {
    return {.kind = OperationKind::kEndLoad, .delta = static_cast<std::int64_t>(history_ms)};
}

[[nodiscard]] inline Operation reopen_shard(std::uint64_t history_ms) {
    return {.kind = OperationKind::kReopen, .delta = static_cast<std::int64_t>(history_ms)};
}

[[nodiscard]] inline Operation withdraw_split(std::uint64_t announcement) {
    return {.kind = OperationKind::kAnnounceSplit,
            .delta = static_cast<std::int64_t>(announcement)};
}

[[nodiscard]] inline Operation close_for_split(std::uint64_t announcement, ByteView base) {
    return {.kind = OperationKind::kClose,
            .argument = base,
            .delta = static_cast<std::int64_t>(announcement)};
}

[[nodiscard]] inline Operation build_index(std::uint64_t index_id, ByteView key) {
    return {.kind = OperationKind::kBuildIndex,
            .key = key,
            .delta = static_cast<std::int64_t>(index_id)};
}

[[nodiscard]] inline Operation sweep_index(std::uint64_t index_id, ByteView entries) {
    return {.kind = OperationKind::kSweepIndex,
            .argument = entries,
            .delta = static_cast<std::int64_t>(index_id)};
}

[[nodiscard]] inline Operation advance_index(std::int64_t advance_id, ByteView from, ByteView to) {
    return {.kind = OperationKind::kAdvanceIndex, .key = from, .argument = to, .delta = advance_id};
}

// Logs how far the shard's time is ahead of the date.
[[nodiscard]] inline Operation note_clock_offset(std::int64_t ahead_ms) {
    return {.kind = OperationKind::kGet, .expiry_mode = ExpiryMode::kAt, .delta = ahead_ms};
}

}  // namespace kvstore::mvcc
