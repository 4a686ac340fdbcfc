// The one writer of a repository. Three loops share its index:
//
//   cuts    takes a cut each second, and keeps it in memory
//   rounds  copies the changes up to those cuts, and commits a new index
//   chores  writes bases, proves them, takes the census, and removes what no kept cut needs
//
// An index counts once the system shard names it, which only the newest term can make it do. Every
// index is true all the same, so a reader without the cluster may take any.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backup/internal/catalog_reader.h"
#include "backup/internal/desk.h"
#include "base/fields.h"

namespace kvstore::backup {

// Lifetime  run() has returned before it is destroyed, and so have its jobs.
// Runs on   The home core. Pointers into the index do not outlive a suspension.
class Archiver {
public:
    struct Plan {
        bool follows = false;  // takes cuts and bases
        std::optional<BackupSchedule> schedule{};
        std::string file{};      // instead of the cluster's repository
        std::string keyspace{};  // empty: all

        static auto fields(auto& it) {
            return field_list(it.follows, it.schedule, it.file, it.keyspace);
        }
    };

    Archiver(Desk& desk, Plan plan);

    // Suspends: until stop(), or until it meets a failure that waiting does not mend.
    async::Task<void> run();
    void stop() { steps_.worker().request_stop(); }
    [[nodiscard]] bool is_stopped() const { return steps_.worker().is_stopping(); }
    [[nodiscard]] const Plan& plan() const { return plan_; }
    // 0: it has none yet.
    [[nodiscard]] std::uint64_t term() const { return term_; }
    // Why it ended by itself; kLocked: another has taken over.
    [[nodiscard]] const Status& failure() const { return failure_; }
    // Why it lags.
    [[nodiscard]] Status trouble() const;
    // Why expired objects stay in the store. Archiving and jobs are not held up by it.
    [[nodiscard]] Status retention_trouble() const;
    // How many objects the store refused to remove in the last sweep, not counting indexes.
    [[nodiscard]] std::uint64_t unremoved_count() const { return unremoved_.count; }

    // ---- jobs; another archiver can go on with each. `steps` is the job's own ----

    async::Task<Status> create(StepRunner* steps, BackupJob* job);
    async::Task<Status> remove_label(StepRunner* steps, BackupJob* job);
    async::Task<Status> rewrite(StepRunner* steps, BackupJob* job);
    // Requires: run() has returned.
    async::Task<Status> finish_file() { return repository_->store().finish(); }

private:
    struct TakenCut {
        struct Keyspace {
            std::string name;
            ShardId id;
            std::vector<ShardId> shards{};         // in the order of their keys
            std::vector<kv::ShardPoint> points{};  // of those; none: it did not answer

            // A change of the option that was cut short has reached only some shards.
            [[nodiscard]] bool has_history() const {
                return std::ranges::all_of(points, &kv::ShardPoint::has_history);
            }
        };

        std::uint64_t time_ms = 0;
        MonotonicTime began{};
        std::vector<Keyspace> keyspaces{};
        std::shared_ptr<const Catalog> catalog{};
    };
    struct Serials {
        Serial from{};
        Serial until{};  // the first behind them
    };
    struct Unremoved {
        std::uint64_t count = 0;
        std::vector<std::pair<std::string, Status>> first{};  // names, with the store's refusal
    };
    using Cuts = std::vector<TakenCut>;
    using Rewritten = std::map<Serial, ObjectRef>;

    static constexpr Duration kNap = std::chrono::milliseconds(50);
    static constexpr std::uint64_t kPageBytes = 256U << 10U;

    // ---- archiver.cc ----
    async::Task<Status> open();
    async::Task<Status> open_file();
    void stop_if_failed(const Status& outcome);
    async::Task<void> guard(async::Task<Status> loop);
    // Runs `task` while it has `turn`.
    static async::Task<Status> with(async::Semaphore* turn, async::Task<Status> task);
    [[nodiscard]] std::vector<kv::KeyspaceInfo> keyspaces() const;
    async::Task<Status> cut_loop();
    [[nodiscard]] Duration time_between_cuts() const;
    async::Task<Status> take_cut();
    void keep_cut(TakenCut cut);
    async::Task<Status> round_loop();
    // These two require the turn of rounds.
    async::Task<Status> commit();
    async::Task<Status> seal_chapter();
    [[nodiscard]] std::vector<std::pair<ShardId, Revision>> history_floors() const;
    async::Task<Status> publish(ObjectRef ref, std::vector<Erasure> erasures);
    async::Task<Result<ObjectRef>> put(ObjectKind kind, Bytes content);

