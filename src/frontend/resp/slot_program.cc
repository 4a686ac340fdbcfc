#include "frontend/resp/slot_program.h"

#include <algorithm>
#include <utility>

#include "crypto/digest.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/command_log/observation.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "redis/channel_permissions.h"
#include "redis/text/large_replies.h"

namespace kvstore::resp {
namespace {

constexpr std::size_t kKeptProgramBytesMax = 4096;
// Once the replies of a run have this size, they are sent or count against the budget for clients.
constexpr std::size_t kUncountedRepliesBytesMax = 16U << 10U;

// A repeat is given the first reply, so one user must not be able to match another's request.
std::uint64_t request_fingerprint(ByteView program, const kv::CallContext& context) {
    redis::ProgramReader reader(program);
    Bytes named = context.caller != nullptr ? context.caller->credential.label() : "";
    while (const std::optional<Arguments> arguments = reader.next()) {
        redis::put_program_command(named, *arguments);
    }
    const Bytes digest = crypto::sha256(named);
    return Decoder(digest).big_endian64();
}

using Writing = kv::ProgramCall::Writing;

Writing writing_of(const CommandSpec& spec) {
    if (spec.has(kFlagWrite)) {
        return Writing::kLikely;
    }
    return spec.has(kFlagScript) && !spec.has(kFlagReadonly) ? Writing::kPossible : Writing::kNever;
}

Writing writing_of(const Slot& slot) {
    if (slot.transaction == nullptr) {
        return writing_of(*slot.spec);
    }
    Writing most = Writing::kNever;
    for (const TransactionStep& step : slot.transaction->steps()) {
        most = std::max(most, writing_of(*step.spec));
    }
    return most;
}

security::Verb key_verb_of(const Slot& slot, Writing writing) {
    if (slot.transaction == nullptr) {
        return slot.spec->key_verb();
    }
    return writing == Writing::kLikely ? security::Verb::kWrite : security::Verb::kRead;
}

}  // namespace

void publish_item(Hub& hub, ByteView item) {
    Decoder from(item);
    const bool is_sharded = from.fixed<std::uint8_t>() != 0;
    const ByteView channel = from.length_prefixed();
    hub.publish_later(is_sharded, channel, from.rest());
}

// ---- the way there ----

Status SlotProgram::begin(Attempt which) {
    is_retry_ = which == Attempt::kRetry;
    is_withdrawn = false;
    program.clear();
    Session& client = *slot_.session;
    const kv::Keyspace& keyspace = *slot_.keyspace;
    redis::ProgramHead head{
        .protocol = slot_.answer.reply.protocol(),
        .is_transaction = slot_.transaction != nullptr,
        .is_in_memory = keyspace.info().options.engine == kv::EngineKind::kMemory,
        .is_retry = is_retry_,
        .is_monitored = hub_.is_observed() && hub_.monitors().has_any(),
        .database = client.client().database};
    runs_alone = false;
    writing = writing_of(slot_);
    if (const Tracker* const tracking = client.tracker()) [[unlikely]] {
        // With watched keys it may begin after later commands, which have their own CLIENT CACHING.
        head.is_tracked = tracking->tracks_reads() ||
                          (slot_.transaction != nullptr && !slot_.transaction->watched().empty());
        change_count_ = hub_.tracking().change_count();
        runs_alone = tracking->mode().is_no_loop;
    }
    Bytes key_permissions;
    Bytes channel_permissions;
    if (access::Access& access = hub_.access(); access.is_guarded()) {
        caller_.caller = client.reads().caller;
        KVSTORE_TRY(
            key_permissions,
            access.authorizer().export_permissions(caller_, keyspace, key_verb_of(slot_, writing)));
        channel_permissions = redis::publish_permissions_of(access, caller_);
        head.key_permissions = key_permissions;
        head.channel_permissions = channel_permissions;
    }
    if (slot_.transaction != nullptr) {
        for (const WatchedKey& watched : slot_.transaction->watched()) {
            if (watched.keyspace == slot_.keyspace) {
                head.watched.emplace_back(watched.key, watched.state);
            }
        }
    }
    redis::put_program_head(program, head);
    sender = client.id();
    session = client.reads().session;
    program_trace = slot_.trace;
    lane.reset();
    follows_lane = 0;
    request = {};
    next_step_ = 0;
    return {};
}

void SlotProgram::add_run(Requests requests) {
    const Bytes head = program;
    program.clear();
    is_run = true;
    for (const Request& one : requests) {
        writing = std::max(writing, writing_of(*one.spec));
        redis::put_run_program(program, head, one.arguments());
    }
}

std::vector<Bytes> SlotProgram::named_keys() const {
    redis::ProgramReader reader(next_program());
    std::vector<Bytes> keys;
    const auto add_key = [&keys](ByteView key) {
        if (key.size() <= mvcc::kKeyBytesMax && !mvcc::is_page_key(key)) {
            keys.emplace_back(key);
        }
    };
    while (const std::optional<Arguments> arguments = reader.next()) {
        const redis::KeyPositions positions(*hub_.commands().find(arguments->front()), *arguments);
        for (std::size_t i = 0; i < positions.count(); ++i) {
            add_key((*arguments)[positions.at(i)]);
        }
    }
    for (const auto& [key, state] : reader.head().watched) {
        add_key(key);
    }
    return keys;
}

std::uint8_t SlotProgram::submit(const kv::ShardHandle& shard) {
    if (request.is_set()) {
        fingerprint = request_fingerprint(program, caller_);
    }
    target_ = shard != nullptr ? shard->id() : ShardId();
    const Status taken =
        shard != nullptr ? hub_.access().submit_program(slot_.keyspace, shard, this) : Status();
    const std::uint8_t its_lane = lane.value_or(0);
    if (shard == nullptr) {
        async::spawn(run_across());
    } else if (!taken.ok()) {
        refuse(taken);
    }
    return its_lane;
}

void SlotProgram::refuse(const Status& why) {
    while (!is_at_last_program()) {
        on_program_failed(why);
        run_begin = static_cast<std::size_t>(next_program().end() - ByteView(program).begin());
    }
    on_program_failed(why);
}

async::Task<void> SlotProgram::run_across() {
    if (attempt_ != nullptr) {
        // The end of the connection may have arrived with the command.
        co_await async::yield(hub_.env().scheduler);
    }
    Result<Bytes> reply = co_await hub_.access().run_program_across(slot_.keyspace, this);
    reply.ok() ? on_reply(*reply, *reply) : on_program_failed(reply.status());
}

async::Task<void> SlotProgram::read(ProgramPlace place) {
    stage_ = std::move(place.stage);
    const std::uint64_t layout = slot_.keyspace->layout();
    if (stage_ != nullptr && stage_->start != nullptr) {
        co_await *stage_->start;
    }
    if (slot_.keyspace->layout() != layout) {
        if (place.previous != nullptr) {
            co_await *place.previous;
        }
        hold_back_next_read(place);
    }
    co_await start_read(std::move(place));
}

// Requires: the previous read has published its position.
void SlotProgram::hold_back_next_read(ProgramPlace& place) {
    if (place.own != nullptr) {
        moved_position_ = std::move(place.own);
    }
    place = {};
}

async::Task<void> SlotProgram::start_read(ProgramPlace place) {
    Status begun = slot_.session != nullptr
                       ? slot_.keyspace->check_not_dropped()
                       : Status(Code::kUnavailable, "the connection has closed");
    begun = begun.ok() ? begin() : begun;
    if (!begun.ok()) {
        place.publish({});
        on_program_failed(begun);
        co_return;
    }
    add(slot_.arguments.views());
    std::vector<Bytes> keys = named_keys();
    kv::ShardHandle shard = slot_.keyspace->shard_of(keys.empty() ? ByteView() : keys[0]);
    if (!std::ranges::all_of(keys, [&shard](const Bytes& key) { return shard->contains(key); })) {
        place.publish({});
        submit(/*shard=*/nullptr);
        co_return;
    }
    co_await read_in_order(std::move(shard), std::move(keys), std::move(place));
}

async::Task<void> SlotProgram::read_in_order(kv::ShardHandle shard,
                                             std::vector<Bytes> keys,
                                             ProgramPlace place) {
    kv::CallContext context = slot_.session->reads();
    const std::shared_ptr<env::ClientAccount> account = slot_.session->account();
    env::ReadLoan loan(account.get());
    context.loan = &loan;
    context.trace = slot_.trace;
    // A session of its own tells which revision this read shows.
    context.session = std::make_shared<kv::SessionToken>(*session);
    Result<std::optional<Bytes>> reply = std::optional<Bytes>();
    // A replica's view would not notice the keys of other shards, or their locks.
    if (!slot_.spec->has(kFlagOtherKeys)) {
        reply = co_await hub_.access().read_program(context, shard, &keys, &program);
    }
    ProgramPosition before;
    if (place.previous != nullptr) {
        before = co_await *place.previous;
    }
    if (before.has_moved) {
        hold_back_next_read(place);
        co_await start_read({});
        co_return;
    }
    const bool is_behind = context.session->seen(shard->id()) < before.revision;
    if (reply.ok() && reply->has_value() && is_behind && !before.lane) {
        context.note_seen(shard->id(), before.revision);
        context.loan = nullptr;  // the next reply takes the place of the first
        reply = co_await hub_.access().read_program(context, shard, &keys, &program);
    }
    const Revision revision = context.session->seen(shard->id());
    if (!reply.ok()) {
        place.publish(before);
        on_program_failed(reply.status());
    } else if (reply->has_value() && !before.lane) {
        session->note(shard->id(), revision);
        place.publish({.revision = revision});
        on_reply(**reply, **reply);
    } else {
        // Programs for such a shard are routed again, and may overtake each other.
        if (shard->is_closing_or_closed()) {
            hold_back_next_read(place);
        }
        position_ = place.own;
        lane = before.lane;
        place.publish({.revision = revision, .lane = submit(shard)});
    }
}

async::Task<Status> SlotProgram::attempt(Attempt which) {
    async::OneShot<Status> outcome(hub_.env().scheduler);
    attempt_ = &outcome;
    Status begun = slot_.keyspace->check_not_dropped();
    begun = begun.ok() ? begin(which) : begun;
    if (begun.ok()) {
        add(slot_.arguments.views());
        ProgramRoute route{.keyspace = *slot_.keyspace};
        route.add(*slot_.spec, slot_.arguments.views());
        submit(route.shard());
    } else {
        on_program_failed(begun);
    }
    co_return co_await outcome;
}

// ---- the way back ----

void SlotProgram::end() {
    if (std::exchange(is_counted, false) && slot_.session != nullptr) {
        slot_.session->pipeline().on_program_done();
    }
    // The slot's next command may fail before begin().
    is_run = false;
    run_begin = 0;
    if (program.capacity() > kKeptProgramBytesMax) {
        Bytes().swap(program);
    }
    session.reset();
    position_.reset();
    if (moved_position_ != nullptr) {
        std::exchange(moved_position_, nullptr)->set({.has_moved = true});
    }
    stage_.reset();
    caller_.caller.reset();
}

void SlotProgram::on_program_failed(const Status& why) {
    // No reply tells which keys were written.
    if (why.effect() == Effect::kUnknown && caller_.caller != nullptr &&
        hub_.access().is_guarded()) {
        for (const Bytes& key : named_keys()) {
            hub_.access().authorizer().audit_use(
                caller_, *slot_.keyspace, security::Verb::kWrite, key);
        }
    }
    if (is_at_last_program()) {
        end();
    }
    attempt_ != nullptr ? std::exchange(attempt_, nullptr)->set(why)
                        : slot_.on_failed_in(target_, why);
}

async::Task<bool> SlotProgram::wait_for_turn() {
    return slot_.wait_for_turn();
}

Tracker* SlotProgram::tracker() const {
    return slot_.session != nullptr ? slot_.session->tracker() : nullptr;
}

void SlotProgram::on_written(ShardId shard, Revision revision) {
    if (tracker() != nullptr) {
        tracker()->note_own_write(shard, revision);
    }
}

void SlotProgram::on_reply(ByteView reply, Bytes& buffer) {
    bool is_answered = false;
    if (slot_.transaction != nullptr) {
        const std::deque<TransactionStep>& steps = slot_.transaction->steps();
        const auto publishes = [](const TransactionStep& step) {
            return step.spec->permission == Permission::kPublish;
        };
        first_publish_ =
            static_cast<std::size_t>(std::ranges::find_if(steps, publishes) - steps.begin());
    }
    const std::size_t earlier_bytes = is_run ? slot_.reply.size() : 0;
    Decoder items(reply);
    while (const auto item = items.at_end() ? std::nullopt : redis::take_item(items)) {
        is_answered = take(item->first, item->second, buffer) || is_answered;
    }
    if (slot_.session != nullptr) {
        slot_.session->pipeline().note_read_size(reply.size());
    }
    if (slot_.transaction != nullptr && !is_answered) {
        end();
        slot_.shard = ShardId();
        slot_.on_command({});
        return;
    }
    if (slot_.reply.size() == earlier_bytes && !is_withdrawn) {
        slot_.answer.reply.status(
            {Code::kCorruption, Effect::kUnknown, "the leader's reply is unreadable"});
    }
    if (is_run && slot_.next_step()) {
        report_replies();
        return;
    }
    end();
    attempt_ != nullptr ? std::exchange(attempt_, nullptr)->set(Status()) : slot_.finish();
}

void SlotProgram::report_replies() {
    if (slot_.reply.size() > kUncountedRepliesBytesMax && slot_.listener() != nullptr) {
        slot_.session->pipeline().on_steps_done(slot_);
    }
}

bool SlotProgram::take(redis::ReplyItem kind, ByteView bytes, Bytes& buffer) {
    // The client has sent one command, however often it is tried.
    if (is_retry_ && redis::is_null_reply(slot_.reply) && kind != redis::ReplyItem::kRetry) {
        return false;
    }
    Decoder from(bytes);
    switch (kind) {
        case redis::ReplyItem::kReply: take_reply(bytes, buffer); return false;
        case redis::ReplyItem::kError: slot_.answer.reply.error(bytes); return true;
        case redis::ReplyItem::kWatchFailed: slot_.answer.reply.null_array(); return true;
        case redis::ReplyItem::kRefused:
        case redis::ReplyItem::kDenied:
        case redis::ReplyItem::kUsed:
            take_permission_item(kind, bytes);
            return kind == redis::ReplyItem::kRefused;
        case redis::ReplyItem::kMoreDenied:
            hub_.access().audit().count_dropped(from.varint());
            return false;
        case redis::ReplyItem::kMessage: take_message(bytes); return false;
        case redis::ReplyItem::kRetry: take_retry(bytes); return false;
        case redis::ReplyItem::kCall: show_to_monitors(hub_, bytes); return false;
        case redis::ReplyItem::kRead:
            if (tracker() != nullptr) {
                tracker()->track_after_read(bytes, change_count_);
            }
            return false;
        case redis::ReplyItem::kLookups:
            hub_.statistics().hits += from.varint();
            hub_.statistics().misses += from.varint();
            return false;
        case redis::ReplyItem::kScript: {
            const ByteView sha = from.length_prefixed();
            const ByteView own = next_program();
            const std::size_t offset = std::min<std::size_t>(from.varint(), own.size());
            const ByteView text = own.substr(offset, from.varint());
            // The first attempt of a request may have had another head.
            if (hub_.scripts().texts().find(sha) == nullptr && script::sha1_hex(text) == sha) {
                hub_.scripts().texts().add(sha, text);
            }
            return false;
        }
    }
    return false;
}

void SlotProgram::take_permission_item(redis::ReplyItem kind, ByteView bytes) {
    Decoder from(bytes);
    const auto verb = from.fixed<security::Verb>();
    access::Access& access = hub_.access();
    Status why(Code::kPermissionDenied, "permission denied");
    if (access.is_guarded() && kind == redis::ReplyItem::kUsed) {
        access.authorizer().audit_use(
            caller_, *slot_.keyspace, std::min(verb, security::Verb::kOperate), from.rest());
    } else if (access.is_guarded()) {
        why = deny_request(access, caller_, *slot_.keyspace, {.verb = verb, .key = from.rest()});
    }
    if (kind == redis::ReplyItem::kRefused) {
        slot_.answer.reply.status(why);
    }
}

void SlotProgram::take_message(ByteView item) {
    if (slot_.transaction != nullptr && next_step_ > 0) {
        std::deque<TransactionStep>& steps = slot_.transaction->steps();
        const auto step =
            steps.begin() + static_cast<std::ptrdiff_t>(std::min(next_step_, steps.size()) - 1);
        if (static_cast<std::size_t>(step - steps.begin()) > first_publish_) {
            step->messages.emplace_back(item);
            return;
        }
    }
    publish_item(hub_, item);
}

void SlotProgram::take_retry(ByteView item) {
    const std::optional<std::vector<ByteView>> arguments = redis::decode_program_command(item);
    if (attempt_ != nullptr && arguments && arguments->size() == slot_.arguments.views().size() &&
        hub_.commands().find(arguments->front()) == slot_.spec) {
        slot_.arguments.assign(*arguments);
    }
}

void SlotProgram::take_reply(ByteView reply, Bytes& buffer) {
    if (reply.starts_with('-')) {
        hub_.count_error(reply.substr(1, reply.find('\r') - 1), Code::kInvalidArgument);
    }
    if (slot_.transaction != nullptr) {
        next_step_ = slot_.transaction->take_program_reply(next_step_, reply);
    } else if (!is_run) {
        slot_.reply.clear();
        redis::move_part(buffer, reply, slot_.reply);
    } else if (slot_.listener() != nullptr || reply.size() <= kUncountedRepliesBytesMax) {
        redis::move_part(buffer, reply, slot_.reply);
    } else {
        slot_.reply.push_back('+');  // no client reads it, so only its kind matters
    }
}

}  // namespace kvstore::resp
