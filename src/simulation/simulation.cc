#include "simulation/simulation.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "base/landmark.h"
#include "base/level.h"
#include "base/log.h"
#include "base/random.h"
#include "history/operation.h"
#include "history/patience.h"
#include "sim/world.h"
#include "simulation/internal/backups/backup_clients.h"
#include "simulation/internal/clients.h"
#include "simulation/internal/errands.h"
#include "simulation/internal/error_watch.h"
#include "simulation/internal/etcd/etcd_clients.h"
#include "simulation/internal/faults/disturbances.h"
#include "simulation/internal/faults/faults.h"
#include "simulation/internal/fleet.h"
#include "simulation/internal/judgement.h"
#include "simulation/internal/keyspaces.h"
#include "simulation/internal/operators.h"
#include "simulation/internal/plan.h"
#include "simulation/internal/programs/program_clients.h"
#include "simulation/internal/quorum_clients.h"
#include "simulation/internal/reads/read_clients.h"
#include "simulation/internal/replica_watch.h"
#include "simulation/internal/service_watch.h"
#include "simulation/internal/splitter.h"
#include "simulation/internal/tables/table_clients.h"
#include "simulation/internal/transactions/transaction_clients.h"

namespace kvstore::simulation {
namespace {

using history::Consistency;
using history::OperationKind;
using history::Outcome;
using internal::Answer;
using internal::draw_plan;
using internal::Member;
using internal::OwnClients;

constexpr Duration kStartPatience = std::chrono::seconds(30);
// A node that lost its disk joins again when its name is free: others find it dead first.
constexpr Duration kRejoinPatience = std::chrono::minutes(3);
// Longer than a client waits for any answer.
constexpr Duration kAnswerPatience = std::chrono::seconds(15);
// While clients go on after the last fault: whoever asks in the second half is answered in time.
constexpr Duration kCalm = std::chrono::seconds(10);
// By then what was under way in the last fault is done, or never will be.
constexpr Duration kSettled = history::Patience().recovery_max;
constexpr Duration kQuietPatience = std::chrono::seconds(30);
constexpr Duration kRestoresPatience = std::chrono::minutes(2);
// Between two readings of all keys: what was settled before the first does not change.
constexpr Duration kRest = std::chrono::seconds(3);
constexpr Duration kProbePause = std::chrono::milliseconds(100);
constexpr std::uint32_t kReadsAtOnce = 16;
// A refused twin logs the address of its original, whose host is n1, n2, ... An original that is
// refused names a host twin1, twin2, ..., and that error counts.
constexpr const char* kTwinRefused = "is already running at n";

std::uint32_t draw_nodes(Random& random) {
    const std::uint64_t dice = random.below(10);
    return dice < 6   ? 3U
           : dice < 8 ? 5U
           : dice < 9 ? 4U
                      : static_cast<std::uint32_t>(random.between(1, kNodesMax));
}

// How many of the nodes are not there from the beginning.
std::uint32_t draw_joiners(Random& random, const Options& options, std::uint32_t nodes) {
    if (options.joiners) {
        return std::min(*options.joiners, nodes - 1);
    }
    return nodes > 1 && random.chance(1, 4)
               ? static_cast<std::uint32_t>(random.between(1, nodes - 1))
               : 0U;
}

history::Operation question_of(OperationKind kind, Bytes key) {
    history::Operation question;
    question.kind = kind;
    question.key = std::move(key);
    return question;
}

class Run {
public:
    Run(std::uint64_t seed, const Options& options, Progress progress)
        : options_(options),
          progress_(std::move(progress)),
          random_(seed ^ 0xc1a57e25ULL),
          plan_(draw_plan(random_, options)),
          world_(seed, {.clock_skew_max = plan_.skew_max}),
          node_count_(options.nodes != 0 ? options.nodes : draw_nodes(random_)),
          joiner_count_(draw_joiners(random_, options, node_count_)),
          fleet_(world_, random_, node_count_ - joiner_count_, joiner_count_, &plan_),
          keyspaces_(world_, fleet_, plan_.keyspaces),
          operators_(world_, fleet_, random_),
          splitter_(world_, fleet_, ~seed),
          clients_(world_, fleet_, random_, options, plan_),
          errands_(world_, fleet_, random_, plan_),
          disturbances_(world_, fleet_),
          service_(world_, fleet_, clients_, disturbances_),
          faults_(world_, fleet_, operators_, errands_, random_, plan_) {
        options_.length = plan_.length;
        plan_.transactions = internal::draw_transactions(seed, options, plan_.length);
        if (options.only == OnlyClients::kEtcd) {
            own_.push_back(internal::etcd::make_clients(world_, fleet_, mix64(seed)));
        } else if (options.only == OnlyClients::kTables) {
            own_.push_back(
                std::make_unique<internal::tables::TableClients>(world_, fleet_, mix64(seed)));
        } else if (options.only == OnlyClients::kReads) {
            own_.push_back(
                internal::reads::make_clients(world_, fleet_, disturbances_, plan_, mix64(seed)));
        } else if (options.only == OnlyClients::kQuorum) {
            own_.push_back(std::make_unique<internal::QuorumClients>(world_, fleet_, mix64(seed)));
        } else if (options.only == OnlyClients::kBackups) {
            own_.push_back(std::make_unique<internal::backups::BackupClients>(
                world_, fleet_, plan_, mix64(seed)));
        }
        if (const auto programs = internal::draw_programs(seed, options, plan_)) {
            own_.push_back(
                std::make_unique<internal::programs::ProgramClients>(world_, fleet_, *programs));
        }
        if (plan_.transactions) {
            transactions_.emplace(world_, fleet_, faults_, plan_);
        }
        for (std::size_t i = 0; i < kLandmarks; ++i) {
            reached_before_[i] = times_reached(static_cast<Landmark>(i));
        }
    }