    // ---- archiver_round.cc ----
    async::Task<Status> round();
    void open_trails(const TakenCut& cut);
    async::Task<Status> follow(TrailId id, const Cuts* cuts, std::map<TrailId, std::string>* ended);
    async::Task<Status> copy_changes(TrailId id, std::size_t shard, kv::ShardPoint goal);
    async::Task<Status> check_same_past(Trail::Shard shard);
    async::Task<Status> put_changes(Piece piece, Bytes rows, std::uint64_t proof);
    async::Task<Status> copy_leases(TrailId id);
    async::Task<Status> copy_rules(const Cuts* cuts);
    async::Task<Status> store_rules(const Catalog* catalog);
    void record(const TakenCut& taken, const std::map<TrailId, ObjectRef>& leases_before);
    bool extend_bases(const Trail& trail,
                      const std::vector<kv::ShardPoint>& points,
                      MonotonicTime began);
    void extend_span(TrailId trail);
    void lose_trail(TrailId id, const std::string& why);

    // ---- archiver_base.cc ----
    async::Task<Status> chore_loop();
    async::Task<Status> do_chores();
    [[nodiscard]] bool is_fresh(const Base& base) const;
    void open_bases();
    async::Task<Status> write_base_object(BaseId id);
    async::Task<Status> read_page(Base* base, Bytes* rows);
    async::Task<Status> read_quorum_page(Base* base, Bytes* rows);
    async::Task<Status> prove(BaseId id);
    async::Task<Status> rest(Duration spent, Duration at_least);

    // ---- archiver_jobs.cc ----
    // Errors: either work is stopped, or the job has waited long for something that fails.
    async::Task<Status> wait_until(StepRunner* steps, BackupJob* job, Callback<bool()> is_reached);
    bool has_fresh_bases();
    async::Task<Status> rewrite_lists();
    async::Task<Status> rewrite_chapter(StepRunner* steps, BackupJob* job, ChapterNumber number);
    async::Task<Status> rewrite_list(ObjectRef* list, Rewritten* done);
    async::Task<Status> rewrite_piece(Piece* piece);
    async::Task<Status> sweep_for(BackupJob* job);

    // ---- archiver_census.cc ----
    // Requires the turn of rounds.
    async::Task<Status> look_at_repository();
    // Requires the turn of chores.
    async::Task<Status> take_census();
    async::Task<Status> find_needed_objects();
    async::Task<Status> find_objects(std::map<std::string, ObjectRef> wanted);
    // Errors: `found`, unless it is kCorruption.
    async::Task<Status> note_damage(Status found);

    // ---- archiver_sweep.cc; all require the turn of chores ----
    async::Task<Status> sweep();
    async::Task<Status> remove_others(ObjectKind kind,
                                      const std::set<Serial>* kept,
                                      Serials swept,
                                      Unremoved* left);
    // Tries one unremoved object in each interval, and asks for a sweep once the store removes it.
    async::Task<void> retry_removal();

    Desk& desk_;
    kv::Kv& kv_;
    env::Clock& clock_;
    const Plan plan_;
    StepRunner steps_;
    CatalogReader catalog_;
    std::unique_ptr<Repository> repository_;
    std::uint64_t term_ = 0;
    Status failure_;
    std::map<std::string, Status> troubles_;  // by what has them

    ArchiveIndex index_;
    std::shared_ptr<const ArchiveIndex> committed_;  // null until it is open
    ObjectRef newest_;                               // the objects of the last two indexes
    ObjectRef former_;
    MonotonicTime aged_at_{};
    MonotonicTime census_at_{};
    MonotonicTime advanced_at_{};  // a base, or its proof
    std::uint64_t written_bytes_ = 0;
    async::Semaphore rounds_;
    async::Semaphore chores_;
    async::Semaphore copies_;  // shards whose changes are being copied

    std::deque<TakenCut> cuts_;  // not archived yet
    std::map<ShardId, Revision> last_revisions_;
    std::uint64_t waiting_changes_ = 0;
    bool is_busy_ = false;  // clients write a lot
    MonotonicTime last_cut_began_;
    std::size_t busy_shard_count_ = 0;  // of keyspaces that split, between the last two cuts
    bool wants_cut_ = false;
    bool wants_round_ = true;
    bool wants_sweep_ = true;
    Cut whole_cut_{};  // the last one that has every keyspace
    MonotonicTime whole_cut_began_{};
    std::set<ShardId> without_history_;  // keyspaces, at the last cut
    std::set<ShardId> same_past_;        // checked in this term
    std::map<BaseId, MonotonicTime> whole_since_;
    std::map<BaseId, MonotonicTime> retry_at_;
    Bytes rules_version_;
    ObjectRef rules_;
    Unremoved unremoved_;  // by the last sweep
    MonotonicTime retry_removal_at_{};
};

}  // namespace kvstore::backup
