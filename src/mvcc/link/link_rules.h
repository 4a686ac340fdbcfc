// The ranges of a keyspace that are linked to other sites, as each of its shards knows them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"
#include "base/status.h"
#include "mvcc/command.h"

namespace kvstore::mvcc {

inline constexpr Level kLinkLevel{3};
inline constexpr Level kOrderedLinkLevel{4};
// The `key` of the kSetOption whose `argument` is the fields of LinkRules.
inline constexpr std::string_view kLinksOption = "links";

struct LinkedRange {
    Bytes from{};
    Bytes to{};  // exclusive; empty: to the last key
    bool is_two_way = false;
    std::string source{};  // the site of which it is a read-only copy; empty: it is writable

    static auto fields(auto& it) { return field_list(it.from, it.to, it.is_two_way, it.source); }
    friend bool operator==(const LinkedRange&, const LinkedRange&) = default;
};

// Invariants  the ranges rise and do not overlap
struct LinkRules {
    // Divides ranges that overlap. A part gets the restrictions of all that cover it.
    [[nodiscard]] static std::vector<LinkedRange> combine(const std::vector<LinkedRange>& ranges);
    // Errors: kCorruption.
    static Result<LinkRules> decode(ByteView encoded);

    [[nodiscard]] bool empty() const { return ranges.empty(); }
    // Null: the key is not linked. Pages of collections and link stamps never are.
    [[nodiscard]] const LinkedRange* find(ByteView key) const {
        return ranges.empty() ? nullptr : search(key);
    }

    // Whether the key is in the copy of an ordered link.
    [[nodiscard]] bool is_ordered_copy(ByteView key) const;

    // Whether a client may write the key, or delete it if `record` is null.
    // Errors: kReadOnly. kInvalidArgument: a collection or a lease in a two-way range. kTooLarge.
    [[nodiscard]] Status check_write(ByteView key, const Record* record) const;
    // Errors: kReadOnly. kInvalidArgument: it deletes all keys.
    [[nodiscard]] Status check_delete(ByteView from, ByteView to) const;
    // The errors of both. Operations of the server itself pass.
    [[nodiscard]] Status check(const Operation& operation) const;

    std::uint64_t version = 0;  // a shard keeps the highest
    std::string site{};         // the name of this site
    std::vector<LinkedRange> ranges{};
    std::vector<Bytes> ordered_copies{};  // of level 4: their prefixes, rising

    static auto fields(auto& it) {
        return extended_field_list(field_list(it.version, it.site, it.ranges), it.ordered_copies);
    }

private:
    [[nodiscard]] const LinkedRange* search(ByteView key) const;
};

// The refusal of a delete of all keys.
[[nodiscard]] Status linked_flush_status();

}  // namespace kvstore::mvcc
