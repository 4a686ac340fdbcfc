// What a repository holds. The newest index names every other object, directly or through its
// chapters. All structs are stored as their fields (base/fields.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/base/types.h"
#include "backup/format/object.h"
#include "base/fields.h"
#include "kv/shard/backup_requests.h"
#include "kv/types/keyspace.h"

template <>
struct kvstore::Fields<kvstore::kv::KeyspaceOptions> {
    static auto of(auto& it) {
        return field_list(it.replication,
                          it.replication_factor,
                          it.engine,
                          it.history,
                          it.quorum.r,
                          it.quorum.w,
                          it.quorum.virtual_nodes,
                          it.quorum.slices,
                          it.quorum.grace_ms);
    }
};

namespace kvstore::backup {

// Cuts are ordered by their numbers, since clocks may jump.
using CutNumber = StrongId<struct CutNumberTag>;
using ChapterNumber = StrongId<struct ChapterNumberTag>;
using TrailId = StrongId<struct TrailIdTag>;
using BaseId = StrongId<struct BaseIdTag>;

// The changes of one keyspace without a gap.
struct Trail {
    struct Shard {
        ShardId id{};
        Bytes range_start{};
        Revision archived{};
        // Of the archived revision, where known. They tell whether the shard still has that past.
        std::optional<std::uint64_t> digest{};
        std::optional<std::uint64_t> changes_hash{};

        // Stored only for a keyspace that splits.
        struct Lineage {
            Bytes range_end{};
            Revision first{};               // of a child
            Revision last{};                // of a parent
            std::uint64_t first_child = 0;  // its place in the trail; 0: the shard is open

            static auto fields(auto& it) {
                return field_list(it.range_end, it.first, it.last, it.first_child);
            }
        };
        Lineage lineage{};

        [[nodiscard]] bool is_closed() const { return lineage.first_child != 0; }
        [[nodiscard]] bool is_finished() const { return is_closed() && archived >= lineage.last; }

        static auto fields(auto& it) {
            return field_list(it.id, it.range_start, it.archived, it.digest, it.changes_hash);
        }
    };

    TrailId id{};
    std::string name{};
    ShardId keyspace{};
    kv::KeyspaceOptions options{};  // for restore points whose catalog has no settings
    // The first ones in the order of their keys, and then the children of splits and merges in the
    // order of their ids. A quorum keyspace has one, without changes.
    std::vector<Shard> shards{};
    ObjectRef leases{};  // a LeaseList of the last round
    std::uint64_t leases_hash = 0;
    bool is_open = true;

    [[nodiscard]] bool is_quorum() const { return options.replication == kv::Replication::kQuorum; }
    // Adds the children that the keyspace has got. Returns false if a parent of one is unknown.
    bool add_children(const kv::Keyspace& newest);
    // The places of the shards that were open when the trail had `count`, in the order of their keys.
    [[nodiscard]] std::vector<std::size_t> open_places(std::size_t count) const;
    // The place of a shard, and then those of its ancestors. Each comes before its own ancestors.
    [[nodiscard]] std::vector<std::size_t> ancestry_of(std::size_t place) const;
    // The points of these shards as in Standing::points. Empty: the trail lacks one of the shards.
    [[nodiscard]] std::vector<kv::ShardPoint> arrange(
        const std::vector<ShardId>& ids, const std::vector<kv::ShardPoint>& points) const;
    static auto fields(auto& it) {
        return field_list(it.id,
                          it.name,
                          it.keyspace,
                          it.options,
                          it.shards,
                          it.leases,
                          it.leases_hash,
                          it.is_open);
    }
};

// Each lease with its time to live in ms.
using LeaseList = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

// The records of a keyspace, read page by page while it changed. With the changes of its trail
// behind `began` it gives the state at any revision from `ended` on.
struct Base {
    struct Shard {
        Revision began{};
        Revision ended{};

        // It was closed before the base began, which has the records of its children instead.
        [[nodiscard]] bool is_skipped() const { return ended == Revision(UINT64_MAX); }

        static auto fields(auto& it) { return field_list(it.began, it.ended); }
    };

    BaseId id{};
    TrailId trail{};
    std::vector<Shard> shards{};  // those that the trail had when the base began
    std::uint64_t began_ms = 0;

    // How far it is written.
    std::uint64_t shards_done = 0;
    Bytes next_key{};
    std::uint64_t cursor = 0;  // these two of a quorum keyspace
    std::uint64_t digest = 0;

