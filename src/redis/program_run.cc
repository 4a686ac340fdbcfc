#include "redis/program_run.h"

#include <algorithm>

#include "redis/command_rules.h"
#include "redis/command_table.h"
#include "redis/command_text.h"
#include "redis/executor.h"

namespace kvstore::redis {
namespace {

using security::Verb;

constexpr std::uint64_t kCommandSteps = 100;
constexpr Level kDenialCountLevel{4};
// Of one program. A script can ask for any number.
constexpr std::size_t kAuditedDenialsMax = 16;
constexpr std::size_t kMonitoredCallBytesMax = 64U << 10U;

// No key is longer or has that prefix, and a condition could not name it.
bool can_exist(ByteView key) {
    return key.size() <= mvcc::kKeyBytesMax && !mvcc::is_page_key(key);
}

void put_key_item(Bytes& to, ReplyItem kind, Verb verb, ByteView key) {
    const std::size_t begin = begin_item(to, kind);
    put_fixed(to, verb);
    end_item(to.append(key), begin);
}

void copy_denials(ByteView items, Bytes& to) {
    Decoder from(items);
    while (const auto item = take_item(from)) {
        if (item->first == ReplyItem::kDenied || item->first == ReplyItem::kMoreDenied) {
            put_item(to, item->first, item->second);
        }
    }
}

std::string script_refusal_text(Verb verb) {
    const std::string start = "ERR The user executing the script can't ";
    if (verb == kCommandRefused) {
        return start + "run this command or subcommand";
    }
    return start + (verb == Verb::kPublish
                        ? "publish to the channel mentioned in the command"
                        : "access at least one of the keys mentioned in the command arguments");
}

bool is_as_watched(mvcc::Workspace& workspace, ByteView key, WatchedState state) {
    if (state.is_missing_since()) {
        return workspace.is_missing_since(key, state.revision());
    }
    if (!state.is_counted()) {
        return workspace.is_unchanged(key, state.revision());
    }
    // Only an applied record has its version count, and is_unchanged() waits for one.
    const std::optional<mvcc::Record> record = workspace.find(key);
    return record && workspace.is_unchanged(key, record->mod_revision) && state.matches(&*record);
}

}  // namespace

ProgramRun::ProgramRun(Executor& executor, mvcc::Workspace& workspace, ByteView program)
    : executor_(executor), workspace_(workspace), program_(program), reader_(program) {
    if (!head().key_permissions.empty()) {
        permissions_ = access::decode_permissions(head().key_permissions);
    }
}

// ---- the program ----

void ProgramRun::run(Bytes& reply) {
    const std::size_t mark = reply.size();
    const bool is_unchanged = std::ranges::all_of(head().watched, [this](const auto& watched) {
        const auto& [key, state] = watched;
        return !can_exist(key) || is_as_watched(workspace_, key, state);
    });
    if (is_unchanged) {
        run_commands(reply);
    } else {
        put_item(reply, ReplyItem::kWatchFailed);
    }
    if (workspace_.has_stopped()) {
        return;
    }
    for (const std::string& sha : missing_scripts_) {
        executor_.scripts().forget_missing(sha);
    }
    // Across shards, only the commit checks the watched keys, and the reply then caches the texts.
    for (const auto& [sha, text] : uncached_scripts_) {
        if (!workspace_.is_across_shards()) {
            executor_.scripts().texts().add(sha, text);
        }
    }
    if (workspace_.is_too_large()) {
        failure_ = "ERR the request reads and writes more than " +
                   std::to_string(workspace_.bytes_max()) +
                   " bytes (limits.command_bytes_max, at most 1 GiB); nothing was done, divide it "
                   "into several";
    } else if (workspace_.has_missing_page()) {
        note_damage();
    } else if (const Status room =
                   workspace_.source().make_room(reply.size() - mark + notes_.size());
               !room.ok()) {
        fail(error_text(room));
    }
    if (denial_count_ > 0) [[unlikely]] {
        finish_denials();
    }
    if (is_refused_ || !failure_.empty()) {
        workspace_.roll_back();
        reply.resize(mark);
        if (failure_.empty() && lack_) {
            put_key_item(reply, ReplyItem::kRefused, lack_->first, lack_->second);
        } else {
            put_item(reply, ReplyItem::kError, failure_.empty() ? error_text(refusal_) : failure_);
        }
        copy_denials(notes_, reply);
        return;
    }
    reply.append(notes_);
    if (hits_ + misses_ > 0) {
        const std::size_t begin = begin_item(reply, ReplyItem::kLookups);
        put_varint(reply, hits_);
        put_varint(reply, misses_);
        end_item(reply, begin);
    }
}

void ProgramRun::run_commands(Bytes& reply) {
    while (const std::optional<Arguments> arguments = reader_.next()) {
        const CommandSpec* const spec = executor_.commands().find(arguments->front());
        if (spec == nullptr || !runs_in_programs(*spec) ||
            !arity_suits(spec->arity, arguments->size())) {
            fail("ERR the shard's leader does not know a command of this request");
            return;
        }
        if (may_add_data(*spec, *arguments) && !head().is_retry && is_memory_full()) {
            fail(std::string(kOutOfMemory));
            return;
        }
        const std::size_t begin = begin_item(reply, ReplyItem::kReply);
        const std::size_t text_begin = reply.size();
        run_handler(*spec, *arguments, {reply, head().protocol, /*errors=*/nullptr});
        // Any change wakes the client, so no transaction must confirm that it has found nothing.
        if (is_waiting_ && spec->has(kFlagBlocks) && !head().is_transaction &&
            !workspace_.has_writes() && is_null_reply(ByteView(reply).substr(text_begin))) {
            workspace_.cancel();
        }
        end_item(reply, begin);
        // Clients cache the reply of a script under its declared keys.
        if (!tracked_.empty() && spec->has(kFlagScript)) {
            track_keys(*spec, *arguments);
        }
        reply.append(messages_);
        messages_.clear();
        if (!is_over() && reply.size() > mvcc::Workspace::kReplyBytesMax) {
            if (const Status room = workspace_.source().make_room(reply.size()); !room.ok()) {
                fail(error_text(room));
            }
        }
        if (is_over()) {
            return;
        }
    }
    if (!reader_.is_done()) {
        fail("ERR the request is malformed");
    }
}

void ProgramRun::run_handler(const CommandSpec& spec, Arguments arguments, ReplyWriter reply) {
    if (workspace_.keep_running(kCommandSteps + arguments.size()) &&
        (selectors().empty() || use_selector(spec, arguments))) {
        KeyCall call(executor_, *this, spec, arguments, reply);
        (spec.in_program != nullptr ? spec.in_program : spec.handler)(call);
    }
}

void ProgramRun::run_for_script(const CommandSpec& spec, Arguments arguments, ReplyWriter reply) {
    const std::size_t mark = reply.bytes().size();
    is_in_script_ = true;
    run_handler(spec, arguments, reply);
    is_in_script_ = false;
    if (!std::exchange(is_refused_, false)) {
        if (head().is_monitored) [[unlikely]] {
            note_call(spec, arguments);
        }
        if (head().is_tracked && spec.has(kFlagReadonly)) {
            track_keys(spec, arguments);
        }
        return;
    }
    reply.bytes().resize(mark);
    if (const auto lack = std::exchange(lack_, std::nullopt)) {
        if (++denial_count_ <= kAuditedDenialsMax) {
            put_key_item(notes_, ReplyItem::kDenied, lack->first, lack->second);
        }
        reply.error(script_refusal_text(lack->first));
    } else {
        reply.status(refusal_);
    }
}

bool ProgramRun::await(async::Task<void> task) {
    if (!workspace_.keep_running(mvcc::RecordSource::kStepsMax)) {
        return false;
    }
    if (!workspace_.source().wait_for(std::move(task))) {
        workspace_.stop();
    }
    return !workspace_.has_stopped();
}

void ProgramRun::refuse(const Status& why) {
    if (!std::exchange(is_refused_, true)) {
        refusal_ = why;
    }
}

void ProgramRun::fail(std::string error) {
    if (failure_.empty()) {
        failure_ = std::move(error);
    }
}

void ProgramRun::note_damage() {
    if (!workspace_.has_stopped() && !workspace_.is_too_large()) {
        fail(error_text({Code::kCorruption,
                         "a page of the collection is missing or damaged; nothing was done. Run "
                         "`kvstore verify-data`, and delete or restore the key"}));
    }
}

bool ProgramRun::is_memory_full() {
    return (head().is_in_memory && executor_.access().is_memory_full()) ||
           workspace_.source().is_cache_full();
}

// ---- permissions ----

bool ProgramRun::may(Verb verb, ByteView key) const {
    return !permissions_ || permissions_->keys.of(verb).contains(key);
}

std::span<const security::SelectorPermissions> ProgramRun::selectors() const {
    return permissions_ ? permissions_->selectors
                        : std::span<const security::SelectorPermissions>();
}

// The command gets only the keys of its selector, so SORT cannot read those of another.
bool ProgramRun::use_selector(const CommandSpec& spec, Arguments arguments) {
    const SelectorChoice choice = choose_selector(selectors(), spec, arguments);
    if (choice.selector == nullptr) {
        deny(choice.verb, choice.object);
    } else if (permissions_) {
        permissions_->keys = choice.selector->keys;
    }
    return choice.selector != nullptr;
}

void ProgramRun::deny(Verb verb, ByteView key) {
    if (!std::exchange(is_refused_, true)) {
        lack_.emplace(verb, key);
    }
}

void ProgramRun::finish_denials() {
    if (denial_count_ > kAuditedDenialsMax && executor_.access().level() >= kDenialCountLevel) {
        const std::size_t begin = begin_item(notes_, ReplyItem::kMoreDenied);
        put_varint(notes_, denial_count_ - kAuditedDenialsMax);
        end_item(notes_, begin);
    }
    // The leader checks this too, but would then discard the reply with its denials.
    if (const Status checked = is_over() ? Status() : workspace_.check_tables(); !checked.ok()) {
        fail(error_text(checked));
    }
}

void ProgramRun::note_use(Verb verb, ByteView key) {
    if (permissions_ && permissions_->is_audited(verb) && audited_.emplace(verb, key).second) {
        put_key_item(notes_, ReplyItem::kUsed, verb, key);
    }
}

bool ProgramRun::permits(Verb verb, ByteView key) {
    may(verb, key) ? note_use(verb, key) : deny(verb, key);
    return !is_refused_;
}

bool ProgramRun::permits_range(Verb verb, ByteView from, ByteView to) {
    !permissions_ || permissions_->keys.of(verb).covers(from, to) ? note_use(verb, from)
                                                                  : deny(verb, from);
    return !is_refused_;
}

std::vector<security::KeyRange> ProgramRun::listable_parts(ByteView from, ByteView to) {
    if (permissions_ && !is_in_script_ && to.empty() &&
        !permissions_->keys.of(Verb::kList).empty()) {
        note_use(Verb::kList, from);
        return permissions_->keys.of(Verb::kList).inside(from, to);
    }
    if (!permits_range(Verb::kList, from, to)) {
        return {};
    }
    return {{.from = Bytes(from), .to = Bytes(to)}};
}

// ---- keys ----

kv::Lookup ProgramRun::find(ByteView key, Verb verb, mvcc::Record* record) {
    const std::optional<mvcc::Record> found =
        permits(verb, key) && can_exist(key) ? workspace_.find(key) : std::nullopt;
    if (is_over()) {
        return kv::Lookup::kMustWait;
    }
    if (!found) {
        return kv::Lookup::kAbsent;
    }
    *record = *found;
    return kv::Lookup::kFound;
}

bool ProgramRun::admits(const mvcc::Operation& operation) {
    if (const auto lack =
            permissions_ ? access::find_lack(permissions_->keys, operation) : std::nullopt) {
        deny(lack->verb, lack->key);
    } else if (const Status within = executor_.access().check_limits(operation); !within.ok()) {
        refuse(within);
    }
    return !is_over();
}

void ProgramRun::apply(const mvcc::Operation& operation,
                       std::size_t at,
                       const Finisher& finisher,
                       Answer& answer) {
    const mvcc::OperationTraits& traits = mvcc::traits_of(operation.kind);
    note_use(traits.writes() ? Verb::kWrite : Verb::kRead, operation.key);
    mvcc::Operation bounded = operation;
    if (traits.growth == mvcc::Growth::kValue) {
        bounded.value_bytes_max =
            static_cast<std::uint32_t>(executor_.access().limits().value_bytes_max);
    }
    const mvcc::OperationResult& result = workspace_.apply(bounded);
    if (traits.target == mvcc::Target::kTwoKeys) {
        note_use(Verb::kWrite, operation.argument);
        if (result.code == Code::kTooLarge) {
            refuse(long_collection_key_status());
        }
    }
    if (!is_over()) {
        finisher.finish(answer, at, result);
    }
}

void ProgramRun::write(const mvcc::Operation& operation, const Finisher& finisher, Answer answer) {
    if (admits(operation)) {
        apply(operation, 0, finisher, answer);
    }
    if (finisher.on_end != nullptr) {
        finisher.on_end(answer, /*conditions_held=*/true);
    }
}

// Requires: each condition is on a key that the command writes, and it has no second branch.
void ProgramRun::write(const mvcc::Command& command, const Finisher& finisher, Answer answer) {
    const auto is_admitted = [this](const mvcc::Operation& operation) {
        return admits(operation);
    };
    if (!std::ranges::all_of(command.operations, is_admitted)) {
        return;
    }
    const bool holds = std::ranges::all_of(
        command.conditions, [this](const auto& condition) { return workspace_.holds(condition); });
    for (std::size_t at = 0; holds && at < command.operations.size() && !is_over(); ++at) {
        apply(command.operations[at], at, finisher, answer);
    }
    if (finisher.on_end != nullptr) {
        finisher.on_end(answer, holds);
    }
}

mvcc::Command& ProgramRun::scratch_command() {
    scratch_.conditions.clear();
    scratch_.operations.clear();
    return scratch_;
}

// ---- for the client's node ----

void ProgramRun::publish(bool is_sharded, ByteView channel, ByteView text) {
    const std::size_t begin = begin_item(messages_, ReplyItem::kMessage);
    put_fixed(messages_, static_cast<std::uint8_t>(is_sharded));
    put_length_prefixed(messages_, channel);
    end_item(messages_.append(text), begin);
    if (messages_.size() > mvcc::Workspace::kReplyBytesMax) {
        fail("ERR the script publishes more than " +
             std::to_string(mvcc::Workspace::kReplyBytesMax) + " bytes; nothing was done");
    }
}

void ProgramRun::note_call(const CommandSpec& spec, Arguments arguments) {
    if (call_bytes_ > kMonitoredCallBytesMax) {
        return;
    }
    Bytes text = describe_for_monitors(head().database, "lua", spec, arguments);
    call_bytes_ += text.size();
    if (call_bytes_ > kMonitoredCallBytesMax) {
        text = "[" + std::to_string(head().database) + R"x( lua] "... (more calls)")x";
    }
    put_item(notes_, ReplyItem::kCall, text);
}

void ProgramRun::track_keys(const CommandSpec& spec, Arguments arguments) {
    const KeyPositions positions(spec, arguments);
    for (std::size_t i = 0; i < positions.count(); ++i) {
        const ByteView key = arguments[positions.at(i)];
        if (can_exist(key) && tracked_.emplace(key).second) {
            put_item(notes_, ReplyItem::kRead, key);
        }
    }
}

void ProgramRun::retry_with(Arguments arguments) {
    const std::size_t begin = begin_item(notes_, ReplyItem::kRetry);
    put_program_command(notes_, arguments);
    end_item(notes_, begin);
}

std::optional<ByteView> ProgramRun::find_uncached_script(std::string_view sha) const {
    const auto found =
        std::ranges::find(uncached_scripts_, sha, &std::pair<std::string, ByteView>::first);
    return found != uncached_scripts_.end() ? std::optional(found->second) : std::nullopt;
}

void ProgramRun::note_script(std::string_view sha, ByteView text) {
    if (head().watched.empty()) {
        executor_.scripts().texts().add(sha, text);
    } else {
        uncached_scripts_.emplace_back(sha, text);
    }
    const std::size_t begin = begin_item(notes_, ReplyItem::kScript);
    put_length_prefixed(notes_, sha);
    put_varint(notes_, static_cast<std::size_t>(text.begin() - program_.begin()));
    put_varint(notes_, text.size());
    end_item(notes_, begin);
}

}  // namespace kvstore::redis
