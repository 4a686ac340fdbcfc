#include "kv/shard/inquiry.h"

#include <set>

#include "base/fields.h"
#include "base/parse.h"
#include "base/time_text.h"
#include "kv/shard/internal/read_place.h"
#include "kv/shard/remote_read.h"
#include "mvcc/claims.h"
#include "mvcc/ledger/ledger.h"
#include "replication/host/shown_end.h"
#include "replication/local_group.h"
#include "storage/history/change_log.h"

namespace kvstore::kv {
namespace {

// A node that stops waits for those that wait.
constexpr Duration kChangeWait = std::chrono::milliseconds(500);
constexpr std::size_t kChangePageBytes = 256U << 10U;
constexpr std::size_t kLeasedKeysPageBytes = 2U << 20U;

// Nullopt: the key is absent at `now_ms`.
async::Task<Result<std::optional<Revision>>> load_revision(ShardHandle shard,
                                                           const Bytes* key,
                                                           std::uint64_t now_ms) {
    mvcc::Record record;
    const storage::Lookup found = shard->group().find(*key, now_ms, &record);
    if (found != storage::Lookup::kMustWait) {
        co_return found == storage::Lookup::kFound ? std::optional(record.mod_revision)
                                                   : std::nullopt;
    }
    Bytes stored;
    auto loading = co_await shard->group().load(*key, now_ms, &stored);
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    KVSTORE_CO_TRY(const replication::LoadedRecord loaded, std::move(loading));
    co_return loaded.record ? std::optional(loaded.record->mod_revision) : std::nullopt;
}

async::Task<Result<bool>> is_key_unchanged(ShardHandle shard, const Bytes* key, Revision since) {
    KVSTORE_CO_TRY(const auto revision, co_await load_revision(shard, key, /*now_ms=*/0));
    co_return revision ? *revision <= since
                       : !shard->group().ledger()->deletions.may_have_gone_after(*key, since);
}

// A part also locks the keys with a lifetime that it only reads. Until the first of them runs out,
// such a lock changes nothing for another reader.
bool may_be_written(const mvcc::Parts& parts,
                    const std::vector<txn::Claim>& reads,
                    std::uint64_t now_ms) {
    txn::LockTable read;
    for (const txn::Id id : parts.locks().find_in_the_way(reads)) {
        const mvcc::PreparedPart& part = *parts.find(id);
        if (part.head.lapses_ms <= now_ms) {
            return true;
        }
        if (read.empty()) {
            read.add(txn::Id(), reads);
        }
        for (const mvcc::KeptWrite& write : part.writes) {
            if (read.is_in_the_way(txn::Claim{.key = write.key, .is_write = true})) {
                return true;
            }
        }
    }
    return false;
}

// Rows that are unchanged after the locks were looked at were so then too.
async::Task<Result<bool>> is_unchanged(ShardHandle shard, const Inquiry* inquiry) {
    for (const Bytes& key : inquiry->ending) {
        KVSTORE_CO_TRY(const auto alive,
                       co_await load_revision(shard, &key, shard->group().now_ms()));
        if (!alive) {
            co_return false;
        }
    }
    std::vector<txn::Claim> claims = read_claims(inquiry->keys);
    for (const Inquiry::Range& range : inquiry->ranges) {
        claims.push_back({.key = range.from, .end = range.to, .is_range = true});
        shard->group().ledger()->deleted_keys.expect_questions();
    }
    if (may_be_written(shard->group().ledger()->parts, claims, shard->group().now_ms())) {
        co_return false;
    }
    if (shard->group().revision() == inquiry->revision) {
        co_return true;
    }
    for (const Bytes& key : inquiry->keys) {
        KVSTORE_CO_TRY(const bool is_same,
                       co_await is_key_unchanged(shard, &key, inquiry->revision));
        if (!is_same) {
            co_return false;
        }
    }
    bool holds = true;
    for (std::size_t i = 0; i < inquiry->ranges.size() && holds; ++i) {
        replication::ViewWork check =
            [&holds, &range = inquiry->ranges[i], now = shard->group().now_ms()](
                storage::View* view, const replication::ReplicaFacts& facts) -> Status {
            const mvcc::ScanRequest request{.from = range.from, .to = range.to, .now_ms = now};
            KVSTORE_TRY(const std::uint64_t sum,
                        mvcc::Shard::sum_range(view, request, facts.cleared_below));
            holds = sum == range.sum;
            return {};
        };
        KVSTORE_CO_TRY_OK(co_await shard->group().read(std::move(check)));
        KVSTORE_CO_TRY_OK(check_is_here(*shard));
    }
    const auto has_lost_key = [&](const Inquiry::Range& range) {
        return shard->group().ledger()->deleted_keys.may_have_lost_after(
            range.from, range.to, inquiry->revision);
    };
    co_return holds && (inquiry->kind != Inquiry::Kind::kUntouched ||
                        std::ranges::none_of(inquiry->ranges, has_lost_key));
}

void show_ends(std::vector<mvcc::Change>& changes, replication::Group& group) {
    for (mvcc::Change& change : changes) {
        auto record = change.kind == mvcc::Change::Kind::kPut
                          ? mvcc::decode_record(change.stored_record)
                          : std::nullopt;
        if (!record || record->expires_at_ms == 0) {
            continue;
        }
        const std::size_t head_size = change.stored_record.size() - record->value.size();
        replication::show_end(*record, group);
        change.stored_record.replace(0, head_size, mvcc::RecordHead(*record).bytes());
    }
}

async::Task<Result<std::vector<mvcc::Change>>> read_changes(env::Env* env,
                                                            ShardHandle shard,
                                                            Revision from,
                                                            mvcc::Previous previous) {
    const auto deadline = async::Deadline::after(env->clock.now(), kChangeWait);
    const Status waited = co_await shard->group().wait_for_revision(from, deadline);
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    if (waited.code() == Code::kDeadlineExceeded) {
        co_return std::vector<mvcc::Change>();
    }
    KVSTORE_CO_TRY_OK(waited);
    auto read = co_await shard->group().changes(from, kChangePageBytes, previous);
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    if (read.ok()) {
        show_ends(*read, shard->group());
    }
    co_return read;
}

// A lease has ended only when the log says that its time is up. By the clock alone, a keep that was
// proposed in time could still bring it back.
struct LeaseTime {
    std::uint64_t logged_ms = 0;
    std::uint64_t now_ms = 0;
};

void add_if_alive(const mvcc::Leases& leases, LeaseId id, LeaseTime time, Finding& finding) {
    if (const mvcc::Lease* const lease = leases.find_alive(id, time.logged_ms)) {
        const std::uint64_t left_ms = lease->due_ms > time.now_ms ? lease->due_ms - time.now_ms : 1;
        finding.holds = true;
        finding.leases.push_back({.lease = id, .ttl_ms = lease->ttl_ms, .left_ms = left_ms});
    }
}

void add_leased_keys(const mvcc::Lease& lease, ByteView from, Finding& finding) {
    std::size_t bytes = 0;
    for (auto key = lease.keys.lower_bound(from);
         key != lease.keys.end() && finding.keys.size() < kLeasePageMax &&
         bytes < kLeasedKeysPageBytes;
         ++key) {
        bytes += finding.keys.emplace_back(*key).size();
    }
}

// Such a part may be committed and acknowledged already, while the lease does not list its key yet.
bool is_tied_by_part(const mvcc::Parts& parts, LeaseId lease) {
    for (const auto& [id, part] : parts.all()) {
        for (const mvcc::KeptWrite& write : part.writes) {
            const std::optional<mvcc::Record> record = mvcc::decode_record(write.stored);
            if (record && record->lease == lease) {
                return true;
            }
        }
    }
    return false;
}

void look_in_ledger(const mvcc::Ledger& ledger,
                    const Inquiry& inquiry,
                    LeaseTime time,
                    Finding& finding) {
    const mvcc::Leases& leases = ledger.leases;
    if (inquiry.kind == Inquiry::Kind::kDecision) {
        const mvcc::Verdict* const verdict = ledger.verdicts.find(inquiry.transaction);
        finding.holds = verdict != nullptr && verdict->is_committed();
        finding.mark = finding.holds ? verdict->mark : Bytes();
    } else if (inquiry.kind == Inquiry::Kind::kLease) {
        add_if_alive(leases, inquiry.lease, time, finding);
    } else if (inquiry.kind == Inquiry::Kind::kLeases) {
        for (auto at = leases.all().upper_bound(inquiry.lease);
             at != leases.all().end() && finding.leases.size() < kLeasePageMax;
             ++at) {
            add_if_alive(leases, at->first, time, finding);
        }
    } else if (const mvcc::Lease* const lease = leases.find(inquiry.lease)) {
        finding.holds = !lease->has_ended(time.logged_ms);
        add_leased_keys(*lease, inquiry.from, finding);
    }
}

// ---- reads by time and undo: kMoment and the kinds after it ----

// Long enough to read the counts of a dry run, or to run a command again.
constexpr Duration kHistoryKept = std::chrono::minutes(5);
constexpr Duration kKeepPatience = std::chrono::seconds(1);

std::uint64_t shifted(std::uint64_t time_ms, std::int64_t by_ms) {
    const auto within = static_cast<std::int64_t>(std::min<std::uint64_t>(time_ms, INT64_MAX / 2));
    return static_cast<std::uint64_t>(std::max<std::int64_t>(within + by_ms, 0));
}

// The history of a replica, which stays for as long as this object.
class ReplicaPast {
public:
    ReplicaPast(replication::LocalGroup& group, Revision first)
        : group_(group),
          first_(first),
          guard_(group.gate()),
          shard_(group.shard()),
          log_(*shard_.engine().changes()),
          now_ms_(group.now_ms()),
          ahead_ms_(group.ahead_ms()) {}