    CutNumber first_cut{};  // that it restores; 0: none yet
    CutNumber last_cut{};
    ChapterNumber first_chapter{};
    ChapterNumber last_chapter{};
    std::uint64_t first_ms = 0;
    std::uint64_t last_ms = 0;
    std::uint64_t last_age_ms = 0;  // Index::age_ms at the last cut
    std::uint64_t key_count = 0;    // at its proof
    bool is_proved = false;         // it was read back, and its digests were right
    bool is_open = true;            // later cuts may use it
    bool is_scheduled = false;      // if not, only a name keeps it

    [[nodiscard]] bool is_whole() const { return shards_done == shards.size(); }
    // The revision of a shard after which a restore needs its changes.
    [[nodiscard]] Revision began_in(const Trail& own, std::size_t shard) const {
        return shard < shards.size() ? shards[shard].began : own.shards[shard].lineage.first;
    }
    [[nodiscard]] bool covers(CutNumber cut) const { return first_cut <= cut && cut <= last_cut; }
    [[nodiscard]] bool reaches(ChapterNumber chapter) const {
        return first_chapter <= chapter && (is_open || chapter <= last_chapter);
    }
    static auto fields(auto& it) {
        return field_list(it.id,
                          it.trail,
                          it.shards,
                          it.began_ms,
                          it.shards_done,
                          it.next_key,
                          it.cursor,
                          it.digest,
                          it.first_cut,
                          it.last_cut,
                          it.first_chapter,
                          it.last_chapter,
                          it.first_ms,
                          it.last_ms,
                          it.last_age_ms,
                          it.key_count,
                          it.is_proved,
                          it.is_scheduled,
                          it.is_open);
    }
};

// An object of packed rows.
struct Piece {
    TrailId trail{};
    std::uint64_t shard = 0;  // its place in the trail
    BaseId base{};            // 0: the changes behind `after`, up to `through`
    Revision after{};
    Revision through{};
    ObjectRef object{};

    static auto fields(auto& it) {
        return field_list(it.trail, it.shard, it.base, it.after, it.through, it.object);
    }
};

struct Cut {
    CutNumber number{};
    std::uint64_t time_ms = 0;  // when it had been taken

    static auto fields(auto& it) { return field_list(it.number, it.time_ms); }
};

// How a keyspace stood at some cuts in a row.
struct Standing {
    std::string name{};
    CutNumber first{};
    CutNumber last{};
    TrailId trail{};  // 0: it existed, and cannot be restored
        // One for each shard that the trail had then. Those of closed shards are empty.
    std::vector<kv::ShardPoint> points{};
    ObjectRef leases_before{};
    ObjectRef leases_after{};

    static auto fields(auto& it) {
        return field_list(
            it.name, it.first, it.last, it.trail, it.points, it.leases_before, it.leases_after);
    }
};

// A stretch of the archive. Each list is oldest first.
struct Chapter {
    ChapterNumber number{1};
    std::vector<Piece> pieces{};
    std::vector<Cut> cuts{};
    std::vector<Standing> standings{};
    std::vector<std::pair<CutNumber, ObjectRef>> rules{};  // access rules and catalog from then on

    static auto fields(auto& it) {
        return field_list(it.number, it.pieces, it.cuts, it.standings, it.rules);
    }
};

struct ChapterRef {
    ChapterNumber number{};
    CutNumber last_cut{};  // 0: it has no cuts
    std::uint64_t earliest_ms = 0;
    std::uint64_t latest_ms = 0;
    ObjectRef object{};

    static auto fields(auto& it) {
        return field_list(it.number, it.last_cut, it.earliest_ms, it.latest_ms, it.object);
    }
};

// Cuts of one trail that follow each other closely.
struct Span {
    TrailId trail{};
    Cut first{};
    Cut last{};
    std::string end{};  // empty: it goes on

    static auto fields(auto& it) { return field_list(it.trail, it.first, it.last, it.end); }
};

// A cut that stays until it is deleted.
struct Label {
    std::string name{};
    Cut cut{};
    std::uint64_t job = 0;

