#include "frontend/resp/internal/hub.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "base/parse.h"
#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/internal/command_log/sampling.h"
#include "frontend/resp/library_changes.h"
#include "frontend/resp/single_command.h"

namespace kvstore::resp {
namespace {

// What the pool keeps; more is freed.
constexpr std::size_t kFreeSlotsMax = 16'384;
constexpr std::size_t kKeptReplyBytesMax = 4096;
constexpr std::size_t kFreeReadRunsMax = 64;
constexpr std::size_t kKeptReadRunBytesMax = 14U << 10U;  // below ClientBudget::kExemptBytes

// Beyond this, error codes are counted under one name: they come from clients' input nowhere, but a
// map without a bound is not worth the trust.
constexpr std::size_t kErrorCodesMax = 128;

// The tracking tables of all cores together may take this fraction, beside the budget.
constexpr std::size_t kTrackingShareOfBudget = 4;

// Tells a client that there are too many, and closes.
class Refusal final : public env::ConnectionHandler {
public:
    void on_input(env::Connection& connection) override {
        connection.consume(connection.input().size());
    }
    void on_closed(env::Connection& /*connection*/, const Status& /*reason*/) override {}
};

std::set<std::size_t> hashes_of(const Notifications::Index& index) {
    std::set<std::size_t> hashes;
    for (const auto& [name, sessions] : index) {
        hashes.insert(std::hash<Bytes>()(name));
    }
    return hashes;
}

}  // namespace

Hub::Hub(redis::Executor& executor,
         env::ClientBudget& budget,
         Options options,
         metrics::Registry& registry,
         const Hub* home)
    : executor_(executor),
      access_(executor.access()),
      commands_(executor.commands()),
      listening_(access_.authenticator().add_listener(this)),
      budget_(budget),
      options_(std::move(options)),
      configuration_(options_, access_.limits()),
      notifications_(access_, options_.databases, options_.keyspace_events),
      tracking_(access_, budget.bytes_max() / kTrackingShareOfBudget / access_.env().cores.count()),
      publisher_(*this, registry),
      delivery_(access_, notifications_, registry),
      assembly_(home != nullptr ? home->assembly_
                                : std::make_shared<Assembly>(access_.env(), access_.now_ms())),
      idle_(access_.env().scheduler),
      command_statistics_(commands().all().size()),
      started_ms_(turn_ms()),
      meter_(access_.env(), registry, access_.options().tracer, "resp"),
      commands_total_(registry.add_counter("kvstore_resp_commands_total",
                                           "Commands accepted from Redis clients.")),
      writes_total_(kv::add_writes_counter(registry)),
      errors_total_(registry.add_counter("kvstore_resp_errors_total",
                                         "Error replies sent to Redis clients.")),
      connections_total_(registry.add_counter("kvstore_resp_connections_total",
                                              "Redis client connections accepted since startup.")),
      connections_open_(
          registry.add_gauge("kvstore_resp_connections_open", "Open Redis client connections.")) {
    assembly_->hubs[env().cores.self().value()] = this;
    executor_.use_subscriber_counter([&delivery = delivery_](bool is_sharded, ByteView channel) {
        return delivery.count_receivers(is_sharded, channel);
    });
    update_stream_block();
    access_.set_keyspace_listener([this] { on_keyspaces_changed(); });
    on_keyspaces_changed();
    access_.activity().add_meter(meter_);
    slow_log_.limit_count(configuration_.number(kSlowLogLengthParameter));
    KVSTORE_ASSERT(options_.all_nodes != nullptr);
    if (home == nullptr) {
        serve_broadcasts(*this);
    }
    // A pipeline whose replies are read stays far below the budget.
    options_.waiting_bytes_max = std::min(options_.waiting_bytes_max, budget.bytes_max() / 8);
    constexpr std::size_t kRunIdDigits = 40;
    while (run_id_.size() < kRunIdDigits) {
        run_id_ += "0123456789abcdef"[random() % 16];
    }
}

Hub::~Hub() {
    KVSTORE_ASSERT(first_session_ == nullptr);
    KVSTORE_ASSERT(taken_slot_count_ == 0);
    executor_.use_subscriber_counter({});
    while (free_slots_ != nullptr) {
        delete std::exchange(free_slots_, free_slots_->next);
    }
}

std::unique_ptr<env::ConnectionHandler> Hub::accept(env::Connection& connection) {
    if (is_stopping_) {
        return nullptr;
    }
    ++statistics_.connections;
    connections_total_.add();
    if (!assembly_->connections.try_add(options_.connections_max)) {
        ++statistics_.rejected_connections;
        connection.output().append("-ERR max number of clients reached\r\n");
        connection.flush_later();
        connection.close(env::Connection::CloseMode::kAfterFlush);
        return std::make_unique<Refusal>();
    }
    return add_session(connection, ++assembly_->last_session_id);
}

Result<std::unique_ptr<Session>> Hub::open_session(env::Connection& connection) {
    if (is_stopping_) {
        return kv::stopping_status();
    }
    if (!assembly_->connections.try_add(options_.connections_max)) {
        return Status(Code::kOverloaded, "the node has its maximum number of Redis clients");
    }
    return add_session(connection, ++assembly_->last_session_id);
}

std::unique_ptr<Session> Hub::add_session(env::Connection& connection, std::uint64_t id) {
    auto session = std::make_unique<Session>(*this, connection, id);
    session->next = first_session_;
    if (first_session_ != nullptr) {
        first_session_->previous = session.get();
    }
    first_session_ = session.get();
    ++session_count_;
    connections_open_.set(static_cast<std::int64_t>(session_count_));
    return session;
}

void Hub::remove(Session& session) {
    monitors().remove(session);
    if (session.previous != nullptr) {
        session.previous->next = session.next;
    } else {
        first_session_ = session.next;
    }
    if (session.next != nullptr) {
        session.next->previous = session.previous;
    }
    --session_count_;
    if (!session.has_moved()) {
        assembly_->connections.remove();
    }
    connections_open_.set(static_cast<std::int64_t>(session_count_));
    if (session.is_resume_due) {
        std::erase(to_resume_, &session);
    }
    note_idle();
}

async::Task<void> Hub::stop() {
    is_stopping_ = true;
    access_.authenticator().remove_listener(listening_);
    access_.set_keyspace_listener({});
    notifications_.end_feeds();
    for_each_session([](Session& session) { session.close_when_idle(); });
    constexpr Duration kNap = std::chrono::milliseconds(1);
    const MonotonicTime timeout_end = env().clock.now() + options_.stop_timeout;
    while (session_count_ > 0 && env().clock.now() < timeout_end) {
        co_await env().clock.sleep(kNap);
    }
    pause_timer_.cancel();
    request_timer_.cancel();
    idle_timer_.cancel();
    are_timers_over_ = true;
    scripts().begin_stop();
    for_each_session([](Session& session) { session.close_now(); });
    if (session_count_ > 0 || taken_slot_count_ > 0) {
        co_await idle_;
    }
    co_await notifications_.stop();
    co_await wait_queues_.stop();
    co_await tracking_.stop();
    co_await publisher_.stop();
    if (access_.is_home()) {
        co_await stop_serving_broadcasts(this);
    }
}

void Hub::note_idle() {
    if (is_stopping_ && session_count_ == 0 && taken_slot_count_ == 0) {
        idle_.set();
    }
}

// ---- slots ----

Slot& Hub::take_slot() {
    ++taken_slot_count_;
    if (free_slots_ == nullptr) {
        return *std::make_unique<Slot>(*this).release();
    }
    Slot& slot = *std::exchange(free_slots_, free_slots_->next);
    --free_slot_count_;
    slot.next = nullptr;
    return slot;
}

void Hub::release(Slot& slot) {
    --taken_slot_count_;
    if (slot.began) {
        command_meter_.end_slot(slot);
        if (access_.activity().is_slow(*slot.began)) [[unlikely]] {
            add_slow_slot(access_.activity(), slot);
        }
        slot.began.reset();
    }
    if (slot.is_observed) [[unlikely]] {
        end_observation(slot);
    }
    if (free_slot_count_ >= kFreeSlotsMax || slot.reply.capacity() > kKeptReplyBytesMax ||
        slot.arguments.byte_count() > kKeptReplyBytesMax) {
        delete &slot;
    } else {
        slot.clear_reply();
        slot.transaction.reset();
        slot.keyspace.reset();
        slot.is_uncertain_read = false;
        slot.is_read_in_turn = false;
        slot.held_bytes = 0;
        slot.expected_bytes = 0;
        slot.session = nullptr;
        slot.next = free_slots_;
        free_slots_ = &slot;
        ++free_slot_count_;
    }
    if (is_stopping_) {
        note_idle();
    }
}

std::unique_ptr<ReadRun> Hub::take_read_run() {
    spare_read_run();
    std::unique_ptr<ReadRun> run = std::move(free_read_runs_.back());
    free_read_runs_.pop_back();
    return run;
}

void Hub::release(std::unique_ptr<ReadRun> run) {
    run->clear();
    if (free_read_runs_.size() < kFreeReadRunsMax && run->byte_count() <= kKeptReadRunBytesMax) {
        free_read_runs_.push_back(std::move(run));
    }
}

[[gnu::noinline]] void Hub::end_observation(Slot& slot) {
    slot.is_observed = false;
    if (slot.trace.is_set()) {
        slot.trace = {};
        slot.span.end();
    }
    if (slot.timed != nullptr) {
        slow_log_.end(std::move(*slot.timed));
        slot.timed.reset();
    }
}

Bytes& Hub::scratch_reply() {
    scratch_reply_.clear();
    return scratch_reply_;
}

// ---- coroutines ----

bool Hub::send_read(Slot& slot) {
    // Such a session has to learn which revision it was shown.
    if (slot.session->allows_stale_reads()) {
        return false;
    }
    const Arguments keys = keys_of_read(*slot.spec, slot.arguments.views());
    slot.read_began = env().clock.now();
    return access_.send_read(slot.session->reads(), *slot.keyspace, keys, &slot);
}

void Hub::answer_read(Slot& slot, std::span<const redis::LoadedRecord> records) {
    std::size_t bytes = 0;
    for (const redis::LoadedRecord& record : records) {
        bytes += record ? record->value.size() : 0;
    }
    slot.session->pipeline().note_read_size(bytes);
    Call call(executor_, *slot.session, *slot.spec, slot.arguments.views(), slot.answer.reply);
    call.use_loaded(records, slot.read_began);
    if (call.run() != Outcome::kReplied) {
        // It needs the pages of a collection, and there could be none when it started.
        KVSTORE_ASSERT(slot.spec->has(kFlagMovesPages));
        call.reply().status({Code::kLocked, "the cluster was upgraded during the read; try again"});
    }
}

async::Task<void> Hub::run_awaited(Slot* slot, Arguments arguments, AwaitedCallback handler) {
    AwaitedCall call{.hub = *this,
                     .keyspace = slot->session->keyspace(),
                     .context = slot->session->reads(),
                     .reply = slot->answer.reply,
                     .slot = slot};
    call.owned.assign(arguments);
    const Status done = co_await handler(&call);
    if (!done.ok()) {
        call.reply.status(done);
    }
    slot->finish();
}

async::Task<Result<bool>> Hub::has_watched_changed(const Transaction* transaction,
                                                   kv::CallContext context) {
    for (const WatchedKey& watched : transaction->watched()) {
        if (watched.keyspace == transaction->keyspace()) {
            continue;
        }
        Bytes key = watched.key;
        const auto found = co_await access_.get(
            context, watched.keyspace, std::move(key), Revision(), access::CacheUse::kIgnore);
        if (watched.keyspace->is_dropped() || found.status().code() == Code::kNotFound) {
            co_return true;  // one that was made in its place has other revisions
        }
        KVSTORE_CO_TRY_OK(found.status());
        if (watched.state.is_missing_since()) {
            mvcc::Command check;
            watched.add_conditions(check);
            const auto checked = co_await access_.execute(context, watched.keyspace, &check);
            if (!checked.ok()) {  // the transaction has not begun
                co_return Status(checked.status().code(), std::string(checked.status().message()));
            }
            if (!checked->conditions_held) {
                co_return true;
            }
        } else if (!watched.state.matches(found->has_value() ? &(*found)->record : nullptr)) {
            co_return true;
        }
    }
    co_return false;
}

async::Task<void> Hub::run_comparison(Slot* slot) {
    kv::CallContext context;
    context.caller = slot->session->reads().caller;
    const Status callable = co_await check_function_calls(this, slot->transaction.get());
    const Result<bool> changed =
        co_await has_watched_changed(slot->transaction.get(), std::move(context));
    if (slot->session == nullptr) {
        slot->finish();  // nobody waits for the outcome any more
    } else if (!changed.ok()) {
        slot->on_failed(changed.status());
    } else if (*changed) {
        slot->answer.reply.null_array();
        slot->finish();
    } else if (!callable.ok()) {
        slot->on_failed(callable);
    } else {
        slot->session->pipeline().propose_transaction(*slot);
    }
}

async::Task<void> Hub::run_look_for_keyspace(Slot* slot, ShardId target) {
    const kv::KeyspaceInfo gone = slot->session->keyspace()->info();
    const auto newest = co_await access_.find_newest_keyspace(slot->session->reads(), gone.name);
    const bool was_parent = newest.ok() && (*newest)->was_parent(target);
    if (was_parent && !slot->kept.empty() && *newest == slot->keyspace) {
        co_return co_await slot->route_again();
    }
    do {
        if (newest.ok() && (*newest)->info().shard != gone.shard) {
            slot->answer.reply.error("TRYAGAIN keyspace '" + gone.name +
                                     "' was dropped and recreated; nothing was done");
        } else if (was_parent) {
            slot->answer.reply.status(mvcc::moved_status());
        } else if (newest.ok() || newest.status().code() == Code::kNotFound) {
            slot->answer.reply.status(kv::dropped_status(gone.name));
        } else {
            slot->answer.reply.status(newest.status());
        }
    } while (slot->next_step());
    slot->finish();
}

async::Task<void> Hub::run_transaction_rest(Slot* slot) {
    kv::CallContext context;
    if (slot->session != nullptr) {
        context = slot->session->reads();
    } else {
        context.caller = slot->transaction->caller();
    }
    for (TransactionStep& step : slot->transaction->steps()) {
        if (step.awaited == nullptr) {
            continue;
        }
        AwaitedCall call{.hub = *this,
                         .keyspace = slot->transaction->keyspace(),
                         .context = context,
                         .reply = ReplyWriter(step.reply, slot->answer.reply.protocol(), this),
                         .slot = slot,
                         .note = std::move(step.note)};
        call.owned.assign(step.arguments.views());
        const Status done = co_await step.awaited(&call);
        if (!done.ok()) {
            call.reply.status(done);
        }
        slot->transaction->count_reply(step);
    }
    slot->transaction->write_reply(slot->answer.reply);
    slot->finish();
}

// ---- clients ----

void Hub::on_rules_changed() {
    // A client must not keep what it may no longer read, and is no longer told about.
    tracking_.invalidate_everything();
    for_each_session([this](Session& session) {
        if (session.is_subscribed() && access_.is_guarded()) {
            session.subscriber().close_if_logged_out();
        }
        session.read_queue().on_rules_changed();
        if (Waiter* const waiter = session.waiter()) {
            waiter->wake();  // each attempt is authorized
        }
    });
}

void Hub::on_keyspaces_changed() {
    if (auto databases = access_.list_databases(); databases != databases_) {
        databases_ = std::move(databases);
        notifications_.on_databases_changed();
        tracking_.on_databases_changed();
        for_each_session([this](Session& session) { close_if_renumbered(session); });
    }
}

// Otherwise it would go on with one keyspace, and its client's new connections with another.
void Hub::close_if_renumbered(Session& session) {
    const kv::KeyspaceHandle& keyspace = session.keyspace();
    if (session.client().database != 0 &&
        keyspace->info().name != access_.database_name(session.client().database)) {
        session.close_now();
    }
}

void Hub::resume_later(Session& session) {
    if (session.is_resume_due) {
        return;
    }
    session.is_resume_due = true;
    to_resume_.push_back(&session);
    if (!is_resume_posted_) {
        is_resume_posted_ = true;
        ++taken_slot_count_;  // so that stop() waits for the posted call
        env().scheduler.post([this] { resume_sessions(); });
    }
}

void Hub::resume_sessions() {
    is_resume_posted_ = false;
    --taken_slot_count_;
    // One that closes meanwhile takes itself out of the list.
    while (!to_resume_.empty()) {
        Session* const session = to_resume_.back();
        to_resume_.pop_back();
        session->is_resume_due = false;
        session->resume();
        if (is_resume_posted_) {
            return;  // the rest goes on with the new ones
        }
    }
    note_idle();
}

void Hub::watch_unfinished_requests() {
    if (!request_timer_.is_running()) {
        request_timer_.start(env().clock.now() + options_.request_timeout,
                             [this] { end_overdue_requests(); });
    }
}

void Hub::end_overdue_requests() {
    const MonotonicTime now = env().clock.now();
    MonotonicTime next_due = MonotonicTime::max();
    for_each_session([&](Session& session) {
        const MonotonicTime due = session.request_due();
        if (due <= now) {
            session.give_up_request();
        } else {
            next_due = std::min(next_due, due);
        }
    });
    if (next_due != MonotonicTime::max()) {
        request_timer_.start(next_due, [this] { end_overdue_requests(); });
    }
}

void Hub::pause_for(Duration span, Pause what) {
    pause_timer_.cancel();
    pause_ = span > Duration::zero() && !are_timers_over_ ? what : Pause::kNone;
    if (pause_ != Pause::kNone) {
        pause_timer_.start(env().clock.now() + span,
                           [this] { pause_for(Duration::zero(), Pause::kNone); });
    }
    if (pause_ == Pause::kAll) {
        return;
    }
    for (Session* session = first_session_; session != nullptr; session = session->next) {
        resume_later(*session);
    }
}

void Hub::note_http_request(const env::Address& peer) {
    constexpr Duration kSilence = std::chrono::minutes(1);
    const MonotonicTime now = env().clock.now();
    if (http_request_told_ && now - *http_request_told_ < kSilence) {
        return;
    }
    http_request_told_ = now;
    log_warning("an HTTP request came to the Redis port; the connection was closed",
                {{"peer", peer.to_string()}});
}

void Hub::note_observers() {
    const bool is_observed = slow_log_.is_on() || monitors().has_any();
    if (std::exchange(is_observed_, is_observed) != is_observed) {
        for_each_session([](Session& session) { session.note_mode(); });
    }
}

// ---- settings ----

void Hub::configure(std::string_view name, std::string_view value) {
    configuration_.set(name, value);
    if (name == "maxclients") {
        options_.connections_max = configuration_.number(name);
    } else if (name == "maxmemory" && access_.is_home()) {
        access_.limit_memory(configuration_.number(name));
    } else if (name == kKeyspaceEventsParameter) {
        notifications_.use_classes(EventClasses::parse(value).value_or(EventClasses()));
    } else if (name == kTrackingKeysParameter) {
        tracking_.limit_keys(configuration_.number(name));
    } else if (name == kSlowLogThresholdParameter) {
        slow_log_.use_threshold(parse_int64(value).value_or(-1));
        note_observers();
    } else if (name == kSlowLogLengthParameter) {
        slow_log_.limit_count(configuration_.number(name));
    } else if (name == kStreamBlockEntriesParameter || name == kStreamBlockBytesParameter) {
        update_stream_block();
    } else if (name == "timeout") {
        idle_timer_.cancel();
        end_idle_sessions();
    }
}

void Hub::update_stream_block() {
    executor_.use_stream_block({.entries_max = configuration_.number(kStreamBlockEntriesParameter),
                                .bytes_max = configuration_.number(kStreamBlockBytesParameter)});
}

// CONFIG SET timeout: looks once a second, as long as there is one.
void Hub::end_idle_sessions() {
    constexpr std::uint64_t kMillisecondsPerSecond = 1000;
    const std::uint64_t timeout_ms = configuration_.number("timeout") * kMillisecondsPerSecond;
    if (timeout_ms == 0 || are_timers_over_) {
        return;
    }
    for_each_session([&](Session& session) {
        const bool is_idle = !session.has_slots() && session.connection().input().empty() &&
                             !session.is_subscribed() && !monitors().contains(session);
        if (is_idle && session.client().last_used_ms + timeout_ms < turn_ms()) {
            session.close_now();
        }
    });
    idle_timer_.start(env().clock.now() + std::chrono::seconds(1), [this] { end_idle_sessions(); });
}

// ---- statistics ----

void Hub::count_error(std::string_view error, Code cause) {
    last_error_ = cause;
    meter_.count_fault(kv::fault_of(cause));
    ++statistics_.errors;
    errors_total_.add();
    const std::string_view code = error.substr(0, error.find(' '));
    const auto place = errors_.find(code);
    if (place != errors_.end()) {
        ++place->second;
    } else if (errors_.size() < kErrorCodesMax) {
        errors_.emplace(code, 1);
    }
}

Totals Hub::totals() {
    std::size_t blocked_clients = 0;
    for_each_session([&](Session& session) { blocked_clients += session.is_blocked() ? 1U : 0U; });
    Statistics statistics = statistics_;
    statistics.hits += executor_.lookups().hits;
    statistics.misses += executor_.lookups().misses;
    return {.statistics = statistics,
            .commands_per_second = rate_.per_second(turn_ms()),
            .commands = command_statistics_,
            .errors = errors_,
            .channels = hashes_of(notifications_.index(Topic::kChannel)),
            .patterns = hashes_of(notifications_.index(Topic::kPattern)),
            .shard_channels = hashes_of(notifications_.index(Topic::kShardChannel)),
            .cached_scripts = scripts().texts().size(),
            .blocked_clients = blocked_clients,
            .tracking_clients = tracking_.tracker_count(),
            .tracked_keys = tracking_.key_count(),
            .tracked_prefixes = tracking_.prefix_count()};
}

void Hub::reset_statistics() {
    statistics_ = {};
    executor_.lookups() = {};
    errors_.clear();
    command_statistics_.assign(command_statistics_.size(), {});
}

// ---- the server ----

RespServer::RespServer(redis::Executor& executor,
                       env::ClientBudget& budget,
                       Options options,
                       metrics::Registry& registry,
                       const RespServer* home)
    : hub_(std::make_unique<Hub>(executor,
                                 budget,
                                 std::move(options),
                                 registry,
                                 home != nullptr ? home->hub_.get() : nullptr)) {}

RespServer::~RespServer() = default;

std::unique_ptr<env::ConnectionHandler> RespServer::accept(env::Connection& connection) {
    return hub_->accept(connection);
}

async::Task<Result<Bytes>> RespServer::run_command(admin::RedisCommand command) {
    return run_single_command(hub_.get(), std::move(command));
}

async::Task<std::size_t> RespServer::move_sessions(env::CoreId from,
                                                   env::CoreId to,
                                                   env::MoveOrder order) {
    return hub_->move_sessions(from, to, order);
}

async::Task<void> RespServer::close_all() {
    return hub_->call_on_all(
        [](Hub& hub) { hub.for_each_session([](Session& session) { session.close_now(); }); });
}

async::Task<void> RespServer::stop() {
    return hub_->stop();
}

}  // namespace kvstore::resp
