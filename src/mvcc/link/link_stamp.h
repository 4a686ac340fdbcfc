// Link stamps decide which of two writes from different sites wins. docs/internals/feeds.md has
// the rules.
//
// A linked key has two hidden rows. They are pages of the id 0, which no collection has, so they
// move with the key through splits and backups:
//
//     page 1   the fields of its LinkStamp. Without a record at the key, it is a tombstone.
//              A renewed tombstone then has the revision of its delete, as a varint
//     page 2   the fields of its last LinkConflict
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/hlc.h"
#include "collection/pages.h"
#include "mvcc/command.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

inline constexpr collection::PageAddress kStampPage{.id = 0, .number = 1};
inline constexpr collection::PageAddress kConflictPage{.id = 0, .number = 2};

[[nodiscard]] bool is_stamp_key(ByteView key);

// When and where a value was written.
struct WriteId {
    std::uint64_t time = 0;  // as Version::raw(), by the wall clock
    std::string site{};

    static auto fields(auto& it) { return field_list(it.time, it.site); }
    friend auto operator<=>(const WriteId&, const WriteId&) = default;
};

struct LinkStamp {
    WriteId id{};
    bool is_deleted = false;
    bool has_expired = false;  // each site expires its keys itself, so this is not passed on
    WriteId seen{};            // the last write of another site that its writer had seen
    std::string via{};         // the site from which it arrived; empty: it was written here
    // A read-only copy may go back to an older write of its source. It passes that on under this
    // later time, since its own copies would refuse the older one. 0: under `id.time`.
    std::uint64_t passed_time = 0;

    // The later write wins, and at a tie the delete.
    [[nodiscard]] bool beats(const LinkStamp& other) const {
        return std::tie(id, is_deleted) > std::tie(other.id, other.is_deleted);
    }

    static auto fields(auto& it) {
        return field_list(it.id, it.is_deleted, it.has_expired, it.seen, it.via, it.passed_time);
    }
    friend bool operator==(const LinkStamp&, const LinkStamp&) = default;
};

// A write of this site, and one of another site that was made without knowledge of it.
struct LinkConflict {
    WriteId own{};
    WriteId other{};
    bool is_own_delete = false;
    bool is_other_delete = false;
    bool has_own_won = false;
    Revision own_revision{};  // at which the history shows this site's write
    std::uint64_t count = 0;  // of the key's conflicts

    static auto fields(auto& it) {
        return field_list(it.own,
                          it.other,
                          it.is_own_delete,
                          it.is_other_delete,
                          it.has_own_won,
                          it.own_revision,
                          it.count);
    }
};

struct StoredStamp {
    // A renewal keeps a tombstone for longer. It is no change of the key, and is not sent.
    [[nodiscard]] bool is_renewed() const { return revision != row_revision; }

    LinkStamp stamp;
    Revision revision;  // at which the key got the stamp
    Revision row_revision;
};
// Nullopt: it is not such a row.
[[nodiscard]] std::optional<StoredStamp> decode_stamp(ByteView value, Revision revision);

// The stamp of a key with this record and stamp row, either of which may be absent. A record that
// was written while the key was not linked counts as a write of `site` at its version.
// Returns: nullopt: other sites must not see anything at the key.
[[nodiscard]] std::optional<LinkStamp> stamp_of(const Record* record,
                                                const std::optional<StoredStamp>& stored,
                                                const std::string& site);

// Appends the stamp rows of the linked ones among `keys`, from `first` on.
void add_stamp_keys(const LinkRules& rules, std::size_t first, std::vector<Bytes>& keys);

// ---- kLinkMerge ----

// The `number` of its result. With kLostToTombstone, the `text` is that stamp's fields.
enum class MergeOutcome : std::uint8_t { kApplied = 0, kLost = 1, kLostToTombstone = 2 };
inline constexpr std::int64_t kMergeConflictFlag = 4;

struct LinkMerge {
    ByteView key{};
    ByteView stamp{};  // the fields of a LinkStamp
    ValueKind kind = ValueKind::kString;
    ByteView value{};                 // of a collection: the fields of a WholeCollection
    std::uint64_t expires_at_ms = 0;  // a date; 0: never
    // If the key's stamp has this time, the merge wins whatever its own stamp is. 0: never.
    std::uint64_t replaced_time = 0;
};
[[nodiscard]] Operation merge_operation(const LinkMerge& merge);

struct WholeCollection {
    Bytes header{};
    std::vector<std::pair<std::uint64_t, Bytes>> pages{};  // by rising number

    static auto fields(auto& it) { return field_list(it.header, it.pages); }
};

}  // namespace kvstore::mvcc