    Report run() {
        const internal::ErrorWatch errors(plan_.has(FaultKind::kTwin) ? kTwinRefused : "");
        begin_ = world_.now();
        look();
        bool goes_on = start_all() && start_transactions() && start_own();
        if (goes_on) {
            keyspaces_.start();
            if (internal::has_plain_clients(options_)) {
                clients_.start();
            }
            first_leader_due_ = world_.now() + std::chrono::milliseconds(500);
            faults_.start();
            service_.start();
            plan_growth();
            if (plan_.has_splits) {
                splitter_.start();
            }
            if (plan_.level < kNewestLevel) {
                world_.after(options_.length / 2, [this] { operators_.finalize_upgrade(); });
            }
            goes_on = run_for(options_.length);
        }
        goes_on =
            goes_on && recover() && run_for(plan_.is_brief ? kCalm / 2 : kCalm) && end_clients() &&
            settle() && end_transactions() && end_own() &&
            read_everything(Consistency::kLinearizable) && (plan_.is_brief || run_for(kRest)) &&
            read_everything(Consistency::kLinearizable) && read_everything(Consistency::kEventual);
        if (goes_on) {
            judge();
        }
        fill_report();
        return std::move(report_);
    }

private:
    void fail(const std::string& what) {
        if (report_.violation.empty()) {
            const auto since =
                std::chrono::duration_cast<std::chrono::milliseconds>(world_.now() - begin_);
            report_.violation = "after " + std::to_string(since.count()) + " ms: " + what;
        }
    }
    [[nodiscard]] bool has_failed() const {
        return !report_.violation.empty() || !fleet_.failure().empty();
    }

    // For the length of the run.
    // Clients begin when the nodes are up, which can be before `default` has its first leader.
    bool is_default_still_electing() {
        if (first_leader_due_ == MonotonicTime::max()) {
            return false;
        }
        const auto is_led = [](const replication::ShardStatistics& shard) {
            return shard.description.keyspace == "default" && shard.leader != NodeId();
        };
        for (const auto& member : fleet_.members()) {
            if (member->is_up() &&
                std::ranges::any_of(member->node->kv().host().statistics(), is_led)) {
                first_leader_due_ = MonotonicTime::max();
            }
        }
        return world_.now() >= first_leader_due_;
    }

    void look() {
        fleet_.look();
        // The first election of a new shard takes seconds when its votes are split.
        const bool are_made = !is_default_still_electing() && keyspaces_.are_made() &&
                              std::ranges::all_of(own_, &OwnClients::has_begun) &&
                              (!transactions_ || transactions_->has_begun());
        disturbances_.look(are_made ? "" : "a keyspace is being made");
        for (const std::string& found : {watch_.look(fleet_), service_.look(), look_at_errors()}) {
            if (!found.empty()) {
                fail(found);
            }
        }
        if (world_.now() - told_ >= std::chrono::seconds(1)) {
            told_ = world_.now();
            log_info("simulation: time", {{"seconds", (told_ - begin_) / std::chrono::seconds(1)}});
            if (progress_) {
                progress_(told_ - begin_, options_.length);
            }
        }
        world_.after(internal::Fleet::kLookInterval, [this] { look(); });
    }