    [[nodiscard]] storage::ChangeLog& log() const { return log_; }

    async::Task<Result<Finding>> find_moment(std::uint64_t date_ms, std::uint64_t span_ms) {
        if (shard_.state().history_ms == 0) {
            co_return Status(Code::kCompacted, "the keyspace keeps no history");
        }
        const std::uint64_t time_ms = shifted(date_ms, ahead_ms_);
        KVSTORE_CO_TRY(const std::optional<Revision> found, co_await find_revision(time_ms));
        if (!found) {
            co_return co_await explain_reach();
        }
        Finding finding;
        finding.revision = *found;
        if (span_ms == 0) {
            co_return finding;
        }
        KVSTORE_CO_TRY(const auto earlier,
                       co_await find_revision(time_ms - std::min(time_ms, span_ms)));
        finding.compacted = std::max(earlier.value_or(Revision()), log_.floor());
        KVSTORE_CO_TRY(auto marks, co_await log_.read_headings(finding.compacted, *found, span_ms));
        for (storage::LoggedChange& mark : marks) {
            finding.changes.push_back({.kind = mvcc::Change::Kind::kMark,
                                       .revision = mark.revision,
                                       .key = {},
                                       .stored_record = std::move(mark.record)});
        }
        co_return finding;
    }

    // Answers Inquiry::Kind::kCameAndWent.
    async::Task<Result<Finding>> find_touched(const Inquiry* inquiry) {
        // The files learn of cleared records only from the sweep.
        if (shard_.cleared_below() > inquiry->revision.next()) {
            co_return Status(Code::kUnavailable,
                             "a later delete of all keys is still being logged; try again");
        }
        const Revision in_tables = shard_.filed_after().value_or(shard_.state().revision);
        std::set<Bytes> touched;
        KVSTORE_CO_TRY_OK(co_await add_touched_in_tables(inquiry, in_tables, &touched));
        if (shard_.filed_after()) {
            const Revision since = std::max(inquiry->revision, in_tables);
            const auto expiry = static_cast<std::uint8_t>(mvcc::Change::Kind::kExpire);
            KVSTORE_CO_TRY(const auto written, co_await log_.find_passing(inquiry->keys, since));
            KVSTORE_CO_TRY(const auto deleted,
                           co_await log_.find_ended(inquiry->ending, since, expiry));
            touched.insert(written.begin(), written.end());
            touched.insert(deleted.begin(), deleted.end());
        }
        Finding finding;
        finding.holds = true;
        finding.keys.assign(touched.begin(), touched.end());
        co_return finding;
    }

private:
    // A new or upgraded shard has its changes up to `last` in the tables.
    async::Task<Status> add_touched_in_tables(const Inquiry* inquiry,
                                              Revision last,
                                              std::set<Bytes>* touched) {
        constexpr std::size_t kTablePageBytes = 256U << 10U;
        const std::set<ByteView> keys(inquiry->keys.begin(), inquiry->keys.end());
        const std::set<ByteView> ending(inquiry->ending.begin(), inquiry->ending.end());
        for (Revision passed = inquiry->revision; passed < last;) {
            KVSTORE_CO_TRY(
                const auto changes,
                co_await group_.changes(passed.next(), kTablePageBytes, mvcc::Previous::kOmit));
            for (const mvcc::Change& change : changes) {
                if ((change.kind == mvcc::Change::Kind::kPut && keys.contains(change.key)) ||
                    (change.kind == mvcc::Change::Kind::kDelete && ending.contains(change.key))) {
                    touched->insert(change.key);
                }
            }
            passed = changes.empty() ? last : changes.back().revision;
        }
        co_return Status();
    }

