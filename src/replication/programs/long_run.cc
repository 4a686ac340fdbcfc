#include "replication/programs/long_run.h"

#include <algorithm>
#include <chrono>

#include "base/assert.h"
#include "mvcc/claims.h"
#include "mvcc/ledger/ledger.h"
#include "mvcc/page_key.h"
#include "mvcc/programs/late_renewal.h"
#include "replication/programs/long_programs.h"
#include "replication/programs/staged_replies.h"
#include "replication/refusals.h"
#include "replication/replica/awaited_proposal.h"

namespace kvstore::replication {
namespace {

constexpr std::size_t kRunningMax = 32;
// Only one program of a shard goes on with more memory than this.
constexpr std::size_t kSmallRunBytesMax = 8U << 20U;
// A program that has only read gets so many views, and then locks what it reads.
constexpr unsigned kViewsMax = 3;
// After so many attempts it locks all keys, and after twice as many it gives up.
constexpr unsigned kAttemptsWithKeysMax = 5;
// It also locks all keys after so many have made it wait for a round of the log.
constexpr unsigned kKeyWaitsMax = 256;
// Long enough for the senders of refused batches to try again.
constexpr Duration kLockingPause = std::chrono::milliseconds(50);
constexpr std::uint64_t kStepsOfKey = 100;

// In HeldKeys, for a key that this attempt has not read.
constexpr Revision kNotRead{UINT64_MAX};
constexpr txn::Claim kAllKeys{.is_range = true};

Revision revision_of(storage::Lookup found, const mvcc::Record& record) {
    return found == storage::Lookup::kFound ? record.mod_revision : Revision();
}

async::Task<Status> propose_stage(LongRunHost* host,
                                  async::Scheduler* scheduler,
                                  const mvcc::Command* stage) {
    AwaitedProposal logged(*scheduler);
    KVSTORE_CO_TRY_OK(host->propose(*stage, &logged));
    KVSTORE_CO_TRY_OK(co_await logged.done());
    co_return logged.has_changed() ? Status() : outdated_status();  // its marker is gone
}

}  // namespace

LongRun::LongRun(Place place, async::Fiber& fiber, unsigned conflict_count)
    : place_(place),
      reader_(place.env,
              place.group,
              fiber,
              [this] {
                  if (view_) {
                      view_->collect();
                  }
                  return place_.host.check();
              }),
      held_{.number = ++place.all.last_number},
      attempt_count_(conflict_count),
      needs_locks_(conflict_count > 0) {}

LongRun::~LongRun() {
    place_.all.running_count -= is_running_ ? 1U : 0U;
    release();
}

// ---- attempts ----

bool LongRun::begin_attempt() {
    if (!reader_.failure().ok() && reader_.failure().code() != outdated_status().code()) {
        return false;
    }
    reader_.forget_failure();
    if (!reader_.note(place_.host.check())) {
        return false;
    }
    if (++attempt_count_ > 2 * kAttemptsWithKeysMax) {
        return reader_.note(keys_changed_status());
    }
    abandon_stages();
    workspace_ = nullptr;
    view_.reset();
    read_.clear();
    replies_note_.clear();
    listed_revision_.reset();
    held_bytes_ = 0;
    wait_count_ = 0;
    for (auto& [key, revision] : held_.keys) {
        revision = kNotRead;
    }
    if (!is_running_) {
        is_blocked_ = [this] {
            return place_.all.running_count >= kRunningMax;
        };
    }
    if (is_blocked_ &&
        !reader_.wait_while(std::move(is_blocked_), LockQueue::kTimeout, busy_status())) {
        return false;
    }
    place_.all.running_count += std::exchange(is_running_, true) ? 0U : 1U;
    if (!reader_.await(place_.host.wait_for_proposed())) {
        return false;
    }
    if (needs_all_keys_ || attempt_count_ > kAttemptsWithKeysMax) {
        return lock_all();
    }
    if (needs_locks_ || attempt_count_ > kViewsMax) {
        return begin_locking();
    }
    if (reader_.wait_for_whole_state()) {
        open_view();
    }
    return reader_.failure().ok();
}

std::optional<mvcc::Command> LongRun::end_attempt(ByteView kept_replies) {
    if (!reader_.failure().ok()) {
        return std::nullopt;
    }
    if (!workspace_->has_writes()) {
        if (!view_ && !workspace_->is_cancelled() && !validate()) {
            return std::nullopt;
        }
        abandon_stages();
        return mvcc::Command();
    }
    if (!leave_view() || (workspace_->has_erased_all() && !lock_all())) {
        return std::nullopt;
    }
    plan_ = workspace_->plan(mvcc::Workspace::Stages::kAllowed);
    if (stream_) {
        stream_->complete(plan_);
    }
    for (const mvcc::Command& stage : plan_.stages) {
        if (!log_stage(stage)) {
            return std::nullopt;
        }
    }
    if (!stage_if_large(kept_replies)) {
        return std::nullopt;
    }
    if (listed_revision_) {
        plan_.command.conditions.push_back(
            {.condition = {.kind = mvcc::ConditionKind::kShardRevision,
                           .revision = *listed_revision_}});
    }
    // A pending table that begins after a hold would not know of the command.
    Callback<bool()> must_wait = [this] {
        return place_.locks.is_held() || place_.locks.is_locked(plan_.command);
    };
    if (!reader_.wait_while(std::move(must_wait), LockQueue::kTimeout, mvcc::locked_status())) {
        return std::nullopt;
    }
    // The program's time has stood still, but other clients may have seen the key expire.
    if (workspace_->has_late_renewal(place_.group.now_ms())) {
        if (late_renewal_count_++ < mvcc::kLateRenewalsMax) {
            reader_.note(outdated_status());
            return std::nullopt;
        }
        mvcc::allow_late_renewals(plan_.command);
    }
    return std::move(plan_.command);
}

// ---- reads ----

void LongRun::open_view() {
    view_.emplace(place_.group);
    undecided_.clear();
    for (const auto& [id, part] : place_.group.shard().ledger().parts.all()) {
        for (const txn::Claim& claim : part.claims) {
            if (claim.is_write) {
                undecided_.emplace(claim.key);
            }
        }
    }
}

storage::Lookup LongRun::find(ByteView key, mvcc::Record& record) {
    if (view_) {
        return find_in_view(key, record);
    }
    if (mvcc::is_page_key(key)) {
        return reader_.find(key, record);
    }
    if (!lock(key)) {
        return storage::Lookup::kMustWait;
    }
    const storage::Lookup found = find_unlocked(key, record);
    held_.keys.find(key)->second = revision_of(found, record);
    return found;
}

storage::Lookup LongRun::find_in_view(ByteView key, mvcc::Record& record) {
    // Its transaction may have been committed before the view's moment.
    if (undecided_.contains(key)) {
        find_unlocked(key, record);
        reader_.note(outdated_status());
        return storage::Lookup::kMustWait;
    }
    const storage::Lookup found = view_->find(reader_, key, record);
    if (!mvcc::is_page_key(key)) {
        read_.emplace(key, revision_of(found, record));
    }
    return found;
}

storage::Lookup LongRun::find_unlocked(ByteView key, mvcc::Record& record) {
    Callback<bool()> is_written = [this, key] {
        return place_.group.shard().ledger().parts.is_written(key);
    };
    if (is_written()) {
        reader_.wait_while(std::move(is_written), LockQueue::kTimeout, mvcc::locked_status());
    }
    return reader_.find(key, record);
}

std::optional<mvcc::ScanPage> LongRun::scan(const mvcc::ScanRequest& request) {
    if (view_ && !undecided_.empty()) {
        mvcc::Record record;
        find_in_view(*undecided_.begin(), record);
        return std::nullopt;
    }
    if (!view_ && !lock_all()) {
        return std::nullopt;
    }
    std::optional<mvcc::ScanPage> page =
        view_ ? view_->scan(reader_, request) : reader_.scan(request);
    if (page && !listed_revision_) {
        listed_revision_ = page->revision;
    }
    return page;
}

bool LongRun::keep_running(std::uint64_t steps) {
    const std::uint64_t yield_count = reader_.yield_count();
    if (!reader_.keep_running(steps) || reader_.yield_count() == yield_count) {
        return reader_.failure().ok();
    }
    if (workspace_->byte_count() + held_bytes_ > kSmallRunBytesMax && !take_memory()) {
        return false;
    }
    return !workspace_->has_writes() || leave_view();
}

// Whether the keys that the attempt has read are unchanged.
bool LongRun::validate() {
    for (const auto& [key, revision] : held_.keys) {
        if (revision == kNotRead) {
            continue;
        }
        mvcc::Record record;
        const storage::Lookup found = find_unlocked(key, record);
        if (revision_of(found, record) != revision) {
            reader_.note(outdated_status());
        }
        if (!reader_.keep_running(kStepsOfKey)) {
            return false;
        }
    }
    return true;
}

// ---- locks ----

bool LongRun::begin_locking() {
    needs_locks_ = true;
    if (is_locking_) {
        return true;
    }
    // It holds no lock yet, and the deletion counts as behind only while it advances.
    Callback<bool()> is_behind = [this] {
        return place_.locks.is_deletion_behind();
    };
    if (!reader_.wait_while(std::move(is_behind), Duration::max(), {})) {
        return false;
    }
    Callback<bool()> is_paused = [this] {
        return place_.env.clock.now() < place_.all.locking_resumes;
    };
    if (!reader_.wait_while(std::move(is_paused), LockQueue::kTimeout, busy_status())) {
        return false;
    }
    place_.locks.add_program(&held_);
    is_locking_ = true;
    return true;
}

// From now on the attempt reads the newest records, under locks.
bool LongRun::leave_view() {
    if (!view_) {
        return true;
    }
    view_.reset();
    needs_all_keys_ = listed_revision_.has_value();
    if (!begin_locking()) {
        return false;
    }
    while (!read_.empty()) {
        if (!wait_for_holder({.key = read_.begin()->first})) {
            return false;
        }
        held_.keys.insert(read_.extract(read_.begin()));
        reader_.keep_running(kStepsOfKey);
    }
    if (needs_all_keys_ ? !lock_all() : !reader_.await(place_.host.wait_for_proposed())) {
        return false;
    }
    if (listed_revision_ && *listed_revision_ != place_.group.revision()) {
        return reader_.note(outdated_status());
    }
    return validate();
}

// Afterwards only a transaction that is prepared already can change the key.
bool LongRun::lock(ByteView key) {
    const bool is_new = !held_.covers({.key = key});
    if (is_new && !wait_for_holder({.key = key})) {
        return false;
    }
    held_.keys.emplace(key, kNotRead);
    if (!is_new) {
        return true;
    }
    if (!wait_for_transactions({.conditions = {{.key = key, .condition = {}}}})) {
        return false;
    }
    if (!place_.host.may_be_pending(key)) {
        return true;
    }
    return ++wait_count_ > kKeyWaitsMax ? lock_all()
                                        : reader_.await(place_.host.wait_for_proposed());
}

bool LongRun::lock_all() {
    if (held_.has_all) {
        return true;
    }
    needs_all_keys_ = true;
    if (!begin_locking() || !wait_for_holder(kAllKeys)) {
        return false;
    }
    held_.has_all = true;
    return wait_for_transactions(
               {.conditions = {{.condition = {.kind = mvcc::ConditionKind::kShardRevision}}}}) &&
           reader_.await(place_.host.wait_for_proposed());
}

// Returns: true once no other program is in the way. It gives up its locks for an older one.
bool LongRun::wait_for_holder(const txn::Claim& claim) {
    const ProgramLocks& locks = place_.locks.programs();
    if (locks.find_holder(claim, &held_) == nullptr) {
        return reader_.failure().ok();
    }
    const bool holds_any = !held_.keys.empty() || place_.all.large_number == held_.number;
    Callback<bool()> may_wait = [&] {
        const HeldKeys* const holder = locks.find_holder(claim, &held_);
        return holder != nullptr && (!holds_any || holder->number > held_.number);
    };
    if (!reader_.wait_while(std::move(may_wait), LockQueue::kTimeout, busy_status())) {
        return false;
    }
    if (locks.find_holder(claim, &held_) == nullptr) {
        return true;
    }
    is_blocked_ = [&locks, key = Bytes(claim.key), is_range = claim.is_range] {
        return locks.find_holder({.key = key, .is_range = is_range}) != nullptr;
    };
    release();
    return reader_.note(outdated_status());
}

bool LongRun::wait_for_transactions(const mvcc::Command& command) {
    Callback<bool()> is_locked = [this, &command] {
        return place_.locks.is_locked(command);
    };
    return !is_locked() ||
           reader_.wait_while(std::move(is_locked), LockQueue::kTimeout, mvcc::locked_status());
}

// Like a lock, except that the wait has no limit: no key of a client is in the way.
bool LongRun::take_memory() {
    std::uint64_t& owner = place_.all.large_number;
    if (owner == held_.number) {
        return true;
    }
    Callback<bool()> may_wait = [this, &owner] {
        return owner != 0 && (!is_locking_ || owner > held_.number);
    };
    if (!reader_.wait_while(std::move(may_wait), Duration::max(), {})) {
        return false;
    }
    if (owner != 0) {
        release();
        if (reader_.wait_while([&owner] { return owner != 0; }, Duration::max(), {})) {
            owner = held_.number;
        }
        return reader_.note(outdated_status());
    }
    owner = held_.number;
    return true;
}

void LongRun::release() {
    LongRuns& all = place_.all;
    all.large_number = all.large_number == held_.number ? 0 : all.large_number;
    if (!std::exchange(is_locking_, false)) {
        return;
    }
    if (std::exchange(all.has_refused_batch, false)) {
        all.locking_resumes = place_.env.clock.now() + kLockingPause;
    }
    place_.locks.remove_program(&held_);
    held_.keys.clear();
    held_.has_all = false;
}

// ---- stages ----

mvcc::PageStream* LongRun::open_stream(ByteView owner) {
    // The pages of a key that only a link may write would never be deleted.
    if (!reader_.note(place_.group.shard().ledger().links.check_write(owner, /*record=*/nullptr)) ||
        !leave_view()) {
        return nullptr;
    }
    if (!stream_) {
        stream_.emplace([this](const mvcc::Command& stage) { return log_stage(stage); });
    }
    return &*stream_;
}

bool LongRun::log_stage(const mvcc::Command& stage) {
    KVSTORE_ASSERT(!view_);
    if (listed_revision_) {
        listed_revision_ = listed_revision_->next();
    }
    return reader_.failure().ok() &&
           reader_.await(propose_stage(&place_.host, &place_.env.scheduler, &stage));
}

// In the command's own entry, every replica would hold them several times.
bool LongRun::stage_if_large(ByteView replies) {
    // A delete of all keys would take the pages too.
    if (replies.size() <= kUnstagedRepliesBytesMax || plan_.command.operations.empty() ||
        workspace_->has_erased_all() || !place_.group.shard().allows(kLongProgramLevel)) {
        return true;
    }
    const Bytes owner = mvcc::owner_of(plan_.command.operations.front().key);
    if (owner.size() > mvcc::kCollectionKeyBytesMax ||
        !place_.group.shard().ledger().links.check_write(owner, /*record=*/nullptr).ok()) {
        return true;
    }
    const std::uint64_t id = std::max<std::uint64_t>(place_.env.entropy.next(), 1);
    std::optional<Bytes> note = stage_replies(
        replies, owner, id, [this](const mvcc::Command& stage) { return log_stage(stage); });
    replies_note_ = std::move(note).value_or(Bytes());
    return !replies_note_.empty();
}

// If this fails, the markers expire later.
void LongRun::abandon_stages() {
    if (stream_ && place_.host.check().ok()) {
        for (const Bytes& marker : stream_->markers()) {
            static_cast<void>(
                place_.host.propose(mvcc::PageStream::abandon(marker), /*proposal=*/nullptr));
        }
    }
    stream_.reset();
}

}  // namespace kvstore::replication
