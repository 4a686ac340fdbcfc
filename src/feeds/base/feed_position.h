// Where a feed continues: a position of a watch, and the ranges that are still to be read first.
//
// As text, it is base64url of a format byte, the fields, and their CRC-32C.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "kv/shard/retention.h"
#include "kv/types/position.h"

namespace kvstore::feeds {

// The changes of a command that was too large to be read from the history, or of a FLUSHDB. They
// are the difference between its revision and the one before.
struct Difference {
    ShardId shard{};
    Revision revision{};
    Bytes from{};  // the keys before it were delivered
    Bytes to{};
    std::uint64_t version = 0;  // of the command; 0: not known

    static auto fields(auto& it) {
        return field_list(it.shard, it.revision, it.from, it.to, it.version);
    }
    friend bool operator==(const Difference&, const Difference&) = default;
};

struct FeedPosition {
    // Errors: kInvalidArgument.
    static Result<FeedPosition> parse(std::string_view text);
    [[nodiscard]] std::string text() const;

    // For each shard, the revision after which its history is needed.
    [[nodiscard]] std::vector<std::pair<ShardId, Revision>> needed() const;
    // Whether it certainly comes before `other`. Positions around a split may not be comparable.
    [[nodiscard]] bool is_before(const FeedPosition& other) const;
    // Whether a reader that has come here was certainly sent all events up to `end`.
    [[nodiscard]] bool has_reached(const FeedPosition& end) const;

    std::uint64_t generation = 0;  // of the feed; a reset draws a new one
    kv::Position changes{};
    bool owes_clear = false;
    // The first copy reads the snapshot `changes` from this key on.
    std::optional<Bytes> copy_from{};
    std::uint64_t copy_began_ms = 0;
    std::vector<Difference> differences{};
    // ---- of level 4 (read/copy_versions.h) ----
    std::uint64_t copy_version = 0;   // the lowest of the copy
    std::uint64_t version_shift = 0;  // is added to all versions
    // ---- of a feed of element changes ----
    // So many elements were delivered of the next key of the copy, or of the first difference.
    std::uint64_t element_rank = 0;
    // The shards whose difference has only the collections that the revision has replaced.
    std::vector<ShardId> replaced_in{};

    friend bool operator==(const FeedPosition&, const FeedPosition&) = default;
};

}  // namespace kvstore::feeds
