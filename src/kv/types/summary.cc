#include "kv/types/summary.h"

#include <string>

#include "collection/header.h"

namespace kvstore::kv {
namespace {

const char* read_command_of(mvcc::ValueKind kind) {
    switch (kind) {
        case mvcc::ValueKind::kHash: return "HGETALL";
        case mvcc::ValueKind::kSet: return "SMEMBERS";
        case mvcc::ValueKind::kSortedSet: return "ZRANGE";
        case mvcc::ValueKind::kList: return "LRANGE";
        case mvcc::ValueKind::kStream: return "XRANGE";
        default: return "GET";
    }
}

}  // namespace

std::optional<std::uint64_t> collection_length(ByteView header) {
    return header.empty() ? std::nullopt : std::optional(collection::length_of(header));
}

Status check_is_string(mvcc::ValueKind kind) {
    if (!mvcc::is_collection(kind)) {
        return {};
    }
    return {Code::kWrongType,
            "the key holds a " + std::string(mvcc::kind_name(kind)) +
                ", not a string; read it with the Redis command " + read_command_of(kind) +
                ", or with GET /v1/elements/{key}"};
}

Status needs_string_status() {
    return {Code::kWrongType,
            "the key holds a collection, but this operation needs a string; use Redis commands "
            "on it, or replace or delete the key"};
}

}  // namespace kvstore::kv
