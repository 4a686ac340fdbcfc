// Writes the requests of api/kvstore/v1. A body lacks its Call, which changes
// between attempts; envelop() adds it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/types.h"

namespace kvstore::detail {

enum class Method : std::uint8_t {
    kGet,
    kPut,
    kDelete,
    kScan,
    kBatch,
    kExecute,
    kExecuteAtomic,
    kInteract,
    kSnapshot,
    kWatch,
    kGrantLease,
    kKeepLease,
    kRevokeLease,
    kListNodes,
    kReadFeed,
    kAcknowledgeFeed,
    kInvoke,
    kQuery,
    kDeleteRange
};

std::string_view path_of(Method method);

// kvstore.v1.Call.
struct Header {
    std::string_view keyspace{};
    std::vector<std::string> sessions{};
    Consistency consistency = Consistency::kLinearizable;
    Milliseconds max_staleness{};
    std::string request_id{};
};

// Returns: the gRPC frames that begin a call. The body of kInteract is its steps.
Bytes envelop(Method method, const Header& header, std::string_view body);

// Errors: kInvalidArgument.
Status check_op(Op::Kind kind, std::string_view key, const OpOptions& options = {});

Bytes encode_range(const Range& range);
Bytes get_body(std::string_view key);
Bytes put_body(std::string_view key, std::string_view value, const OpOptions& options);
Bytes delete_body(std::string_view key, const OpOptions& options);
Bytes batch_body(std::span<const Op> ops);
Bytes execute_body(const Conditions& conditions, const Ops& then, const Ops& otherwise);
// In these, `range` is an encoded kvstore.v1.Range.
Bytes snapshot_body(std::string_view range);
Bytes scan_body(std::string_view range, const ScanOptions& options, std::string_view position);
Bytes count_body(std::string_view range);
Bytes delete_range_body(std::string_view range);
Bytes watch_body(std::string_view range, std::string_view position);
Bytes grant_body(Milliseconds ttl);
Bytes keep_body(std::span<const std::uint64_t> leases);
Bytes revoke_body(std::uint64_t lease);
Bytes read_feed_body(std::string_view name,
                     std::string_view position,
                     bool expands_clear,
                     std::uint64_t epoch);
Bytes acknowledge_body(std::string_view name, std::uint64_t epoch, std::string_view position);
Bytes invoke_body(std::string_view operation, std::string_view fields_json);
Bytes query_body(std::string_view query_json);

// The steps of Interact, each in its frame.
Bytes read_step(std::string_view key);
Bytes read_many_step(const std::vector<std::string_view>& keys);
Bytes scan_step(std::string_view range, std::uint32_t limit);
Bytes write_step(const Op& op);
Bytes commit_step();

}  // namespace kvstore::detail