    // The last one made up to `time_ms`. Nullopt: it is not retained, or not known.
    async::Task<Result<std::optional<Revision>>> find_revision(std::uint64_t time_ms) {
        KVSTORE_CO_TRY(std::optional<Revision> found, co_await log_.revision_at(time_ms));
        // A new shard keeps its first changes in the tables.
        if (!shard_.filed_after() || (!found && shard_.retained_from() < log_.floor())) {
            replication::ViewWork in_tables = [&](storage::View* view,
                                                  const auto& /*facts*/) -> Status {
                KVSTORE_TRY(found, mvcc::Shard::revision_before(view, time_ms + 1));
                return {};
            };
            KVSTORE_CO_TRY_OK(co_await group_.read(std::move(in_tables)));
        }
        const Revision revision = std::max(found.value_or(Revision()), first_);
        co_return revision >= shard_.retained_from() ? std::optional(revision) : std::nullopt;
    }

    async::Task<Status> explain_reach() {
        if (!shard_.filed_after()) {
            co_return Status(Code::kCompacted, "the history does not go back that far");
        }
        KVSTORE_CO_TRY(const std::uint64_t reach_ms, co_await log_.find_reach_ms());
        const std::chrono::seconds age((now_ms_ - std::min(now_ms_, reach_ms)) / 1000);
        co_return Status(Code::kCompacted,
                         "the history reaches back to " +
                             format_time(shifted(reach_ms, -ahead_ms_)) + " (" +
                             format_duration(age) + " ago)");
    }

