#include "frontend/resp/internal/session.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/log.h"
#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/blocking/waiter.h"
#include "frontend/resp/internal/command_log/observation.h"
#include "frontend/resp/internal/command_log/sampling.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/reads/read_run.h"
#include "frontend/resp/internal/runs.h"
#include "frontend/resp/internal/tracking/tracker.h"
#include "redis/arguments.h"

namespace kvstore::resp {
namespace {

// A web page can have a browser send an HTTP request to this port, whose body would then be run as
// commands. No command has one of these names, and each such request has one of them in a line.
bool is_of_http(ByteView name) {
    return redis::equals_ignoring_case(name, "post") || redis::equals_ignoring_case(name, "host:");
}

// A write that is refused uses the id up too, and an unknown command may have been meant as one.
// Otherwise the id would go to a write that the client did not mean.
bool uses_request_up(const CommandSpec* spec, const TransactionQueue& transaction) {
    if (transaction.is_open()) {
        return spec != nullptr && spec->has(kFlagEndsMulti);
    }
    return spec == nullptr || spec->kind == CommandKind::kWrite;
}

// Inside MULTI only EXEC gets a span, which stands for the whole transaction.
bool gets_span(const CommandSpec* spec, const TransactionQueue& transaction) {
    return spec != nullptr && !spec->has(kFlagNoSpan) &&
           (!transaction.is_open() || spec->has(kFlagAtOnce));
}

constexpr ByteView kQueuedReply = "+QUEUED\r\n";

// Whether the output has only the replies to MULTI and to the commands of an EXEC that is under way.
// No client acts on those, so they leave with the reply to EXEC, which saves a send.
bool can_wait_for_exec(const Slot* first, std::size_t output_size) {
    constexpr ByteView kMultiReply = "+OK\r\n";
    return first != nullptr && first->transaction != nullptr && !first->is_silent &&
           output_size ==
               kMultiReply.size() + (first->transaction->steps().size() * kQueuedReply.size());
}

}  // namespace

Session::Session(Hub& hub, env::Connection& connection, std::uint64_t id)
    : KeyClient(client_),
      hub_(hub),
      connection_(connection),
      id_(id),
      reader_(hub.commands()),
      pipeline_(hub, *this, id),
      flow_(
          hub.env().clock, connection, hub.budget().bytes_max(), [this] { on_input(connection_); }),
      pause_(hub.pause()),
      is_guarded_(hub.access().is_guarded()),
      is_observed_(hub.is_observed()) {
    note_mode();
    keyspace_ = hub.access().default_keyspace();
    account_ =
        std::make_shared<env::ClientAccount>(hub.budget(), static_cast<env::MemoryHolder&>(*this));
    reads_ = {.session = std::make_shared<kv::SessionToken>(), .is_monitored = false};
    client_.connected_ms = hub.turn_ms();
    client_.last_used_ms = hub.turn_ms();
}

Session::~Session() = default;

// ---- the connection ----

void Session::on_input(env::Connection& /*connection*/) {
    if (read_queue_.is_paused()) [[unlikely]] {
        read_queue_.serve();
    }
    if (!can_parse()) {
        is_stalled_ = true;
        unfinished_since_.reset();
        update_flow();
        report_memory();
        return;
    }
    process();
}

void Session::on_output_drained(env::Connection& /*connection*/) {
    flow_.on_output_drained();
    subscriber_.on_output_drained();
    if (read_queue_.is_paused()) [[unlikely]] {
        hub_.resume_later(*this);
    }
    wake_when_possible();
}

void Session::on_input_end(env::Connection& /*connection*/) {
    close_when_idle();
}

void Session::close_when_idle() {
    has_input_ended_ = true;
    stop_waiter();
    if (can_parse()) {
        process();
    } else {
        is_stalled_ = true;
    }
}

void Session::on_closed(env::Connection& /*connection*/, const Status& reason) {
    if (reason.code() == Code::kTooLarge) {
        close_as_too_large();
    }
    account_->close();
    is_closing_ = true;
    stop_waiter();
    stop_redirects();
    stop_tracking();
    read_queue_.abandon();
    pipeline_.abandon();
    hub_.notifications().unsubscribe_all(*this);
    hub_.remove(*this);
}

void Session::on_reads_served() {
    if (!is_processing_ && connection_.output_size() > 0) {
        connection_.flush_later();
        update_flow();
        report_memory();
    }
}

void Session::on_command_done() {
    if (read_queue_.is_paused()) [[unlikely]] {
        hub_.resume_later(*this);
    }
    if (tracker_ != nullptr) [[unlikely]] {
        tracker_->send_if_due();
    }
    update_flow();
    if (!close_if_over()) {
        wake_when_possible();
    }
}

bool Session::is_blocked() const {
    return waiter_ != nullptr && waiter_->is_blocked();
}

void Session::on_blocked() {
    if (tracker_ != nullptr) {
        tracker_->send_if_due();
    }
    update_flow();
}

// The input of a blocked client is read on, or the end of its connection would go unnoticed.
void Session::update_flow() {
    flow_.update(is_stalled_ && !is_blocked());
}

void Session::stop_waiter() {
    if (waiter_ != nullptr) {
        waiter_->stop(Waiter::Stop::kDisconnect);
    }
}

void Session::close_after_replies() {
    is_closing_ = true;
    stop_redirects();
    if (!has_slots() && !is_processing_) {
        connection_.flush_later();
        connection_.close(env::Connection::CloseMode::kAfterFlush);
    }
}

void Session::close_now() {
    is_closing_ = true;
    stop_waiter();
    stop_redirects();
    connection_.close(env::Connection::CloseMode::kNow);
}

void Session::select(unsigned database, kv::KeyspaceHandle keyspace) {
    is_next_sampled_ = is_next_sampled_ && database == client_.database;
    client_.database = database;
    keyspace_ = std::move(keyspace);
    if (tracker_ != nullptr) {
        tracker_->join_selected_database();
    }
}

// The database's keyspace was dropped. The one that was made in its place is used from now on.
void Session::look_up_keyspace() {
    kv::KeyspaceHandle newest =
        hub_.access().find_keyspace(hub_.access().database_name(client_.database));
    if (newest != nullptr) {
        keyspace_ = std::move(newest);
    }
}

// What was read before, at whatever level, was of the replica here or of an older state.
void Session::use_consistency(kv::Consistency level, Duration max_staleness) {
    reads_.consistency = level;
    reads_.max_staleness = max_staleness;
    if (!allows_stale_reads()) {
        return;
    }
    for (const kv::ShardHandle& shard : keyspace_->shards()) {
        if (shard->group().has_replica()) {
            reads_.session->note(shard->id(), shard->group().revision());
        }
    }
}

void Session::reset() {
    transaction_.close();
    hub_.notifications().unsubscribe_all(*this);
    hub_.monitors().remove(*this);
    client_.is_no_touch = false;
    stop_tracking();
    use_request({});
    select(0, hub_.access().default_keyspace());
    client_.protocol = redis::Protocol::kResp2;
    client_.reply_mode = ReplyMode::kOn;
    reads_ = {.session = std::make_shared<kv::SessionToken>(), .is_monitored = false};
    client_.name.clear();
}

ReplyWriter Session::writer(Bytes& to) {
    return {to, client_.protocol, &hub_};
}

// ---- tracking ----

Tracker& Session::start_tracking() {
    if (tracker_ == nullptr) {
        tracker_ = std::make_unique<Tracker>(*this);
        note_mode();
    }
    return *tracker_;
}

void Session::stop_tracking() {
    tracker_.reset();
    note_mode();
}

std::shared_ptr<RedirectTarget> Session::as_redirect_target() {
    if (redirect_target_ == nullptr) {
        redirect_target_ = std::make_shared<RedirectTarget>(id_, hub_.env().cores.self(), *this);
    }
    return redirect_target_;
}

void Session::stop_redirects() {
    if (redirect_target_ != nullptr) {
        redirect_target_->session = nullptr;
    }
}

// ---- parse ----

bool Session::can_parse() const {
    const bool is_paused = pause_ == Pause::kAll || (pause_ == Pause::kWrites && is_write_next_);
    return !is_closing_ && !is_paused && (!needs_no_slots_ || !has_slots()) &&
           pipeline_.has_room(hub_.options()) && !flow_.is_backed_up();
}

// Requires: can_parse().
void Session::process() {
    if (is_processing_) {
        return;
    }
    is_processing_ = true;
    is_stalled_ = false;
    needs_no_slots_ = false;
    is_write_next_ = false;
    if (keyspace_->is_dropped()) {
        look_up_keyspace();
    }
    const ByteView input = connection_.input();
    std::size_t taken = 0;
    std::size_t count = 0;
    bool is_done = false;
    RequestRoom room;
    hub_.command_meter().begin();
    while (!is_done) {
        const auto [batch, outcome] = reader_.read(input, taken, room);
        const std::size_t run = run_batch(batch, taken);
        count += run;
        note_started(batch.first(run));
        if (run < batch.size()) {
            reader_.rewind();
            is_stalled_ = true;
            break;
        }
        is_done = outcome != RequestParser::Outcome::kRequest;
        if (outcome == RequestParser::Outcome::kError) {
            send_error("ERR Protocol error: " + std::string(reader_.parser().error()));
            is_closing_ = true;
        }
        if (!is_done && !can_parse()) {
            is_stalled_ = true;
            break;
        }
    }
    read_queue_.start_open_run();
    hub_.command_meter().end(count, pipeline_.last());
    hub_.statistics().input_bytes += taken;
    connection_.consume(taken);
    reader_.trim();
    is_processing_ = false;
    end_processing(taken);
}

// Returns: how many requests have started; `taken` is then the end of the last. If the batch has
// more, the next one has to wait.
[[gnu::always_inline]] inline std::size_t Session::run_batch(Requests batch, std::size_t& taken) {
    bool has_hinted = false;
    std::size_t done = 0;
    while (done < batch.size() && (done == 0 || can_parse())) {
        const Requests rest = batch.subspan(done);
        const InlineTimer timer(*this, rest.front());
        const std::size_t count = try_run(rest, taken);
        if (count == 0) {
            if (!std::exchange(has_hinted, true)) {
                hint_at_keys(*this, rest);
            }
            if (!run_alone(rest.front(), taken)) {
                break;
            }
            // A SELECT in a transaction takes effect later.
            if (transaction_.is_open() && rest.front().spec != nullptr &&
                rest.front().spec->has(kFlagSelects)) {
                is_next_sampled_ = false;
            }
        }
        timer.stop(count);
        done += std::max<std::size_t>(count, 1);
        taken = batch[done - 1].end;
    }
    return done;
}

// Whether a command on keys needs nothing but its own permissions and its handler.
bool Session::may_use_runs() const {
    return !has_mode_ && pause_ == Pause::kNone && client_.reply_mode == ReplyMode::kOn &&
           !transaction_.is_open() && !hub_.meter().is_tracing() && !keyspace_->is_dropped() &&
           !keyspace_->is_quorum() &&
           (!is_guarded_ ||
            (reads_.caller != nullptr &&
             needs_only_key_checks(hub_.access().authenticator().find_permissions(reads_))));
}

// Returns: how many requests have started together.
[[gnu::always_inline]] inline std::size_t Session::try_run(Requests requests, std::size_t begin) {
    const Request& first = requests.front();
    if (first.spec != nullptr && first.spec->kind == CommandKind::kWrite) {
        read_queue_.start_open_run();
        const bool has_company =
            requests.size() > 1 && requests[1].spec != nullptr &&
            (requests[1].spec->kind == CommandKind::kWrite || pipeline_.has_programs());
        if (!has_company || !may_use_runs()) {
            return 0;
        }
        if (is_plain_program(first) || pipeline_.has_programs()) {
            return run_programs(*this, requests, begin);
        }
        return is_on_keys(first) && !hub_.applies_at_once() ? run_writes(*this, requests, begin)
                                                            : 0;
    }
    if (first.spec == nullptr || first.spec->kind != CommandKind::kRead) {
        read_queue_.start_open_run();
        return 0;
    }
    if (!pipeline_.may_read()) {
        return pipeline_.has_programs() && may_use_runs() ? run_programs(*this, requests, begin)
                                                          : 0;
    }
    return is_plain_read(first) && !read_queue_.is_full() && may_use_runs()
               ? run_reads(*this, requests)
               : 0;
}

// Returns: false if the request has to wait.
bool Session::run_alone(const Request& request, std::size_t begin) {
    if (request.count == 0) {
        return true;
    }
    pipeline_.note_request(request.end - begin,
                           transaction_.is_open() && request.spec != nullptr &&
                               request.spec->has(kFlagEndsMulti) &&
                               request.end == connection_.input().size());
    const bool has_started = has_mode_ || is_guarded_ || hub_.meter().is_tracing()
                                 ? dispatch_traced(request.spec, request.arguments())
                                 : dispatch(request.spec, request.arguments());
    if (!has_started) {
        needs_no_slots_ = !is_write_next_;
    }
    return has_started;
}

[[gnu::always_inline]] inline void Session::end_processing(std::size_t taken) {
    const std::size_t rest = connection_.input().size();
    note_rest_of_input(taken, rest);
    update_flow();
    report_memory();
    if (!is_stalled_ && !is_closing_) {
        if (rest > hub_.options().request_bytes_max) {
            close_as_too_large();
            return;
        }
        if (is_guarded_ && rejects_long_request()) {
            is_closing_ = true;
        } else if (reader_.parser().wanted() > 0) {
            connection_.expect_input(reader_.parser().wanted());
        }
    }
    if (const std::size_t size = connection_.output_size();
        size > 0 && !can_wait_for_exec(pipeline_.first(), size)) {
        connection_.flush_later();
    }
    if (!close_if_over()) {
        wake_when_possible();
    }
}

// Like Redis, it buffers little input for a client that has not logged in.
bool Session::rejects_long_request() {
    constexpr std::size_t kBeforeLoginBytesMax = 64U << 10U;
    if (std::max(connection_.input().size(), reader_.parser().wanted()) <= kBeforeLoginBytesMax) {
        return false;
    }
    const Status why = check_login(*this);
    if (why.code() == Code::kUnauthenticated) {
        send_error(redis::error_text(why));
    }
    return why.code() == Code::kUnauthenticated;
}

// Returns: whether the connection is closed, because no request is left or will be accepted.
bool Session::close_if_over() {
    const bool takes_no_more = is_closing_ || (has_input_ended_ && !is_stalled_);
    if (!takes_no_more || has_slots() || is_processing_) {
        return false;
    }
    is_closing_ = true;
    connection_.close(env::Connection::CloseMode::kAfterFlush);
    return true;
}

void Session::note_rest_of_input(std::size_t taken, std::size_t rest) {
    if (is_stalled_ || is_closing_ || rest == 0) {
        unfinished_since_.reset();
    } else if (taken > 0 || !unfinished_since_) {
        unfinished_since_ = hub_.env().clock.now();
        hub_.watch_unfinished_requests();
    }
}

MonotonicTime Session::request_due() const {
    if (!unfinished_since_ || is_closing_) {
        return MonotonicTime::max();
    }
    const auto seconds = connection_.input().size() / Options::kRequestBytesPerSecond;
    return *unfinished_since_ + hub_.options().request_timeout + std::chrono::seconds(seconds);
}

void Session::give_up_request() {
    send_error("ERR Protocol error: the request did not arrive in time");
    close_after_replies();
}

void Session::resume() {
    if (waiter_ != nullptr) {
        waiter_->resume();
    }
    if (read_queue_.is_paused()) [[unlikely]] {
        read_queue_.serve();
    }
    if (can_parse()) {
        process();
    }
}

// Stalled input is resumed from the run queue, never from within a completion.
void Session::wake_when_possible() {
    if (is_stalled_ && !is_processing_ && can_parse()) {
        hub_.resume_later(*this);
    }
}

// ---- dispatch ----

// Returns: false when the request must wait: until all before it are answered, or until writes are
// taken again.
bool Session::dispatch(const CommandSpec* spec, Arguments arguments) {
    if (spec == nullptr) {
        if (is_of_http(arguments.front())) {
            hub_.note_http_request(connection_.peer());
            close_now();
        } else {
            reject(/*spec=*/nullptr, redis::unknown_command_text(arguments));
        }
        return true;
    }
    if (!redis::arity_suits(spec->arity, arguments.size())) {
        reject(spec, redis::wrong_arity_text(spec->name));
        return true;
    }
    // CLIENT PAUSE WRITE delays a write before it is queued, and an EXEC that has queued writes.
    if (pause_ == Pause::kWrites &&
        (spec->has(kFlagWrite | kFlagMayWrite) ||
         (spec->kind == CommandKind::kWrite && transaction_.has_writes()))) {
        is_write_next_ = true;
        return false;
    }
    if (transaction_.is_open() && !spec->has(kFlagAtOnce)) {
        enqueue(*spec, arguments);
        return true;
    }
    return run(*spec, arguments);
}

void Session::enqueue(const CommandSpec& spec, Arguments arguments) {
    // If MULTI itself were refused, a pipeline's commands behind it would run one by one.
    const Status supported =
        keyspace_->require(kv::Capability::kTransactions, "MULTI", "pipeline(transaction=False)");
    if (!supported.ok()) {
        reject(&spec, redis::error_text(supported));
        return;
    }
    if (spec.has(kFlagNoMulti)) {
        reject(&spec, "ERR Command not allowed inside a transaction");
        return;
    }
    const Subcommand* const subcommand = redis::find_subcommand(spec, arguments);
    if (subcommand != nullptr && (subcommand->flags & kFlagNoMulti) != 0) {
        reject(&spec,
               "ERR " + redis::upper_case(spec.name) + " " + redis::upper_case(subcommand->name) +
                   " is not allowed inside MULTI; send it before MULTI");
        return;
    }
    if (const std::string error = redis::subcommand_error(spec, arguments); !error.empty()) {
        reject(&spec, error);
        return;
    }
    // Otherwise the transaction would commit without its message.
    if (spec.permission == Permission::kPublish) {
        const Status sendable =
            hub_.publisher().check({.channel = arguments[1], .text = arguments[2]});
        if (!sendable.ok()) {
            reject(&spec, redis::error_text(sendable));
            return;
        }
    }
    transaction_.add(spec, arguments);
    if (transaction_.byte_count() > hub_.options().request_bytes_max) {
        close_as_too_large();
    } else {
        send_reply(kQueuedReply);
    }
}

void Session::reject(const CommandSpec* spec, std::string_view error) {
    if (spec != nullptr) {
        ++hub_.statistics_of(*spec).rejected_calls;
    }
    transaction_.spoil();
    send_error(error);
    advance_reply_mode();
}

[[gnu::always_inline]] inline void Session::advance_reply_mode() {
    if (client_.reply_mode == ReplyMode::kSkipNext) {
        client_.reply_mode = ReplyMode::kSkip;
    } else if (client_.reply_mode == ReplyMode::kSkip) {
        client_.reply_mode = ReplyMode::kOn;
    }
}

void Session::send_error(std::string_view error) {
    Bytes reply;
    writer(reply).error(error);
    send_reply(reply);
}

void Session::send_reply(ByteView reply) {
    read_queue_.start_open_run();
    if (!has_slots() && client_.reply_mode == ReplyMode::kOn) {
        connection_.output().append(reply);
        hub_.count_output(reply.size());
    } else {
        pipeline_.push_reply(reply);
    }
}

bool Session::run(const CommandSpec& spec, Arguments arguments) {
    client_.last_used_ms = hub_.turn_ms();  // first, since a read dates its keys by it
    const bool done = spec.kind == CommandKind::kRead && pipeline_.may_read()
                          ? run_read(spec, arguments)
                          : run_handler(spec, arguments);
    if (done) {
        hub_.count_call(spec);
        client_.last_command = spec.name;
        advance_reply_mode();
    }
    return done;
}

[[gnu::noinline]] bool Session::run_read(const CommandSpec& spec, Arguments arguments) {
    if (!is_batched_read(spec, arguments) || read_queue_.is_full()) {
        return read_queue_.empty() && run_handler(spec, arguments);
    }
    const Request request{
        .spec = &spec, .first = arguments.data(), .count = arguments.size(), .end = 0};
    read_queue_.add({&request, 1});
    return true;
}

[[gnu::always_inline]] inline bool Session::run_handler(const CommandSpec& spec,
                                                        Arguments arguments) {
    const bool is_plain = !has_slots() && client_.reply_mode == ReplyMode::kOn;
    return is_plain ? run_first(spec, arguments) : pipeline_.run_behind_others(spec, arguments);
}

// Nothing is before it: its reply goes straight to the output.
bool Session::run_first(const CommandSpec& spec, Arguments arguments) {
    Bytes& output = connection_.output();
    const std::size_t mark = output.size();
    Call call(hub_.executor(), *this, spec, arguments, writer(output));
    switch (call.run()) {
        case Outcome::kReplied:
            hub_.count_output(output.size() - mark);
            hub_.count_if_failed(spec, output, mark);
            return true;
        case Outcome::kSubmitted: return true;
        case Outcome::kMustWait:
            output.resize(mark);
            pipeline_.load(spec, arguments);
            return true;
        case Outcome::kNotNow: break;
    }
    KVSTORE_ASSERT(false);  // nothing is before it
    return false;
}

// ---- permissions, subscriber mode, tracking and request ids ----

bool Session::dispatch_in_mode(const CommandSpec* spec, Arguments arguments) {
    const bool ends_request = uses_request_up(spec, transaction_);
    const Status may =
        is_guarded_ && spec != nullptr ? authorize(*this, *spec, arguments) : Status();
    if (!may.ok()) {
        reject(spec, redis::error_text(may));
        if (spec->has(kFlagEndsMulti)) {
            transaction_.close();
        }
    } else if (takes_only_messages() && spec != nullptr &&
               redis::arity_suits(spec->arity, arguments.size()) &&
               !spec->has(kFlagWhileSubscribed)) {
        reject(spec, redis::refusal_to_subscriber(*spec, arguments));
    } else if ((tracker_ != nullptr && !tracker_->before_command(spec, arguments)) ||
               !(is_observed_ ? dispatch_observed(spec, arguments) : dispatch(spec, arguments))) {
        return false;
    }
    if (tracker_ != nullptr) {
        tracker_->after_command(spec);
    }
    if (ends_request) {
        use_request({});
    }
    return true;
}

[[gnu::noinline]] bool Session::dispatch_observed(const CommandSpec* spec, Arguments arguments) {
    Observation observation(*this, spec, arguments);
    const bool has_started = dispatch(spec, arguments);
    if (has_started) {
        observation.on_started();
    }
    return has_started;
}

void Session::use_request(txn::RequestId request) {
    request_ = request;
    note_mode();
}

// ---- metrics and traces ----

[[gnu::always_inline]] inline void Session::note_started(Requests requests) {
    hub_.command_meter().note_started(requests);
    if (is_next_sampled_) [[likely]] {
        hub_.access().activity().count_requests(requests.size(), [this, requests](std::size_t at) {
            sample_request(*this, requests[at]);
        });
    } else {
        is_next_sampled_ = !transaction_.is_open();
    }
    if (Slot* const last = pipeline_.last(); last != nullptr && !last->began && !requests.empty()) {
        label_request(requests.back(), last->label);
        last->label_database = client_.database;
    }
}

void Session::use_trace(std::optional<trace::Parent> parent) {
    next_trace_ = hub_.meter().is_tracing() ? parent : std::nullopt;
}

bool Session::dispatch_traced(const CommandSpec* spec, Arguments arguments) {
    if (!hub_.meter().is_tracing() || !gets_span(spec, transaction_)) {
        return dispatch_in_mode(spec, arguments);
    }
    trace::Span span = hub_.meter().begin_span(spec->name, next_trace_);
    if (span.context().is_set()) {
        read_queue_.start_open_run();
    }
    const Slot* const before = pipeline_.last();
    const std::uint64_t errors_before = hub_.statistics().errors;
    reads_.trace = span.context();
    const bool is_taken = dispatch_in_mode(spec, arguments);
    reads_.trace = {};
    if (!is_taken) {
        span.drop();
        return false;
    }
    next_trace_.reset();
    if (hub_.statistics().errors > errors_before) {
        kv::note_error(span, hub_.last_error());
    }
    if (Slot* const last = pipeline_.last(); last != nullptr && last != before) {
        last->trace = span.context();
        last->is_observed = true;
        last->span = std::move(span);
    }
    return true;
}

// ---- memory ----

std::size_t Session::command_bytes() const {
    const std::size_t tracked = tracker_ != nullptr ? tracker_->byte_count() : 0;
    return tracked + reader_.parser().byte_count() + transaction_.byte_count() +
           subscriber_.byte_count() + pipeline_.byte_count() + client_.name.capacity() +
           client_.library_name.capacity() + client_.library_version.capacity();
}

env::Holding Session::measure() {
    // Fetched values stay for as long as the client takes no replies.
    const std::size_t fetched = read_queue_.is_paused() ? account_->lent_bytes() : 0;
    return {.bytes = flow_.measure() + command_bytes() + fetched};
}

std::string Session::describe() const {
    return "redis " + connection_.peer().to_string();
}

void Session::report_memory() {
    unreported_bytes_ = 0;
    account_->update();
}

// The client takes an error for the reply to its oldest unanswered command. So the error is sent only
// when that command has certainly not run, and when the replies before it take little memory.
void Session::evict(const Status& why) {
    is_evicted_ = true;
    if (has_slots() || is_processing_ || is_closing_ ||
        connection_.output_size() > env::Connection::kOutputLowWater) {
        close_now();
        return;
    }
    transaction_.close();
    writer(connection_.output()).status(why);
    close_after_replies();
}

void Session::close_as_too_large() {
    log_warning("a client sent too much at once; the connection is closed",
                {{"client", describe()}, {"bytes_max", hub_.options().request_bytes_max}});
    close_now();
}

}  // namespace kvstore::resp
