// The values that calls take and return.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/options.h"

namespace kvstore {

// Any bytes, not only text.
using Bytes = std::string;

struct Record {
    Bytes key{};
    Bytes value{};
    std::uint64_t revision = 0;  // of its last change; each shard counts its own
    std::uint64_t create_revision = 0;
    std::uint64_t version_count = 0;
    std::optional<std::chrono::sys_time<Milliseconds>> expires_at{};
    std::uint64_t lease = 0;
    Bytes value_type{};        // such as "hash" or "list", whose value is empty; empty: a string
    std::uint64_t length = 0;  // the number of elements of a collection
};

struct Written {
    std::uint64_t revision = 0;
    bool created = false;
    std::optional<Record> previous{};
};

struct Removed {
    std::uint64_t revision = 0;
    bool existed = false;
    std::optional<Record> previous{};
};

// The keys that meet all three bounds. An empty field is no bound.
struct Range {
    Bytes prefix{};
    Bytes start{};  // inclusive
    Bytes end{};    // exclusive
};

// One operation of batch() or execute().
struct Op {
    enum class Kind : std::uint8_t { kGet, kPut, kRemove, kIncrement };

    static Op get(Bytes key) { return {.key = std::move(key)}; }
    static Op put(Bytes key, Bytes value, OpOptions options = {}) {
        return {.kind = Kind::kPut,
                .key = std::move(key),
                .value = std::move(value),
                .options = options};
    }
    static Op remove(Bytes key, OpOptions options = {}) {
        return {.kind = Kind::kRemove, .key = std::move(key), .options = options};
    }
    static Op increment(Bytes key, std::int64_t by = 1, OpOptions options = {}) {
        return {.kind = Kind::kIncrement, .key = std::move(key), .by = by, .options = options};
    }

    Kind kind = Kind::kGet;
    Bytes key{};
    Bytes value{};
    std::int64_t by = 0;
    OpOptions options{};
};

struct OpValue {
    std::optional<Record> record{};  // that was read, or replaced with `previous`
    std::int64_t number = 0;         // the sum of an increment, or the count of removed keys
    std::uint64_t revision = 0;
};
using OpResult = Result<OpValue>;

struct Condition {
    enum class Kind : std::uint8_t { kPresent, kRevision, kValue };

    static Condition present(Bytes key) { return {.key = std::move(key)}; }
    static Condition absent(Bytes key) { return revision_is(std::move(key), 0); }
    static Condition revision_is(Bytes key, std::uint64_t revision) {
        return {.kind = Kind::kRevision, .key = std::move(key), .revision = revision};
    }
    static Condition value_is(Bytes key, Bytes value) {
        return {.kind = Kind::kValue, .key = std::move(key), .value = std::move(value)};
    }

    Kind kind = Kind::kPresent;
    Bytes key{};
    std::uint64_t revision = 0;
    Bytes value{};
};

using Ops = std::vector<Op>;
using Conditions = std::vector<Condition>;

struct Outcome {
    bool held = false;                // whether all conditions held
    std::vector<OpResult> results{};  // of the list that was done
};

struct Event {
    // kUnknown is a kind that only a newer client knows.
    enum class Kind : std::uint8_t { kUnknown, kPut, kDelete, kExpire, kClear };

    Kind kind = Kind::kUnknown;
    Record record{};
    Bytes end{};  // kClear deleted from record.key to before `end`; empty: to the last key
    // A new watch from here misses nothing. It may repeat events that arrived together with this one.
    Position position{};
};

}  // namespace kvstore
