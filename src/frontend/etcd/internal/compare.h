// etcd's compares: as conditions that a shard checks, or evaluated here.
#pragma once

#include <optional>

#include "frontend/etcd/internal/keys.h"
#include "mvcc/command.h"

namespace kvstore::etcd {

// It views `compare`. Nullopt: a shard has no such condition.
[[nodiscard]] std::optional<mvcc::Condition> condition_of(const pb::Compare& compare);

// For one record, whose value is `value`. Null: the key is absent, or the range is empty.
[[nodiscard]] bool holds(const pb::Compare& compare, const mvcc::Record* record, ByteView value);

}  // namespace kvstore::etcd