    // Of disks alone: whatever else happens to a node, nothing of it breaks.
    std::string look_at_errors() {
        const std::string error = internal::ErrorWatch::take();
        const bool is_explained = std::ranges::any_of(fleet_.members(), [](const auto& member) {
            return member->is_damaged || member->disk_misbehaves || member->mended ||
                   member->was_sent_away;
        });
        return error.empty() || is_explained ? std::string()
                                             : "an error that no fault explains: " + error;
    }

    // False when something has failed meanwhile.
    bool run_for(Duration span) {
        const MonotonicTime end = world_.now() + span;
        world_.run_until([&] { return has_failed() || world_.now() >= end; }, span);
        return !has_failed();
    }
    template <typename Done>
    bool wait(Done done, Duration patience, const char* otherwise) {
        world_.run_until([&] { return has_failed() || done(); }, patience);
        if (!has_failed() && !done()) {
            fail(otherwise);
        }
        return !has_failed();
    }

    bool start_all() {
        for (const auto& member : fleet_.members()) {
            world_.after(std::chrono::milliseconds(random_.below(1'000)),
                         [this, &member = *member] { fleet_.start(member); });
        }
        return wait([this] { return fleet_.all_up(); }, kStartPatience, "the cluster did not form");
    }

    // Before the faults, or a short run might end without their keyspace.
    bool start_transactions() {
        if (!transactions_) {
            return true;
        }
        transactions_->start();
        return wait([this] { return transactions_->has_begun(); },
                    kStartPatience,
                    "the keyspace for transactions did not serve");
    }

    bool start_own() {
        for (const auto& own : own_) {
            own->start();
        }
        return own_.empty() ||
               wait([this] { return std::ranges::all_of(own_, &OwnClients::has_begun); },
                    kStartPatience,
                    "the workload's own keyspace was not created");
    }

    // In the first half, so that what follows from it is under faults too.
    void plan_growth() {
        for (std::uint32_t i = 0; i < joiner_count_; ++i) {
            const auto half = static_cast<std::uint64_t>(options_.length.count() / 2);
            world_.after(Duration(static_cast<Duration::rep>(random_.below(half + 1))),
                         [this] { fleet_.grow(); });
        }
    }

    // ---- healing ----

    // Writes and reads through the member until both are done.
    void probe(Member& member, OperationKind kind, std::uint32_t* served) {
        if (has_failed()) {
            return;
        }
        if (!member.is_up()) {
            fleet_.start(member);
            world_.after(kProbePause,
                         [this, &member, kind, served] { probe(member, kind, served); });
            return;
        }
        history::Operation question = question_of(kind, "healed." + member.name);
        if (kind == OperationKind::kWrite) {
            question.argument = Bytes(std::to_string(++probe_count_));
        }
        clients_.ask(
            member, std::move(question), [this, &member, kind, served](const Answer& answer) {
                if (answer.outcome == Outcome::kOk && kind == OperationKind::kRead) {
                    ++*served;
                    return;
                }
                const auto next =
                    answer.outcome == Outcome::kOk ? OperationKind::kRead : OperationKind::kWrite;
                world_.after(kProbePause,
                             [this, &member, next, served] { probe(member, next, served); });
            });
    }

    bool recover() {
        log_info("simulation: healed", {});
        faults_.heal();
        splitter_.stop();
        std::uint32_t rejoining = 0;
        for (const auto& member : fleet_.members()) {
            const bool is_new = operators_.is_leaving(*member) ||
                                (!member->is_up() && (member->is_damaged || member->is_joiner()));
            rejoining += is_new ? 1U : 0U;
            probe(*member, OperationKind::kWrite, is_new ? &rejoined_ : &served_);
        }
        // A graceful stop is part of its fault. It waits for the timeouts of accepted requests.
        const auto has_no_stop = [this] {
            return std::ranges::none_of(fleet_.members(), [](const auto& member) {
                return member->state == Member::State::kStopping;
            });
        };
        if (!wait(has_no_stop, kRejoinPatience, "a node did not stop in time")) {
            return false;
        }
        const MonotonicTime healed = world_.now();
        const auto others = static_cast<std::uint32_t>(fleet_.size()) - rejoining;
        if (!wait([&] { return served_ == others; },
                  options_.recovery_max,
                  "not every node served a write and a read in time after the last fault")) {
            return false;
        }
        report_.longest_recovery = world_.now() - healed;
        return wait([&] { return rejoined_ == rejoining && keyspaces_.are_made(); },
                    kRejoinPatience,
                    "a node that joins, or lost its disk, did not serve in time");
    }

    bool end_clients() {
        clients_.stop();
        service_.stop();
        if (transactions_) {
            transactions_->stop();
        }
        for (const auto& own : own_) {
            own->stop();
        }
        const auto are_idle = [this] {
            return are_own_idle() && clients_.is_idle() && service_.is_idle() &&
                   (!transactions_ || transactions_->is_idle());
        };
        return wait(
            are_idle, kAnswerPatience, "a client got no response after everything was healed");
    }

    // ---- the end ----

    [[nodiscard]] bool are_own_idle() const {
        return std::ranges::all_of(own_, &OwnClients::is_idle);
    }

    bool end_own() {
        if (own_.empty()) {
            return true;
        }
        for (const auto& own : own_) {
            own->finish();
        }
        world_.run_until(
            [this] { return has_failed() || are_own_idle(); },
            options_.only == OnlyClients::kBackups ? kRestoresPatience : kQuietPatience);
        for (const auto& own : own_) {
            if (const std::string found = has_failed() ? "" : own->judge(); !found.empty()) {
                fail(found);
            }
        }
        return !has_failed();
    }

    bool end_transactions() {
        if (!transactions_) {
            return true;
        }
        transactions_->finish();
        world_.run_until([this] { return has_failed() || transactions_->is_idle(); },
                         kQuietPatience);
        if (has_failed()) {
            return false;
        }
        if (const std::string leftover = transactions_->find_leftover(); !leftover.empty()) {
            fail("after everything was healed, " + leftover);
        } else if (!transactions_->is_idle()) {
            fail("a scan or a watch did not reach its end after everything was healed");
        } else if (const std::string found = transactions_->judge(disturbances_.all());
                   !found.empty()) {
            fail(found);
        }
        return !has_failed();
    }

    // Reads of every key, through one node after another.
    bool read_everything(Consistency level) {
        reading_level_ = level;
        unread_ = clients_.keys();
        for (std::uint32_t i = 0; i < kReadsAtOnce; ++i) {
            read_next();
        }
        return wait([this] { return unread_.empty() && reading_ == 0; },
                    std::chrono::minutes(5),
                    "not every key could be read after everything was healed");
    }
    void read_next() {
        if (unread_.empty() || has_failed()) {
            return;
        }
        Bytes key = std::move(unread_.back());
        unread_.pop_back();
        ++reading_;
        Member& member = fleet_.at(++read_count_ % fleet_.size());
        if (!member.is_up()) {
            if (member.was_sent_away) {
                read_again(key);
            } else {
                fail(member.name + " went down by itself");
            }
            return;
        }
        history::Operation question = question_of(OperationKind::kRead, key);
        question.consistency = reading_level_;
        clients_.ask(member, std::move(question), [this, key](const Answer& answer) {
            if (answer.outcome != Outcome::kOk) {
                read_again(key);
                return;
            }
            --reading_;
            read_next();
        });
    }

    void read_again(const Bytes& key) {
        --reading_;
        unread_.push_back(key);
        world_.after(kProbePause, [this] { read_next(); });
    }

    // Until outcomes are settled, and replicas are as many as they should be and alike.
    bool settle() {
        const MonotonicTime last_fault =
            disturbances_.all().empty() ? begin_ : disturbances_.all().back().until;
        if (!plan_.is_brief &&
            !run_for(std::max(Duration(0), last_fault + kSettled - world_.now()))) {
            return false;
        }
        std::string unsettled;
        world_.run_until(
            [&] {
                unsettled = internal::ReplicaWatch::find_unsettled(fleet_);
                return has_failed() || unsettled.empty();
            },
            kQuietPatience);
        if (!unsettled.empty()) {
            fail("replicas did not settle after everything was healed: " + unsettled);
        }
        return !has_failed();
    }

    void judge() {
        const std::string damaged = internal::ReplicaWatch::verify(fleet_);
        if (!damaged.empty()) {
            fail(damaged);
        }
        const std::string difference = watch_.look(fleet_);
        if (!difference.empty()) {
            fail(difference);
        }
        const internal::Judgement judgement =
            judge_history(clients_.history(),
                          plan_,
                          {.begin = begin_,
                           .staleness_max = clients_.staleness_max(),
                           .faults = disturbances_.all()});
        report_.keys_undecided = judgement.keys_undecided;
        if (!judgement.violation.empty()) {
            fail(judgement.violation);
        }
    }

    void count_operations(const history::History& operations, std::uint64_t& hash) {
        for (const history::Operation& operation : operations) {
            switch (operation.outcome) {
                case Outcome::kOk: ++report_.operations_ok; break;
                case Outcome::kFailed: ++report_.operations_failed; break;
                case Outcome::kUnknown: ++report_.operations_unknown; break;
            }
            hash = mix64(hash ^
                         static_cast<std::uint64_t>(operation.returned.time_since_epoch().count()));
            hash = mix64(std::rotl(hash, 7) ^ static_cast<std::uint64_t>(operation.outcome));
            if (operation.observed && *operation.observed) {
                hash = hash64(**operation.observed, hash);
            }
        }
    }

    void fill_report() {
        if (report_.violation.empty() && !fleet_.failure().empty()) {
            fail(fleet_.failure());
        }
        std::uint64_t hash = world_.trace_hash();
        count_operations(clients_.history(), hash);
        for (const auto& own : own_) {
            count_operations(own->calls(), hash);
        }
        if (transactions_) {
            for (const history::Operation& call : transactions_->calls()) {
                report_.transaction_calls += call.outcome == Outcome::kOk ? 1U : 0U;
                hash = hash64(call.key, hash);
            }
            report_.watch_deliveries = transactions_->delivery_count();
            report_.leases = transactions_->lease_count();
        }
        report_.trace_hash = hash;
        report_.nodes = static_cast<std::uint32_t>(fleet_.size());
        report_.virtual_time = world_.now() - begin_;
        report_.faults = faults_.counts();
        report_.elections = fleet_.elections();
        report_.starts = fleet_.start_count();
        report_.refused_starts = fleet_.refused_start_count();
        report_.digests_compared = watch_.compared_count();
        for (std::size_t i = 0; i < kLandmarks; ++i) {
            report_.reached[i] = times_reached(static_cast<Landmark>(i)) - reached_before_[i];
        }
    }

    Options options_;
    Progress progress_;
    Random random_;
    internal::Plan plan_;
    sim::World world_;
    std::uint32_t node_count_;
    std::uint32_t joiner_count_;
    internal::Fleet fleet_;
    internal::Keyspaces keyspaces_;
    internal::Operators operators_;
    internal::Splitter splitter_;
    internal::Clients clients_;
    internal::Errands errands_;
    internal::Disturbances disturbances_;
    internal::ServiceWatch service_;
    internal::Faults faults_;
    std::optional<internal::transactions::TransactionClients> transactions_;
    std::vector<std::unique_ptr<OwnClients>> own_;
    internal::ReplicaWatch watch_;
    std::array<std::uint64_t, kLandmarks> reached_before_{};
    MonotonicTime begin_;
    MonotonicTime first_leader_due_ = MonotonicTime::max();  // max: not awaited
    MonotonicTime told_;
    std::uint64_t probe_count_ = 0;
    std::uint32_t served_ = 0;
    std::uint32_t rejoined_ = 0;
    std::vector<Bytes> unread_;
    std::uint32_t reading_ = 0;
    Consistency reading_level_ = Consistency::kLinearizable;
    std::size_t read_count_ = 0;
    Report report_;
};

}  // namespace

Report run(std::uint64_t seed, const Options& options, Progress progress) {
    // What crashed nodes left behind may refer to the world: it is buried with them.
    auto run = std::make_shared<Run>(seed, options, std::move(progress));
    Report report = run->run();
    sim::internal::bury(std::move(run));
    return report;
}

}  // namespace kvstore::simulation
