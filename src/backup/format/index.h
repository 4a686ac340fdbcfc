// What a repository holds. The newest index names every other object, directly or through its
// index segments. All structs are stored as their fields (base/fields.h).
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

// Restore points are ordered by their numbers, since clocks may jump.
using RestorePointNumber = StrongId<struct RestorePointNumberTag>;
using SegmentNumber = StrongId<struct SegmentNumberTag>;
using ChangeStreamId = StrongId<struct ChangeStreamIdTag>;
using FullBackupId = StrongId<struct FullBackupIdTag>;

// The changes of one keyspace without a gap.
struct ChangeStream {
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
            std::uint64_t first_child = 0;  // its place in the change stream; 0: the shard is open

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

    ChangeStreamId id{};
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
    // The places of the shards that were open when the change stream had `count`, in the order of
    // their keys.
    [[nodiscard]] std::vector<std::size_t> open_places(std::size_t count) const;
    // The place of a shard, and then those of its ancestors. Each comes before its own ancestors.
    [[nodiscard]] std::vector<std::size_t> ancestry_of(std::size_t place) const;
    // The points of these shards as in Standing::points. Empty: the change stream lacks one of the
    // shards.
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

// The records of a keyspace, read page by page while it changed. With its change stream
// after `began` it gives the state at any revision from `ended` on.
struct FullBackup {
    struct Shard {
        Revision began{};
        Revision ended{};

        // It was closed before the full backup began, which has the records of its children
        // instead.
        [[nodiscard]] bool is_skipped() const { return ended == Revision(UINT64_MAX); }

        static auto fields(auto& it) { return field_list(it.began, it.ended); }
    };

    FullBackupId id{};
    ChangeStreamId stream{};
    std::vector<Shard> shards{};  // those that the change stream had when the full backup began
    std::uint64_t began_ms = 0;

    // How far it is written.
    std::uint64_t shards_done = 0;
    Bytes next_key{};
    std::uint64_t cursor = 0;  // these two of a quorum keyspace
    std::uint64_t digest = 0;

    RestorePointNumber first_point{};  // that it restores; 0: none yet
    RestorePointNumber last_point{};
    SegmentNumber first_segment{};
    SegmentNumber last_segment{};
    std::uint64_t first_ms = 0;
    std::uint64_t last_ms = 0;
    std::uint64_t last_age_ms = 0;  // Index::age_ms at the last restore point
    std::uint64_t key_count = 0;    // at its verification
    bool is_verified = false;       // it was read back, and its digests were right
    bool is_open = true;            // later restore points may use it
    bool is_scheduled = false;      // if not, only a name keeps it

    [[nodiscard]] bool is_whole() const { return shards_done == shards.size(); }
    // The revision of a shard after which a restore needs its changes.
    [[nodiscard]] Revision began_in(const ChangeStream& own, std::size_t shard) const {
        return shard < shards.size() ? shards[shard].began : own.shards[shard].lineage.first;
    }
    [[nodiscard]] bool covers(RestorePointNumber restore_point) const {
        return first_point <= restore_point && restore_point <= last_point;
    }
    [[nodiscard]] bool reaches(SegmentNumber segment) const {
        return first_segment <= segment && (is_open || segment <= last_segment);
    }
    static auto fields(auto& it) {
        return field_list(it.id,
                          it.stream,
                          it.shards,
                          it.began_ms,
                          it.shards_done,
                          it.next_key,
                          it.cursor,
                          it.digest,
                          it.first_point,
                          it.last_point,
                          it.first_segment,
                          it.last_segment,
                          it.first_ms,
                          it.last_ms,
                          it.last_age_ms,
                          it.key_count,
                          it.is_verified,
                          it.is_scheduled,
                          it.is_open);
    }
};

// An object of packed rows.
struct DataObject {
    ChangeStreamId stream{};
    std::uint64_t shard = 0;     // its place in the change stream
    FullBackupId full_backup{};  // 0: the changes above `after`, up to `through`
    Revision after{};
    Revision through{};
    ObjectRef object{};

    static auto fields(auto& it) {
        return field_list(it.stream, it.shard, it.full_backup, it.after, it.through, it.object);
    }
};

struct RestorePoint {
    RestorePointNumber number{};
    std::uint64_t time_ms = 0;  // when it had been taken

    static auto fields(auto& it) { return field_list(it.number, it.time_ms); }
};

// The state of a keyspace at consecutive restore points.
struct Standing {
    std::string name{};
    RestorePointNumber first{};
    RestorePointNumber last{};
    ChangeStreamId stream{};  // 0: it existed, and cannot be restored
        // One for each shard that the change stream had then. Those of closed shards are empty.
    std::vector<kv::ShardPoint> points{};
    ObjectRef leases_before{};
    ObjectRef leases_after{};

    static auto fields(auto& it) {
        return field_list(
            it.name, it.first, it.last, it.stream, it.points, it.leases_before, it.leases_after);
    }
};

// A part of the index. Each list is oldest first.
struct IndexSegment {
    SegmentNumber number{1};
    std::vector<DataObject> data_objects{};
    std::vector<RestorePoint> restore_points{};
    std::vector<Standing> standings{};
    std::vector<std::pair<RestorePointNumber, ObjectRef>>
        rules{};  // access rules and catalog from then on

