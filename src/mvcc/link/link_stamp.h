// Link stamps decide which of two writes from different sites wins. docs/internals/feeds.md has
// the rules.
//
// A linked key has two hidden rows. They are pages of the id 0, which no collection has, so they
// move with the key through splits and backups:
//
//     page 1   the fields of its LinkStamp. Without a record at the key, it is a tombstone.
//              A renewed tombstone then has the revision of its delete, as a varint
//     page 2   the fields of its last LinkConflict
//
// The prefix of an ordered link's copy also has page 3, the cursor (copy_writer.h).
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/hlc.h"
#include "base/level.h"
#include "collection/pages.h"
#include "mvcc/command.h"
#include "mvcc/link/link_rules.h"
#include "mvcc/page_key.h"
#include "mvcc/record.h"

namespace kvstore::mvcc {

inline constexpr collection::PageAddress kStampPage{.id = 0, .number = 1};
inline constexpr collection::PageAddress kConflictPage{.id = 0, .number = 2};
inline constexpr collection::PageAddress kCursorPage{.id = 0, .number = 3};

[[nodiscard]] bool is_stamp_key(ByteView key);

// When and where a value was written.
struct WriteId {
    std::uint64_t time = 0;  // as Version::raw(), by the wall clock
    std::string site{};

    static auto fields(auto& it) { return field_list(it.time, it.site); }
    friend auto operator<=>(const WriteId&, const WriteId&) = default;
};

// From this level on, a change of the TTL alone loses against a concurrent write or delete.
inline constexpr Level kStampRankLevel{4};

// Which of two stamps should win: the later write of a value, and then the later change of its TTL.
struct StampRank {
    WriteId value{};  // or the delete
    WriteId ttl{};    // without a site: it has not changed since

    static auto fields(auto& it) { return field_list(it.value, it.ttl); }
    friend auto operator<=>(const StampRank&, const StampRank&) = default;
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
    // ---- of kStampRankLevel ----
    std::optional<StampRank> rank{};  // nullopt: `id` wrote the value
    // It came through a site of an earlier level, which cannot tell a write from a new TTL.
    bool is_unranked = false;

    // The later write wins, and at a tie the delete. Sites of all levels agree on this order.
    [[nodiscard]] bool beats(const LinkStamp& other) const {
        return std::tie(id, is_deleted) > std::tie(other.id, other.is_deleted);
    }
    // Whether it should win although its id is lower. A merge then gives it a higher one.
    [[nodiscard]] bool outranks(const LinkStamp& other) const {
        return other.rank && !is_unranked && id < other.id && rank_or_id() > *other.rank;
    }
    [[nodiscard]] StampRank rank_or_id() const { return rank.value_or(StampRank{.value = id}); }
    // The last write of a client, whose id a merge may have replaced.
    [[nodiscard]] const WriteId& written() const {
        if (!rank) {
            return id;
        }
        return rank->ttl.site.empty() ? rank->value : rank->ttl;
    }
    // Removes what a site at `level` cannot read.
    void limit_to(Level level) {
        if (level < kStampRankLevel) {
            rank.reset();
            is_unranked = false;
        }
    }

    // `has_expired` is the lowest bit of a number, whose other bits are of kStampRankLevel.
    static auto fields(auto& it) {
        return [&it]<typename Stream>(Stream& stream) {
            unsigned bits =
                (it.has_expired ? 1U : 0U) | (it.rank ? 2U : 0U) | (it.is_unranked ? 4U : 0U);
            field_list(it.id, it.is_deleted, bits, it.seen, it.via, it.passed_time)(stream);
            if constexpr (!std::is_const_v<std::remove_reference_t<decltype(it)>>) {
                it.has_expired = (bits & 1U) != 0;
                it.rank = (bits & 2U) != 0 ? std::optional(StampRank()) : std::nullopt;
                it.is_unranked = (bits & 4U) != 0;
            }
            if (it.rank) {
                field_list (*it.rank)(stream);
            }
        };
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

// Lets a collection read the pages of `whole`, which outlives it.
class WholePages final : public collection::Pages {
public:
    explicit WholePages(const WholeCollection& whole) : whole_(whole) {}
    virtual ~WholePages() = default;

    std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;
    void write(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void add(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void erase(collection::PageAddress /*page*/) override {}
    std::uint64_t random() override { return 0; }

private:
    const WholeCollection& whole_;
};

}  // namespace kvstore::mvcc
