#include "storage/wal/internal/log.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/landmark.h"
#include "base/log.h"
#include "env/device_failure.h"
#include "storage/planted_bugs.h"
#include "storage/wal/internal/record_cipher.h"

namespace kvstore::storage {
namespace {

// What stays free in the last segment of a full disk for states, which are tiny and must go on:
// without them a group can elect no leader.
constexpr std::uint64_t kStateRoomBytes = 64U << 10U;

// Each group has a place in every checkpoint, and a checkpoint is one record.
constexpr std::size_t kGroupCountMax = kCheckpointBytesMax / kCheckpointGroupBytesMax;

// Beyond so many times `buffer_bytes_max`, appends are refused even if nobody asks is_backed_up().
constexpr std::uint64_t kBufferHardFactor = 4;

// By how much at once a segment grows when the next is not ready in time.
constexpr std::uint64_t kGrowthBytes = 256U << 10U;

}  // namespace

std::size_t wal_groups_max() {
    return kGroupCountMax;
}

Log::Log(Parts parts)
    : TurnEndHook(WithGuests::kAfter),
      env_(parts.env),
      options_(parts.options),
      pool_(std::move(parts.pool)),
      ledger_(std::move(parts.ledger)),
      current_(std::move(parts.current)),
      end_(parts.end),
      gate_(parts.env->scheduler),
      not_writing_(parts.env->scheduler),
      space_asked_(parts.env->scheduler) {
    not_writing_.set();
    begin_gathering();
}

Log::~Log() {
    KVSTORE_ASSERT(gate_.is_closing() && gate_.count() == 0);
}

async::Task<Status> Log::start() {
    Status written;
    auto grown = co_await grow(&current_, checkpoint().size());
    if (!grown.ok()) {
        written = grown.status();
    } else if (*grown == Room::kDiskFull) {
        written = Status(Code::kDiskFull, "the disk has no space for the log's first record");
    } else {
        written = co_await write_checkpoint();
    }
    if (!written.ok()) {
        fail(written);
    }
    co_return written;
}

// ---- gathering ----

Status Log::check_open() const {
    if (!failure_.ok()) {
        return {Code::kUnavailable, "the log has failed: " + std::string(failure_.message())};
    }
    if (is_stopping_) {
        return {Code::kUnavailable, "the log is stopping"};
    }
    return {};
}

Status Log::check_room(const Fill& fill, std::uint64_t bytes) {
    if (fill.gathered > fill.gathered_max * kBufferHardFactor) {
        return {Code::kUnavailable, "the log has too many pending writes"};
    }
    if (fill.is_stalled) {
        return {Code::kDiskFull, "the disk has no space for the log's pending writes"};
    }
    if (bytes > fill.room) {
        return {Code::kDiskFull, "the disk has no space for another log segment"};
    }
    return {};
}

std::uint64_t Log::room() const {
    if (!is_disk_full_ || next_) {
        return UINT64_MAX;
    }
    const std::uint64_t in_flight = is_writing_ ? writing_.buffer.size() : 0;
    const std::uint64_t taken = current_.offset + in_flight + full_bytes_ + filling_.buffer.size() +
                                kStateRoomBytes + kDirectAlignment;
    return current_.capacity - std::min(taken, current_.capacity);
}

Result<Log::Member*> Log::enter(WalClient& client, GroupId group) {
    const auto found = members_.find(group);
    if (found != members_.end()) {
        Member& member = found->second;
        if (member.life == 0) {
            member = Member();
            member.life = next_life_++;
        }
        member.client = &client;
        return &member;
    }
    if (std::max(members_.size(), ledger_.groups().size()) >= kGroupCountMax) {
        return Status(Code::kUnavailable,
                      "a log holds at most " + std::to_string(kGroupCountMax) + " groups");
    }
    Member& member = members_[group];
    member.client = &client;
    member.life = next_life_++;
    if (const auto known = ledger_.find_group(group)) {
        member.last = known->last;
        member.state = known->state;
    }
    return &member;
}

Log::Effect& Log::effect_of(GroupId group, Member& member) {
    if (member.gathering_id != filling_.id) {
        member.gathering_id = filling_.id;
        member.effect_slot = filling_.effects.size();
        filling_.effects.push_back(Effect{.group = group,
                                          .life = member.life,
                                          .last = member.last,
                                          .highest = {},
                                          .state = {},
                                          .start = {}});
    }
    return filling_.effects[member.effect_slot];
}

void Log::begin_gathering() {
    filling_.id = next_gathering_id_++;
    filling_.entry_count = 0;
    filling_.effects.clear();
    filling_.buffer.clear();
    // Only a single huge entry needs more.
    if (trim_timer_ == env::TimerId() || filling_.buffer.capacity() > 2 * kGatheredPayloadMax) {
        filling_.buffer.trim();
    }
}

// A place for one item. Begins another record when this one would grow beyond its bound.
char* Log::place_for(std::size_t bytes_max) {
    if (!filling_.is_empty() && filling_.buffer.payload_size() + bytes_max > kGatheredPayloadMax) {
        full_bytes_ += filling_.buffer.size();
        full_.push_back(std::move(filling_));
        filling_ = Gathering();
        begin_gathering();
    }
    env_->scheduler.at_turn_end(*this, Phase::kSubmit);
    return filling_.buffer.room(bytes_max);
}

Status Log::check_append(std::size_t bytes, std::size_t ahead) const {
    KVSTORE_TRY_OK(check_open());
    KVSTORE_TRY_OK(check_size(bytes));
    return check_room({.gathered = full_bytes_ + filling_.buffer.size(),
                       .gathered_max = options_.buffer_bytes_max,
                       .is_stalled = is_stalled_,
                       .room = room()},
                      bytes + ahead + kEntryHeadBytesMax);
}

Status Log::check_size(std::size_t bytes) {
    if (kEntryHeadBytesMax + bytes > kAppendPayloadMax) {
        return {Code::kTooLarge,
                "the command has " + std::to_string(bytes) + " bytes, but at most " +
                    std::to_string(kAppendPayloadMax - kEntryHeadBytesMax) +
                    " are allowed; divide it into several"};
    }
    return {};
}

Status Log::append(WalClient& client, const LogEntry& entry) {
    KVSTORE_TRY_OK(check_append(entry.data.size(), /*ahead=*/0));
    return gather(client, entry);
}

Status Log::append_accepted(WalClient& client, const LogEntry& entry) {
    KVSTORE_TRY_OK(check_open());
    return gather(client, entry);
}

Status Log::gather(WalClient& client, const LogEntry& entry) {
    KVSTORE_ASSERT(entry.index > Index());
    const std::size_t size = kEntryHeadBytesMax + entry.data.size();
    KVSTORE_TRY(Member * member, enter(client, entry.group));
    KVSTORE_ASSERT(member->last == Index() || entry.index <= member->last.next());

    filling_.buffer.grown(store_entry(place_for(size), entry));
    filling_.entry_count += 1;
    Effect& effect = effect_of(entry.group, *member);
    effect.replaces = effect.replaces || entry.index <= member->last;
    member->last = entry.index;
    effect.last = entry.index;
    effect.highest = std::max(effect.highest, entry.index);
    return {};
}

Status Log::append_state(WalClient& client, const LogState& state) {
    KVSTORE_TRY_OK(check_open());
    KVSTORE_TRY(Member * member, enter(client, state.group));
    filling_.buffer.grown(store_state(place_for(kStateBytesMax), state));
    member->state = state;
    effect_of(state.group, *member).state = state;
    return {};
}

Status Log::append_start(WalClient& client, GroupId group, Term term, Index index) {
    KVSTORE_TRY_OK(check_open());
    KVSTORE_TRY(Member * member, enter(client, group));
    // In one record, with its state: a crash leaves all of it or nothing.
    char* to = place_for(kDropBytesMax + kStateBytesMax + kStartBytesMax);
    Effect& effect = effect_of(group, *member);
    if (index < member->last) {
        // What stands behind `index` was never committed. Nothing would say so before as many
        // entries have been written again, and its segments would stay until then.
        to = store_drop(to, group);
        to = member->state ? store_state(to, *member->state) : to;
        effect.begins_anew = true;
        effect.highest = Index();
        effect.state = member->state;
    }
    filling_.buffer.grown(store_start(to, group, term, index));
    member->last = index;
    effect.start = GroupCheckpoint::Start{.term = term, .index = index};
    effect.last = index;
    return {};
}

Status Log::drop(GroupId group) {
    KVSTORE_TRY_OK(check_open());
    // Until the record is written the ledger still knows the old life, which a new one of the same
    // group must not take for its own.
    members_[group] = Member();
    filling_.buffer.grown(store_drop(place_for(kDropBytesMax), group));
    filling_.effects.push_back(
        Effect{.group = group, .life = 0, .last = {}, .highest = {}, .state = {}, .start = {}});
    return {};
}

bool Log::is_backed_up() const {
    return full_bytes_ + filling_.buffer.payload_size() > options_.buffer_bytes_max;
}

WalStatistics Log::statistics() const {
    WalStatistics statistics = statistics_;
    statistics.segment_count = ledger_.segment_count() + (next_ ? 1 : 0);
    statistics.last_sequence = end_.last;
    statistics.synced_sequence = end_.durable;
    return statistics;
}

// ---- writing ----

void Log::run_at_turn_end() {
    if (!is_writing_ && has_gathered() && failure_.ok() && gate_.try_enter()) {
        is_writing_ = true;
        not_writing_.reset();
        async::spawn(write_next());
    }
}

// Writes the oldest gathering. Requires: is_writing_ was set for it, and the gate entered.
async::Task<void> Log::write_next() {
    const Status written = co_await write_gathered();
    is_writing_ = false;
    not_writing_.set();
    if (!written.ok() && !planted_bug(bugs::kWalRetryAfterFailure)) {
        fail(written);
    }
    if (failure_.ok() && !planted_bug(bugs::kWalAcknowledgeEarly)) {
        acknowledge();
    }
    if (failure_.ok()) {
        if (has_gathered()) {
            env_->scheduler.at_turn_end(*this, Phase::kSubmit);
        }
        prepare_ahead();
        recycle_released();
        start_sync_timer();
        start_quiet_timer();
        watch_folder();
    }
    gate_.leave();
}

async::Task<Status> Log::write_gathered() {
    if (full_.empty()) {
        std::swap(writing_, filling_);
        begin_gathering();
    } else {
        writing_ = std::move(full_.front());
        full_.pop_front();
        full_bytes_ -= writing_.buffer.size();
    }
    auto waited = co_await wait_for_room(writing_.buffer.size());
    KVSTORE_CO_TRY(const Room room, std::move(waited));
    if (room == Room::kDiskFull) {
        discard_unwritten();
        co_return Status();
    }
    if (planted_bug(bugs::kWalAcknowledgeEarly)) {
        acknowledge();
    }
    KVSTORE_CO_TRY_OK(co_await write_record(&writing_.buffer));
    if (writing_.buffer.has_large_record()) [[unlikely]] {
        keep_large_buffers();
    }
    ends_with_mark_ = false;
    last_write_ = env_->clock.now();
    take_effects();
    co_return Status();
}

// A record that finds the disk full is kept, since its groups count on it, and waits; what comes
// after it is refused.
async::Task<Result<Log::Room>> Log::wait_for_room(std::size_t record_size) {
    for (;;) {
        auto made = co_await make_room(record_size);
        KVSTORE_CO_TRY(const Room room, std::move(made));
        if (room == Room::kThere) {
            if (std::exchange(is_stalled_, false)) {
                log_info("the log has disk space again; resuming writes");
                tell_watcher();
            }
            co_return room;
        }
        if (is_stopping_ || !failure_.ok()) {
            co_return room;
        }
        note_disk_full("the disk has no space for a log record");
        if (!std::exchange(is_stalled_, true)) {
            reach(Landmark::kLogStalled);
            tell_watcher();
        }
        retry_later();
        space_asked_.reset();
        co_await space_asked_;
    }
}

// None of it was acknowledged, so recovery finds what it would find after a crash.
void Log::discard_unwritten() {
    KVSTORE_ASSERT(is_stopping_ || !failure_.ok());
    log_warning("the log stops without its unacknowledged writes, because the disk is full");
    full_.clear();
    full_bytes_ = 0;
    filling_ = Gathering();
    begin_gathering();
    writing_ = Gathering();
    writing_.id = durable_write_;  // there is nothing to acknowledge
}

// Goes to the next segment when this one has no room for the record and the next is ready. When it
// is not, this one grows: slower, but nobody waits for a whole segment to be prepared.
async::Task<Result<Log::Room>> Log::make_room(std::size_t record_size) {
    const std::uint64_t size = current_.header.room_for(record_size);
    if ((current_.offset + size > current_.capacity || is_in_old_file()) && next_) {
        auto moved = co_await move_on();
        if (!moved.ok() || *moved == Room::kDiskFull) {
            co_return moved;
        }
    }
    co_return co_await grow(&current_, record_size);
}

async::Task<Result<Log::Room>> Log::move_on() {
    if (end_.durable < end_.last) {
        // A segment begins only when all before it is on the device; so what is missing there
        // was lost, never late.
        KVSTORE_CO_TRY_OK(co_await sync_current());
    }
    // The checkpoint is the first record of its segment: without room for it there is no segment.
    auto grown = co_await grow(&*next_, checkpoint().size());
    if (!grown.ok() || *grown == Room::kDiskFull) {
        co_return grown;
    }
    current_ = *std::move(next_);
    next_.reset();
    ledger_.begin_segment(current_.header.number, GroupLedger::Opening::kCheckpoint);
    KVSTORE_CO_TRY_OK(co_await write_checkpoint());
    co_return Room::kThere;
}

// Gives the segment room for a record before a byte of it is written, so that a full disk is met
// while the log is as it was. Not synced: what makes the record durable does so with the size.
async::Task<Result<Log::Room>> Log::grow(OpenSegment* segment, std::size_t record_size) {
    const std::uint64_t end = segment->offset + segment->header.room_for(record_size);
    if (end <= segment->capacity) {
        co_return Room::kThere;
    }
    // A piece at once; on a disk that has no room for a piece, what the record needs.
    Status grown = co_await pool_->extend(segment, round_up(end, kGrowthBytes));
    if (grown.code() == Code::kDiskFull) {
        grown = co_await pool_->extend(segment, round_up(end, env::kSectorSize));
    }
    if (grown.code() == Code::kDiskFull) {
        co_return Room::kDiskFull;
    }
    KVSTORE_CO_TRY_OK(grown);
    co_return Room::kThere;
}

RecordBuffer Log::checkpoint() const {
    RecordBuffer buffer;
    if (ledger_.groups().empty()) {
        buffer.grown(store_no_groups(buffer.room(1)));
    }
    for (const auto& [group, checkpoint] : ledger_.groups()) {
        buffer.grown(store_checkpoint(buffer.room(kCheckpointGroupBytesMax), checkpoint));
    }
    return buffer;
}

async::Task<Status> Log::write_checkpoint() {
    // Set first: until this record is on the device, the checkpoint before it must stay.
    recycling_waits_for_ = end_.last.next();
    RecordBuffer buffer = checkpoint();
    co_return co_await write_record(&buffer);
}

async::Task<Status> Log::write_record(RecordBuffer* buffer) {
    RecordHeader header;
    header.sequence = end_.last.next();
    header.durable = end_.durable;
    header.previous = end_.checksum;
    const ByteView bytes = finish_record(*buffer, header, current_.header, current_.offset);

    const bool is_durable = options_.durability == Durability::kAlways;
    const std::shared_ptr<env::File> file = current_.file;
    if (is_durable && !planted_bug(bugs::kWalSkipSync)) {
        const MonotonicTime began = env_->clock.now();
        KVSTORE_CO_TRY_OK(co_await file->write_durable(current_.offset, bytes));
        count_sync(began);
    } else {
        KVSTORE_CO_TRY_OK(co_await file->write(current_.offset, bytes));
    }
    KVSTORE_ASSERT(end_.last.next() == header.sequence);
    current_.offset += bytes.size();
    end_.last = header.sequence;
    end_.checksum = header.checksum;
    end_.durable = is_durable ? header.sequence : end_.durable;
    statistics_.record_count += 1;
    statistics_.bytes_written += bytes.size();
    co_return Status();
}

// Brings the ledger to the end of the record that was written.
void Log::take_effects() {
    statistics_.entry_count += writing_.entry_count;
    for (const Effect& effect : writing_.effects) {
        if (effect.life == 0) {
            ledger_.note_drop(effect.group);
            recycling_waits_for_ = end_.last;
            const auto member = members_.find(effect.group);
            if (member != members_.end() && member->second.life == 0) {
                members_.erase(member);
            }
            continue;
        }
        if (effect.begins_anew) {
            ledger_.note_drop(effect.group);
        }
        if (effect.highest > Index()) {
            ledger_.note_entry(effect.group, effect.highest);
        }
        if (effect.replaces || effect.begins_anew) {
            recycling_waits_for_ = end_.last;
        }
        if (effect.state) {
            ledger_.note_state(*effect.state);
        }
        if (effect.start) {
            ledger_.note_start(effect.group, effect.start->term, effect.start->index);
        }
        ledger_.note_last(effect.group, effect.last);
    }
}

void Log::acknowledge() {
    durable_write_ = writing_.id;
    tell_watcher();  // first, so that other cores apply while this one does
    for (const Effect& effect : writing_.effects) {
        const auto member = members_.find(effect.group);
        // The group may have been dropped meanwhile, and even begun again.
        if (member != members_.end() && effect.life != 0 && member->second.life == effect.life) {
            member->second.client->on_durable(effect.last);
        }
    }
}

void Log::tell_watcher() {
    if (watcher_ != nullptr) {
        watcher_->on_log_changed();
    }
}

void Log::fail(const Status& why) {
    if (!failure_.ok()) {
        return;
    }
    failure_ = env::device_failure(why).with_unknown_effect();
    log_error("write-ahead log failed", {{"reason", failure_.to_string()}});
    cancel_timers();
    pool_->stop();
    space_asked_.set();
    if (watcher_ != nullptr) {
        watcher_->on_log_failed(failure_);
    }
    // A client may drop its group while it is told.
    std::vector<GroupId> groups;
    for (const auto& [group, member] : members_) {
        groups.push_back(group);
    }
    std::sort(groups.begin(), groups.end());
    for (const GroupId group : groups) {
        const auto member = members_.find(group);
        if (member != members_.end() && member->second.client != nullptr) {
            member->second.client->on_log_failed(failure_);
        }
    }
}

}  // namespace kvstore::storage