    replication::LocalGroup& group_;
    Revision first_;  // at which a split or merge made the shard
    async::GateGuard guard_;
    mvcc::Shard& shard_;
    storage::ChangeLog& log_;
    std::uint64_t now_ms_;
    std::int64_t ahead_ms_;
};

// It fails where this node leads, and each step of an undo asks anew.
async::Task<void> have_leader_keep(env::Env* env, ShardHandle shard, Revision revision) {
    RemoteRead read;
    read.inquiry = encode_inquiry({.kind = Inquiry::Kind::kKeepHere, .revision = revision});
    const auto deadline = async::Deadline::after(env->clock.now(), kKeepPatience);
    (void)co_await shard->group().ask(
        encode_remote_read(read), replication::AskWhom::kLeader, deadline);
}

// As answer_inquiry(). kCompacted of a kMoment says how far the history reaches.
async::Task<Result<Finding>> answer_past_inquiry(env::Env* env,
                                                 ShardHandle shard,
                                                 const Inquiry* inquiry) {
    auto* const group = dynamic_cast<replication::LocalGroup*>(&shard->group());
    if (group == nullptr || group->gate().is_closing() ||
        group->shard().engine().changes() == nullptr) {
        co_return Status(Code::kUnavailable, "the history of a shard cannot be read here yet");
    }
    ReplicaPast past(*group, shard->resharding().first_revision());
    if (inquiry->kind == Inquiry::Kind::kMoment) {
        co_return co_await past.find_moment(inquiry->time_ms, inquiry->span_ms);
    }
    if (inquiry->kind == Inquiry::Kind::kCameAndWent) {
        co_return co_await past.find_touched(inquiry);
    }
    past.log().ask_to_keep(inquiry->revision, kHistoryKept);
    if (inquiry->kind == Inquiry::Kind::kKeep) {
        co_await have_leader_keep(env, shard, inquiry->revision);
    }
    co_return Finding();
}

}  // namespace

async::Task<Result<Finding>> answer_inquiry(env::Env* env,
                                            ShardHandle shard,
                                            const Inquiry* inquiry) {
    if (inquiry->kind >= Inquiry::Kind::kMoment && inquiry->kind <= Inquiry::Kind::kKeep) {
        co_return co_await answer_past_inquiry(env, std::move(shard), inquiry);
    }
    replication::Group& group = shard->group();
    Finding finding;
    finding.revision = group.revision();
    finding.compacted = group.facts().compacted_revision;
    finding.has_write_locks = group.ledger()->parts.locks().has_writes();
    if (inquiry->kind == Inquiry::Kind::kUnchanged || inquiry->kind == Inquiry::Kind::kUntouched) {
        KVSTORE_CO_TRY(finding.holds, co_await is_unchanged(shard, inquiry));
    } else if (inquiry->is_for_changes()) {
        const auto previous = inquiry->kind == Inquiry::Kind::kChanges ? mvcc::Previous::kOmit
                                                                       : mvcc::Previous::kInclude;
        KVSTORE_CO_TRY(finding.changes,
                       co_await read_changes(env, shard, inquiry->revision.next(), previous));
    } else if (inquiry->kind == Inquiry::Kind::kLeasedKeys &&
               is_tied_by_part(group.ledger()->parts, inquiry->lease)) {
        co_return mvcc::locked_status();
    } else if (inquiry->kind != Inquiry::Kind::kRetained) {
        const LeaseTime time{.logged_ms = group.facts().last_stamp.milliseconds(),
                             .now_ms = group.now_ms()};
        look_in_ledger(*group.ledger(), *inquiry, time, finding);
    }
    if (inquiry->kind == Inquiry::Kind::kLeasedKeys && inquiry->revision == kPageToDelete) {
        KVSTORE_CO_TRY(const std::size_t count, co_await count_deletable(shard, &finding.keys));
        finding.keys.resize(count);
    }
    co_return finding;
}

Result<Finding> answer_status_inquiry(replication::Host& host, ShardId shard) {
    auto* const group = dynamic_cast<replication::LocalGroup*>(host.find_group(shard));
    if (group == nullptr || group->gate().is_closing()) {
        return Status(Code::kUnavailable, "this node does not serve the shard now");
    }
    mvcc::Shard& replica = group->shard();
    const replication::ReplicaStanding standing = host.standing(shard);
    const storage::EngineStatistics engine = replica.engine().statistics();
    Finding finding;
    finding.mark = encode_fields(
        ReplicaStatus{.revision = replica.state().revision,
                      .compacted = replica.state().compacted_revision,
                      .retained = replica.retained_from(),
                      .read_floor = replica.ledger().read_floor,
                      .term = standing.term,
                      .leader = standing.leader,
                      .applied = replica.applied_index(),
                      .stored_bytes = std::max(engine.disk_bytes, engine.memory_bytes)});
    return finding;
}

async::Task<Result<std::size_t>> count_deletable(ShardHandle shard,
                                                 const std::vector<Bytes>* keys) {
    constexpr std::size_t kRecordBytesMax = 4U << 20U;
    if (keys->size() <= 1) {
        co_return keys->size();
    }
    std::size_t count = 0;
    replication::ViewWork measure =
        [keys, &count](storage::View* view, const replication::ReplicaFacts& /*facts*/) -> Status {
        for (std::size_t bytes = 0; count < keys->size(); ++count) {
            ByteView stored;
            KVSTORE_TRY(const bool found,
                        view->find(storage::Table::kCurrent, (*keys)[count], &stored));
            bytes += found ? stored.size() : 0;
            if (bytes > kRecordBytesMax && count > 0) {
                break;
            }
        }
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await shard->group().read(std::move(measure)));
    KVSTORE_CO_TRY_OK(check_is_here(*shard));
    co_return count;
}

}  // namespace kvstore::kv
