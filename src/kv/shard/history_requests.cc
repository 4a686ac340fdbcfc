#include "kv/shard/history_requests.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <utility>

#include "base/parse.h"
#include "base/time_text.h"
#include "kv/shard/local_read.h"
#include "mvcc/edit.h"
#include "replication/host/shown_end.h"
#include "replication/local_group.h"
#include "storage/history/change_log.h"

namespace kvstore::kv {
namespace {

// A node that stops waits for those that wait.
constexpr Duration kChangeWait = std::chrono::milliseconds(500);
constexpr std::size_t kChangePageBytes = 256U << 10U;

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

// Long enough to read the counts of a dry run, or to run a command again.
constexpr Duration kHistoryKept = std::chrono::minutes(5);
constexpr Duration kKeepTimeout = std::chrono::seconds(1);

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

    async::Task<Result<FindRevisionAt::Response>> find_moment(std::uint64_t date_ms,
                                                              std::uint64_t span_ms) {
        if (shard_.state().history_ms == 0) {
            co_return Status(Code::kCompacted, "the keyspace keeps no history");
        }
        const std::uint64_t time_ms = shifted(date_ms, ahead_ms_);
        KVSTORE_CO_TRY(const std::optional<Revision> found, co_await find_revision(time_ms));
        if (!found) {
            co_return co_await explain_reach();
        }
        FindRevisionAt::Response response{.revision = *found};
        if (span_ms == 0) {
            co_return response;
        }
        KVSTORE_CO_TRY(const auto earlier,
                       co_await find_revision(time_ms - std::min(time_ms, span_ms)));
        response.marks_after = std::max(earlier.value_or(Revision()), log_.floor());
        KVSTORE_CO_TRY(auto marks,
                       co_await log_.read_headings(response.marks_after, *found, span_ms));
        for (storage::LoggedChange& mark : marks) {
            response.marks.push_back({.kind = mvcc::Change::Kind::kMark,
                                      .revision = mark.revision,
                                      .key = {},
                                      .stored_record = std::move(mark.record)});
        }
        co_return response;
    }

    async::Task<Result<std::vector<Bytes>>> find_touched(const FindTouchedKeys* request) {
        // The files learn of cleared records only from the sweep.
        if (shard_.cleared_below() > request->after.next()) {
            co_return Status(Code::kUnavailable,
                             "a later delete of all keys is still being logged; try again");
        }
        const Revision in_tables = shard_.filed_after().value_or(shard_.state().revision);
        std::set<Bytes> touched;
        KVSTORE_CO_TRY_OK(co_await add_touched_in_tables(request, in_tables, &touched));
        if (shard_.filed_after()) {
            const Revision since = std::max(request->after, in_tables);
            const auto expiry = static_cast<std::uint8_t>(mvcc::Change::Kind::kExpire);
            KVSTORE_CO_TRY(const auto written,
                           co_await log_.find_passing(request->maybe_written, since));
            KVSTORE_CO_TRY(const auto deleted,
                           co_await log_.find_ended(request->maybe_deleted, since, expiry));
            touched.insert(written.begin(), written.end());
            touched.insert(deleted.begin(), deleted.end());
        }
        co_return std::vector<Bytes>(touched.begin(), touched.end());
    }

private:
    // A new or upgraded shard has its changes up to `last` in the tables.
    async::Task<Status> add_touched_in_tables(const FindTouchedKeys* request,
                                              Revision last,
                                              std::set<Bytes>* touched) {
        constexpr std::size_t kTablePageBytes = 256U << 10U;
        const std::set<ByteView> keys(request->maybe_written.begin(), request->maybe_written.end());
        const std::set<ByteView> ending(request->maybe_deleted.begin(),
                                        request->maybe_deleted.end());
        for (Revision passed = request->after; passed < last;) {
            KVSTORE_CO_TRY(
                const auto changes,
                co_await group_.changes(
                    passed.next(), kTablePageBytes, mvcc::Previous::kOmit, /*strings=*/nullptr));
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

Result<replication::LocalGroup*> find_group_with_history(const LocalRead& here) {
    auto* const group = dynamic_cast<replication::LocalGroup*>(&here.replica());
    if (group == nullptr || group->gate().is_closing() ||
        group->shard().engine().changes() == nullptr) {
        return Status(Code::kUnavailable, "the history of a shard cannot be read here yet");
    }
    return group;
}

}  // namespace

std::optional<mvcc::WantedStrings> only_strings(Level level, mvcc::WantedStrings wanted) {
    return level >= mvcc::kPatchLevel ? std::optional(std::move(wanted)) : std::nullopt;
}

async::Task<Status> ReadChanges::run(LocalRead* here, Response* response) const {
    const async::Deadline deadline = here->core().deadline_after(kChangeWait);
    const Status waited = co_await here->replica().wait_for_revision(after.next(), deadline);
    KVSTORE_CO_TRY_OK(check_is_here(*here->shard()));
    if (!waited.ok()) {
        co_return waited.code() == Code::kDeadlineExceeded ? Status() : waited;
    }
    auto changes = co_await here->replica().changes(
        after.next(), kChangePageBytes, previous, strings ? &*strings : nullptr);
    KVSTORE_CO_TRY_OK(check_is_here(*here->shard()));
    KVSTORE_CO_TRY(*response, std::move(changes));
    show_ends(*response, here->shard()->group());
    co_return Status();
}

async::Task<Status> FindRevisionAt::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY(auto* const group, find_group_with_history(*here));
    ReplicaPast past(*group, here->shard()->resharding().first_revision());
    KVSTORE_CO_TRY(*response, co_await past.find_moment(date_ms, span_ms));
    co_return Status();
}

async::Task<Status> FindTouchedKeys::run(LocalRead* here, Response* response) const {
    KVSTORE_CO_TRY(auto* const group, find_group_with_history(*here));
    ReplicaPast past(*group, here->shard()->resharding().first_revision());
    KVSTORE_CO_TRY(response->keys, co_await past.find_touched(this));
    response->has_checked_deletes = true;
    co_return Status();
}

async::Task<Status> KeepHistory::run(LocalRead* here, Response* /*response*/) const {
    KVSTORE_CO_TRY(auto* const group, find_group_with_history(*here));
    group->shard().engine().changes()->ask_to_keep(revision, kHistoryKept);
    if (!is_only_for_leader) {
        // A failure is harmless, since each step of an undo sends this again.
        const CallContext context{.deadline = here->core().deadline_after(kKeepTimeout)};
        const KeepHistory request{.revision = revision, .is_only_for_leader = true};
        static_cast<void>(co_await here->client().read(context, here->shard(), request));
    }
    co_return Status();
}

}  // namespace kvstore::kv
