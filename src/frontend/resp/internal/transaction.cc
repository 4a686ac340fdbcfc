#include "frontend/resp/internal/transaction.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"
#include "frontend/resp/internal/hub.h"
#include "redis/program_run.h"

namespace kvstore::resp {

void WatchedKey::add_conditions(mvcc::Command& command) const {
    using enum mvcc::ConditionKind;
    const auto add = [&](mvcc::ConditionKind kind, Revision revision) {
        command.conditions.push_back(
            {.key = key, .condition = {.kind = kind, .revision = revision}});
    };
    if (state.is_counted()) {
        add(kCreateRevision, create_revision);
        add(kVersionCount, Revision(version_count));
    } else {
        add(state.is_missing_since() ? kMissingSince : kModRevision, state.revision());
    }
}

// ---- queue ----

void TransactionQueue::add(const CommandSpec& spec, Arguments arguments) {
    TransactionStep& step = steps_.emplace_back();
    step.spec = &spec;
    step.arguments.assign(arguments);
    has_keys_ = has_keys_ || spec.kind == CommandKind::kWrite ||
                (spec.kind == CommandKind::kRead && spec.keys.has_any());
    flags_ |= spec.has(kFlagMovesPages) ? spec.flags & ~kFlagProgram : spec.flags;
    byte_count_ += step.arguments.byte_count() + sizeof(TransactionStep);
}

void TransactionQueue::watch(kv::KeyspaceHandle keyspace,
                             ByteView key,
                             const mvcc::Record* record) {
    if (watches(*keyspace, key)) {
        return;  // the first look counts
    }
    watched_bytes_ += key.size() + sizeof(WatchedKey);
    watched_places_.emplace(hash64(key), watched_.size());
    watched_.push_back({.keyspace = std::move(keyspace),
                        .key = Bytes(key),
                        .state = redis::WatchedState::of(record)});
    if (record != nullptr) {
        watched_.back().create_revision = record->create_revision;
        watched_.back().version_count = record->version_count;
    }
}

bool TransactionQueue::watches(const kv::Keyspace& keyspace, ByteView key) const {
    const auto [first, last] = watched_places_.equal_range(hash64(key));
    return std::any_of(first, last, [&](const auto& place) {
        const WatchedKey& watched = watched_[place.second];
        return watched.keyspace.get() == &keyspace && watched.key == key;
    });
}

bool TransactionQueue::may_span_shards(const kv::Keyspace& keyspace) const {
    // The shards may split before it is proposed.
    if (keyspace.has_closing_shard()) {
        return true;
    }
    if (keyspace.shards().size() <= 1) {
        return false;
    }
    const kv::KeyspaceShard* shard = nullptr;
    const auto is_elsewhere = [&](ByteView key) {
        shard = shard != nullptr ? shard : keyspace.shard_of(key).get();
        return !shard->contains(key);
    };
    for (const TransactionStep& step : steps_) {
        if (step.spec->kind == CommandKind::kWrite && step.spec->keys.first == 0) {
            return true;  // it writes all keys
        }
        const Arguments arguments = step.arguments.views();
        const redis::KeyPositions positions(*step.spec, arguments);
        for (std::size_t i = 0; i < positions.count(); ++i) {
            if (is_elsewhere(arguments[positions.at(i)])) {
                return true;
            }
        }
    }
    return std::ranges::any_of(watched_, [&](const WatchedKey& watched) {
        return watched.keyspace.get() == &keyspace && is_elsewhere(watched.key);
    });
}

bool TransactionQueue::reaches_beyond(const kv::Keyspace& keyspace) const {
    const auto is_beyond = [&keyspace](const WatchedKey& watched) {
        return watched.keyspace.get() != &keyspace;
    };
    const auto flushes_all = [](const TransactionStep& step) {
        return step.spec->permission == Permission::kAllDatabases;
    };
    return std::ranges::any_of(watched_, is_beyond) || std::ranges::any_of(steps_, flushes_all);
}

// A program counts by reading all keys, so a count that no write follows does not ask for one.
bool TransactionQueue::has_listing() const {
    bool has_count = false;
    return is_unordered() && std::ranges::any_of(steps_, [&has_count](const TransactionStep& step) {
               const CommandSpec& spec = *step.spec;
               has_count = has_count || spec.permission == Permission::kAllKeyNames;
               return (spec.permission == Permission::kKeyNames && !spec.keys.has_any()) ||
                      (has_count && spec.kind == CommandKind::kWrite);
           });
}

void TransactionQueue::list_in_program() {
    for (TransactionStep& step : steps_) {
        step.lists_in_program = step.spec->permission == Permission::kKeyNames;
    }
}

const CommandSpec* TransactionQueue::find_plain_write() const {
    const auto found = std::ranges::find_if(steps_, [](const TransactionStep& step) {
        return step.spec->kind == CommandKind::kWrite && !step.belongs_to_program();
    });
    return found != steps_.end() ? found->spec : nullptr;
}

void TransactionQueue::close() {
    is_open_ = is_spoiled_ = has_keys_ = false;
    flags_ = 0;
    byte_count_ = 0;
    if (!steps_.empty()) {
        steps_ = std::deque<TransactionStep>();
    }
    unwatch();
}

void TransactionQueue::unwatch() {
    watched_ = std::vector<WatchedKey>();
    watched_places_.clear();
    watched_bytes_ = 0;
    watch_refusal_ = {};
}

// ---- as a program ----

bool TransactionStep::belongs_to_program() const {
    return redis::runs_in_programs(*spec) &&
           (spec->keys.has_any() || spec->permission == Permission::kKeys ||
            spec->permission == Permission::kAllKeyNames || lists_in_program);
}

ProgramRoute route_of(const kv::Keyspace& keyspace,
                      const std::deque<TransactionStep>& steps,
                      const std::vector<WatchedKey>& watched) {
    ProgramRoute route{.keyspace = keyspace};
    for (const TransactionStep& step : steps) {
        if (step.belongs_to_program()) {
            route.add(*step.spec, step.arguments.views());
        }
    }
    route.has_read = !route.may_write;
    for (const WatchedKey& key : watched) {
        if (key.keyspace.get() == &keyspace) {
            route.add(key.key);
        }
    }
    return route;
}

ProgramRoute route_of_write(Session& session, const CommandSpec& spec, Arguments arguments) {
    const kv::Keyspace& keyspace = *session.keyspace();
    if (spec.has(kFlagEndsMulti)) {
        return route_of(keyspace, session.transaction().steps(), session.transaction().watched());
    }
    ProgramRoute route{.keyspace = keyspace};
    route.add(spec, arguments);
    return route;
}

std::size_t Transaction::take_program_reply(std::size_t from, ByteView reply) {
    while (from < steps_.size() && !steps_[from].belongs_to_program()) {
        ++from;
    }
    if (from < steps_.size()) {
        steps_[from].reply = reply;
        hub_.count_call(*steps_[from].spec);
        note_done(steps_[from]);
    }
    return from + 1;
}

// ---- plan ----

Outcome TransactionStep::run(Session& session,
                             redis::Protocol protocol,
                             redis::ErrorCounter* errors) {
    Call call(
        session.hub().executor(), session, *spec, arguments.views(), {reply, protocol, errors});
    call.use_step(this);
    call.use_loaded(records, began);
    return call.run();
}

void TransactionStep::plan(const mvcc::Operation& operation,
                           const redis::Finisher& how,
                           std::int64_t with_number) {
    command->operations.push_back(operation);
    ++operation_count;
    finisher = &how;
    number = with_number;
}

Transaction::Transaction(Hub& hub, Session& session, TransactionQueue& queue, bool is_program)
    : hub_(hub),
      keyspace_(session.keyspace()),
      request_(session.request()),
      caller_(session.reads().caller),
      protocol_(session.client().protocol),
      began_(hub.env().clock.now()),
      watched_(queue.take_watched()),
      queued_bytes_(queue.byte_count()),
      has_keys_(queue.has_keys()),
      is_unordered_(queue.is_unordered()),
      has_writes_(queue.has_writes()),
      is_program_(is_program) {
    queue.move_steps_to(steps_);
}

Transaction::Comparison Transaction::compare_elsewhere(const kv::CallContext& context) const {
    bool must_load = false;
    for (const WatchedKey& watched : watched_) {
        if (watched.keyspace == keyspace_) {
            continue;
        }
        if (watched.state.is_missing_since()) {
            must_load = true;
            continue;
        }
        mvcc::Record record;
        const kv::Lookup found =
            hub_.access().find_newest(context, *watched.keyspace, watched.key, &record);
        if (found == kv::Lookup::kMustWait) {
            must_load = true;
            continue;
        }
        if (!watched.state.matches(found == kv::Lookup::kFound ? &record : nullptr)) {
            return Comparison::kChanged;
        }
    }
    return must_load ? Comparison::kMustWait : Comparison::kSame;
}

void Transaction::plan(Session& session) {
    for (const WatchedKey& watched : watched_) {
        if (watched.keyspace == keyspace_) {
            watched.add_conditions(command_);
        }
    }
    command_.operations.reserve(steps_.size());
    for (TransactionStep& step : steps_) {
        plan_step(session, step);
    }
}

void Transaction::plan_step(Session& session, TransactionStep& step) {
    step.command = &command_;
    step.first_operation = command_.operations.size();
    if (step.spec->kind != CommandKind::kWrite) {
        plan_reads(session, step);
        return;
    }
    const Outcome outcome = step.run(session, protocol_, &hub_);
    KVSTORE_ASSERT(outcome == Outcome::kReplied || outcome == Outcome::kSubmitted);
    step.is_done = outcome == Outcome::kReplied;
    has_awaited_ = has_awaited_ || step.awaited != nullptr;
    hub_.count_call(*step.spec);
    hub_.count_if_failed(*step.spec, step.reply);
}

void Transaction::plan_reads(Session& session, TransactionStep& step) {
    const Arguments arguments = step.arguments.views();
    const redis::KeyPositions positions(*step.spec, arguments);
    const bool reads = step.spec->kind == CommandKind::kRead;
    const bool only_lists = step.spec->read_verb() == security::Verb::kList;
    for (std::size_t i = 0; reads && i < positions.count(); ++i) {
        command_.operations.push_back({.kind = mvcc::OperationKind::kGet,
                                       .only_lists = only_lists,
                                       .key = arguments[positions.at(i)]});
    }
    // What reads no key runs when the operation before it was done. Where there is none, one that
    // does nothing is put in its place. A client that may only write is not refused for a PING.
    if (command_.operations.empty() && has_keys_ &&
        (step.spec->has(kFlagReadonly) ||
         hub_.access().authorizer().may(
             session.reads(), security::Verb::kRead, keyspace_->info().name, first_key()))) {
        command_.operations.push_back(
            {.kind = mvcc::OperationKind::kGet, .only_lists = true, .key = first_key()});
    }
    step.operation_count = command_.operations.size() - step.first_operation;
}

// Some key of the transaction: what reads it goes to the shard of the others.
ByteView Transaction::first_key() const {
    for (const mvcc::KeyCondition& condition : command_.conditions) {
        return condition.key;
    }
    for (const TransactionStep& step : steps_) {
        const Arguments arguments = step.arguments.views();
        const redis::KeyPositions positions(*step.spec, arguments);
        if (positions.count() > 0) {
            return arguments[positions.at(0)];
        }
    }
    return {};
}

// ---- outcome ----

void Transaction::on_operation(Session* session,
                               std::size_t at,
                               const mvcc::OperationResult& result) {
    if (session == nullptr) {
        return;
    }
    run_steps_without_operations(*session);
    if (session->is_evicted()) {
        return;
    }
    TransactionStep& step = steps_[next_step_];
    const bool is_last = at + 1 == step.first_operation + step.operation_count;
    if (step.finisher != nullptr) {
        redis::Answer answer{.reply = ReplyWriter(step.reply, protocol_, &hub_),
                             .number = step.number};
        hub_.count_lookup(*step.finisher, result);
        step.finisher->finish(answer, at - step.first_operation, result);
        if (is_last && step.finisher->on_end != nullptr) {
            step.finisher->on_end(answer, true);
        }
        step.number = answer.number;
    } else {
        take_record(step, result);
        if (is_last) {
            run_step(*session, step);
        }
    }
    if (is_last) {
        note_done(step);
        ++next_step_;
        run_steps_without_operations(*session);
    }
}

// A single record is shown where it is; of several, the first must outlast its callback.
void Transaction::take_record(TransactionStep& step, const mvcc::OperationResult& result) {
    step.began = began_;
    redis::LoadedRecord& record = step.records.emplace_back(result.previous);
    if (record && step.operation_count > 1) {
        const Bytes& kept = step.values.emplace_front(result.previous->value);
        record->value = kept;
        reply_bytes_ += kept.size();
        charge();
    }
}

void Transaction::run_steps_without_operations(Session& session) {
    while (!session.is_evicted() && next_step_ < steps_.size() &&
           steps_[next_step_].operation_count == 0) {
        TransactionStep& step = steps_[next_step_++];
        if (!step.is_done) {
            run_step(session, step);
            note_done(step);
        }
    }
}

void Transaction::run_step(Session& session, TransactionStep& step) {
    if (is_program_ && step.belongs_to_program()) {
        ReplyWriter(step.reply, protocol_, &hub_).error("ERR the leader sent no reply");
    } else if (step.awaited == nullptr) {
        step.run(session, protocol_, &hub_);
        hub_.count_call(*step.spec);
    }
    has_awaited_ = has_awaited_ || step.awaited != nullptr;
}

void Transaction::note_done(TransactionStep& step) {
    step.is_done = true;
    hub_.count_if_failed(*step.spec, step.reply);
    for (const Bytes& value : step.values) {
        reply_bytes_ -= value.size();
    }
    step.records.clear();
    step.values.clear();
    count_reply(step);
}

void Transaction::on_end(Session* session, bool conditions_held) {
    has_ended_ = true;
    conditions_held_ = conditions_held;
    if (conditions_held && session != nullptr) {
        run_steps_without_operations(*session);
    }
}

void Transaction::write_reply(ReplyWriter& reply) {
    if (!conditions_held_) {
        reply.null_array();
        return;
    }
    if (slot_->listener() == nullptr) {
        return;
    }
    reply.array(steps_.size());
    reply.bytes().reserve(reply.bytes().size() + std::exchange(reply_bytes_, 0));
    for (TransactionStep& step : steps_) {
        reply.raw(step.reply);
        Bytes().swap(step.reply);
    }
}

// ---- memory ----

void Transaction::attach(Slot& slot) {
    slot_ = &slot;
    charge();
}

void Transaction::count_reply(TransactionStep& step) {
    if (slot_->listener() == nullptr) {
        Bytes().swap(step.reply);
    }
    reply_bytes_ += step.reply.size();
    charge();
}

void Transaction::charge() {
    if (Session* const session = slot_->listener()) {
        session->pipeline().hold(*slot_, byte_count());
    }
}

}  // namespace kvstore::resp