    static auto fields(auto& it) {
        return field_list(it.number, it.data_objects, it.restore_points, it.standings, it.rules);
    }
};

struct SegmentRef {
    SegmentNumber number{};
    RestorePointNumber last_point{};  // 0: it has no restore points
    std::uint64_t earliest_ms = 0;
    std::uint64_t latest_ms = 0;
    ObjectRef object{};

    static auto fields(auto& it) {
        return field_list(it.number, it.last_point, it.earliest_ms, it.latest_ms, it.object);
    }
};

// Restore points of one change stream that follow each other closely.
struct Span {
    ChangeStreamId stream{};
    RestorePoint first{};
    RestorePoint last{};
    std::string end{};  // empty: it goes on

    static auto fields(auto& it) { return field_list(it.stream, it.first, it.last, it.end); }
};

// A restore point that stays until it is deleted.
struct Label {
    std::string name{};
    RestorePoint restore_point{};
    std::uint64_t job = 0;

    static auto fields(auto& it) { return field_list(it.name, it.restore_point, it.job); }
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

    // Up to which revision it holds for a shard of the change stream; 0: not at all.
    [[nodiscard]] Revision reach_in(const ChangeStream& stream, std::size_t shard) const;
    static auto fields(auto& it) {
        return field_list(it.name, it.keyspace, it.prefix_size, it.prefix, it.until);
    }
    friend bool operator==(const Erasure&, const Erasure&) = default;
};

struct ArchiveIndex {
    std::uint64_t cluster = 0;
    Seeds seeds{};
    std::uint64_t last_id = 0;  // of change streams and full backups
    RestorePoint last_point{};
    Revision highest_revision{};
    std::uint64_t age_ms = 0;  // for how long it was archived to, by no wall clock
    std::uint64_t keep_ms = 0;
    std::uint64_t bytes = 0;
    std::uint64_t gap_count = 0;

    std::vector<ChangeStream> streams{};
    std::vector<FullBackup> full_backups{};
    std::vector<Span> spans{};
    std::vector<Label> labels{};
    std::vector<SegmentRef> segments{};
    IndexSegment open{};
    std::vector<Erasure> erasures{};   // while an object may hold their keys
    std::uint64_t erasure_count = 0;   // also those that have expired
    bool lacks_erasures = false;       // it goes on from an index that was put back
    std::uint64_t healed_count = 0;    // of the damages that the cluster has counted
    FullBackupId sound_full_backup{};  // earlier ones may be damaged

    // The last job that changed it, so that another node can go on with that.
    std::uint64_t job = 0;
    FullBackupId job_full_backup{};  // `create` needs a full backup from this one on
    SegmentNumber job_segment{};     // a rewrite has done those before it

    // Whether it has ever held a library or a table. 0.2.0 would restore without them, and not say so.
    bool has_functions = false;

    // Null: there is none. Pointers last until the lists change.
    [[nodiscard]] const ChangeStream* find(ChangeStreamId id) const;
    [[nodiscard]] ChangeStream* find(ChangeStreamId id);
    [[nodiscard]] FullBackup* find(FullBackupId id);
    [[nodiscard]] ChangeStream* find_open_stream(ShardId keyspace);
    [[nodiscard]] const Label* find_label(std::string_view name) const;
    // The one to restore from.
    [[nodiscard]] const FullBackup* find_full_backup(ChangeStreamId stream,
                                                     RestorePointNumber restore_point) const;

    // `segments`, and one without an object for `open`.
    [[nodiscard]] std::vector<SegmentRef> all_segments() const;
    [[nodiscard]] bool needs(SegmentNumber segment, const DataObject& data_object) const;
    // Those of an index segment that a kept restore point may need, each once.
    [[nodiscard]] std::vector<ObjectRef> objects_of(const IndexSegment& segment) const;

    void end_stream(ChangeStreamId id, const std::string& why);
    // Forgets the full backups that no kept restore point needs, and what only they need.
    // Returns: whether there were any.
    bool expire(std::uint64_t now_ms);
    [[nodiscard]] BackupListing listing() const;

    // Its fields. With a cache or with functions, a list of the caches' change stream ids and
    // CacheOptions follows, and then `has_functions`. With a keyspace that splits, the lineages
    // come after that.
    // Then come the ids of the change streams that serve the etcd API, and last the compressions
    // that change streams have chosen. Empty lists at the end are left out.
    [[nodiscard]] Bytes encode() const;
    // Errors: kCorruption.
    static Result<ArchiveIndex> decode(ByteView content);
    static auto fields(auto& it) {
        return field_list(it.cluster,
                          it.seeds,
                          it.last_id,
                          it.last_point,
                          it.highest_revision,
                          it.age_ms,
                          it.keep_ms,
                          it.bytes,
                          it.gap_count,
                          it.streams,
                          it.full_backups,
                          it.spans,
                          it.labels,
                          it.segments,
                          it.open,
                          it.erasures,
                          it.erasure_count,
                          it.lacks_erasures,
                          it.healed_count,
                          it.sound_full_backup,
                          it.job,
                          it.job_full_backup,
                          it.job_segment);
    }
};

[[nodiscard]] SegmentRef ref_of(const IndexSegment& segment, ObjectRef object);

}  // namespace kvstore::backup