    static auto fields(auto& it) { return field_list(it.name, it.cut, it.job); }
};

// Random numbers of one repository, for the fingerprints of keys.
using Seeds = std::pair<std::uint64_t, std::uint64_t>;

using Fingerprint = std::pair<std::uint64_t, std::uint64_t>;

struct Erasure {
    std::string name{};
    ShardId keyspace{};  // earlier keyspaces of the name lose the prefix altogether
    std::uint64_t prefix_size = 0;
    Fingerprint prefix{};
    std::vector<std::pair<ShardId, Revision>> until{};  // later writes stay

    // Up to which revision it holds for a shard of the trail; 0: not at all.
    [[nodiscard]] Revision reach_in(const Trail& trail, std::size_t shard) const;
    static auto fields(auto& it) {
        return field_list(it.name, it.keyspace, it.prefix_size, it.prefix, it.until);
    }
    friend bool operator==(const Erasure&, const Erasure&) = default;
};

struct ArchiveIndex {
    std::uint64_t cluster = 0;
    Seeds seeds{};
    std::uint64_t last_id = 0;  // of trails and bases
    Cut last_cut{};
    Revision highest_revision{};
    std::uint64_t age_ms = 0;  // for how long it was archived to, by no wall clock
    std::uint64_t keep_ms = 0;
    std::uint64_t bytes = 0;
    std::uint64_t gap_count = 0;

    std::vector<Trail> trails{};
    std::vector<Base> bases{};
    std::vector<Span> spans{};
    std::vector<Label> labels{};
    std::vector<ChapterRef> chapters{};
    Chapter open{};
    std::vector<Erasure> erasures{};  // while an object may hold their keys
    std::uint64_t erasure_count = 0;  // also those that have expired
    bool lacks_erasures = false;      // it goes on from an index that was put back
    std::uint64_t healed_count = 0;   // of the damages that the cluster has counted
    BaseId sound_base{};              // earlier ones may be damaged

    // The last job that changed it, so that another node can go on with that.
    std::uint64_t job = 0;
    BaseId job_base{};            // `create` needs a base from this one on
    ChapterNumber job_chapter{};  // a rewrite has done those before it

    // Whether it has ever held a library or a table. 0.2.0 would restore without them, and not say so.
    bool has_functions = false;

    // Null: there is none. Pointers last until the lists change.
    [[nodiscard]] const Trail* find(TrailId id) const;
    [[nodiscard]] Trail* find(TrailId id);
    [[nodiscard]] Base* find(BaseId id);
    [[nodiscard]] Trail* find_open_trail(ShardId keyspace);
    [[nodiscard]] const Label* find_label(std::string_view name) const;
    // The one to restore from.
    [[nodiscard]] const Base* find_base(TrailId trail, CutNumber cut) const;

    // `chapters`, and one without an object for `open`.
    [[nodiscard]] std::vector<ChapterRef> all_chapters() const;
    [[nodiscard]] bool needs(ChapterNumber chapter, const Piece& piece) const;
    // Those of a chapter that a kept cut may need, each once.
    [[nodiscard]] std::vector<ObjectRef> objects_of(const Chapter& chapter) const;

    void end_trail(TrailId id, const std::string& why);
    // Forgets the bases that no kept cut needs, and what only they need. Returns: whether any went.
    bool expire(std::uint64_t now_ms);
    [[nodiscard]] BackupListing listing() const;

    // Its fields. With a cache or with functions, a list of the caches' trail ids and CacheOptions
    // follows, and then `has_functions`. With a keyspace that splits, the lineages come after that.
    // Then come the ids of the trails that serve the etcd API, and last the compressions that
    // trails have chosen. Empty lists at the end are left out.
    [[nodiscard]] Bytes encode() const;
    // Errors: kCorruption.
    static Result<ArchiveIndex> decode(ByteView content);
    static auto fields(auto& it) {
        return field_list(it.cluster,
                          it.seeds,
                          it.last_id,
                          it.last_cut,
                          it.highest_revision,
                          it.age_ms,
                          it.keep_ms,
                          it.bytes,
                          it.gap_count,
                          it.trails,
                          it.bases,
                          it.spans,
                          it.labels,
                          it.chapters,
                          it.open,
                          it.erasures,
                          it.erasure_count,
                          it.lacks_erasures,
                          it.healed_count,
                          it.sound_base,
                          it.job,
                          it.job_base,
                          it.job_chapter);
    }
};

[[nodiscard]] ChapterRef ref_of(const Chapter& chapter, ObjectRef object);

}  // namespace kvstore::backup
