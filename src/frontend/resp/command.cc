#include "frontend/resp/command.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/runs.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/transaction.h"
#include "frontend/resp/program_run.h"

namespace kvstore::resp {
namespace {

constexpr char lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
}

std::string several_steps_text(std::string_view command) {
    return "ERR this '" + std::string(command) +
           "' runs in several steps, so CLIENT REQUEST cannot deduplicate it; nothing was done: "
           "send it without a request id";
}

}  // namespace

bool equals_ignoring_case(std::string_view text, std::string_view word) {
    return std::ranges::equal(text, word, {}, [](char c) { return lower(c); });
}

std::string lower_case(std::string_view text) {
    std::string result(text);
    std::ranges::transform(text, result.begin(), lower);
    return result;
}

std::string upper_case(std::string_view text) {
    std::string result(text);
    for (char& c : result) {
        c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    }
    return result;
}

Status long_collection_key_status() {
    return {Code::kTooLarge,
            "the key of a collection has at most " + std::to_string(mvcc::kCollectionKeyBytesMax) +
                " bytes; use a shorter key"};
}

void OwnedArguments::assign(Arguments arguments) {
    std::size_t size = 0;
    for (const ByteView argument : arguments) {
        size += argument.size();
    }
    bytes_.clear();
    bytes_.reserve(size);
    views_.clear();
    views_.reserve(arguments.size());
    for (const ByteView argument : arguments) {
        const std::size_t at = bytes_.size();
        bytes_.append(argument);
        views_.emplace_back(bytes_.data() + at, argument.size());
    }
}

Session* AwaitedCall::session() const {
    return slot->session;
}

access::Access& Call::access() {
    return executor_.access();
}

const kv::KeyspaceHandle& Call::keyspace() const {
    return session().keyspace();
}

unsigned Call::database() const {
    return program_ != nullptr ? program_->head().database : session().client().database;
}

std::uint64_t Call::now_ms() {
    return program_ != nullptr ? program_->workspace().date_ms() : hub_->now_ms();
}

// The record was current when the read began, or when it was written, whichever is later.
std::uint64_t Call::read_age_ms() {
    // The cores' estimates of the date differ, and a TTL must not exceed the one that was set.
    constexpr std::uint64_t kWriteMarginMs = 10;
    if (loaded_.size() != 1) {
        return 0;
    }
    const LoadedRecord& record = loaded_.front();
    const auto waited_ms = static_cast<std::uint64_t>((hub_->env().clock.now() - load_began_) /
                                                      std::chrono::milliseconds(1));
    if (!record || waited_ms == 0) {
        return 0;
    }
    const ByteView key = arguments_[KeyPositions(spec_, arguments_).at(0)];
    const std::uint64_t written_ms = access().age_ms(*keyspace(), key, record->version);
    return std::min(waited_ms, written_ms - std::min(written_ms, kWriteMarginMs));
}

Outcome Call::ok() {
    reply_.ok();
    return Outcome::kReplied;
}

Outcome Call::fail(std::string_view error) {
    reply_.error(error);
    return Outcome::kReplied;
}

Outcome Call::integer(std::int64_t number) {
    reply_.integer(number);
    return Outcome::kReplied;
}

Outcome Call::simple(std::string_view text) {
    reply_.simple(text);
    return Outcome::kReplied;
}

Outcome Call::bulk(ByteView bytes) {
    reply_.bulk(bytes);
    return Outcome::kReplied;
}

Outcome Call::verbatim(std::string_view text) {
    reply_.verbatim(text);
    return Outcome::kReplied;
}

bool Call::make_room(std::size_t bytes) {
    const Status room = program_ != nullptr ? program_->workspace().source().make_room(bytes)
                                            : session().account()->make_room(bytes);
    if (!room.ok()) {
        reply_.status(room);
    }
    return room.ok();
}

kv::Lookup Call::find(std::size_t at, ByteView key, mvcc::Record* record) {
    kv::Lookup found = kv::Lookup::kAbsent;
    if (program_ != nullptr) {
        found = program_->find(key, spec_.read_verb(), record);
        program_->count_lookup(found == kv::Lookup::kFound);
        return found;
    }
    if (loaded_.empty()) {
        if (!hub_->is_only() && keyspace()->is_far(key) &&
            !session().pipeline().may_read_across(spec_, size())) {
            return kv::Lookup::kMustWait;
        }
        found = session().allows_stale_reads()
                    ? access().find(session().reads(), *keyspace(), key, record, spec_.read_verb())
                    : access().find_newest(
                          session().reads(), *keyspace(), key, record, spec_.read_verb());
    } else if (const LoadedRecord& known = loaded_[at]) {
        *record = *known;
        found = kv::Lookup::kFound;
    }
    if (found == kv::Lookup::kFound && session().touches_keys(spec_)) {
        hub_->accesses().note(
            key, session().client().last_used_ms, hub_->env().cores.self().value());
        access().note_cache_read(*keyspace(), key);
    }
    LookupCounts& statistics = executor_.lookups();
    statistics.hits += found == kv::Lookup::kFound ? 1U : 0U;
    statistics.misses += found == kv::Lookup::kAbsent ? 1U : 0U;
    return found;
}

bool Call::must_load_together() const {
    if (program_ != nullptr) {
        return false;
    }
    const kv::Keyspace& of = *keyspace();
    if (of.shards().size() <= 1 || !loaded_.empty() || session().allows_stale_reads()) {
        return false;
    }
    const KeyPositions positions(spec_, arguments_);
    if (positions.count() < 2) {
        return false;
    }
    const kv::KeyspaceShard& first = *of.shard_of(arguments_[positions.at(0)]);
    for (std::size_t i = 1; i < positions.count(); ++i) {
        if (!first.contains(arguments_[positions.at(i)])) {
            return true;
        }
    }
    return false;
}

Outcome Call::write(const mvcc::Operation& operation,
                    const Finisher& finisher,
                    std::int64_t number) {
    if (plan_ != nullptr) {
        // The replies of a run wait in one slot, so they must be short.
        if (operation.wants_previous || operation.kind == mvcc::OperationKind::kGet ||
            !mvcc::may_be_bundled(operation) || !kept_.empty()) {
            return Outcome::kNotNow;
        }
        plan_->operations[plan_->size] = operation;
        plan_->steps[plan_->size] = {.spec = &spec_, .finisher = &finisher, .number = number};
        return Outcome::kSubmitted;
    }
    if (program_ != nullptr) {
        // admits() comes first, so a refusal names the same permission as outside a program.
        if (mvcc::Record unused; finisher.is_lookup && program_->admits(operation)) {
            find(0, operation.key, &unused);  // counts the hit or miss
        }
        program_->write(operation, finisher, {.reply = reply_, .number = number});
        return Outcome::kReplied;
    }
    if (step_ != nullptr) {
        step_->plan(operation, finisher, number);
        return Outcome::kSubmitted;
    }
    return session().pipeline().propose(spec_, operation, finisher, number);
}

Outcome Call::write(const mvcc::Command& command, const Finisher& finisher, std::int64_t number) {
    if (plan_ != nullptr) {
        return Outcome::kNotNow;
    }
    if (program_ != nullptr) {
        program_->write(command, finisher, {.reply = reply_, .number = number});
        return Outcome::kReplied;
    }
    if (step_ == nullptr) {
        return session().pipeline().propose(spec_, command, finisher, number);
    }
    // The conditions of a queued command would become those of the whole transaction.
    KVSTORE_ASSERT(command.conditions.empty() && command.else_operations.empty());
    for (const mvcc::Operation& operation : command.operations) {
        step_->plan(operation, finisher, number);
    }
    return Outcome::kSubmitted;
}

ByteView Call::keep(Bytes bytes) {
    if (step_ != nullptr) {
        return step_->kept.emplace_front(std::move(bytes));
    }
    kept_ = std::move(bytes);
    return kept_;
}

mvcc::Command& Call::scratch_command() {
    return program_ != nullptr ? program_->scratch_command() : hub_->scratch_command();
}

Status Call::check_programs() {
    // The name is built only for the error.
    return access().check_programs(*keyspace(), {}).ok()
               ? Status()
               : access().check_programs(*keyspace(), upper_case(name()));
}

Outcome Call::run_as_program() {
    KVSTORE_ASSERT(!is_in_transaction());
    if (plan_ != nullptr) {
        return Outcome::kNotNow;
    }
    if (const Status supported = check_programs(); !supported.ok()) {
        return fail(error_text(supported));
    }
    return session().pipeline().run_program(spec_, arguments_);
}

Outcome Call::run_as_waiter(const WaitRule& rule) {
    KVSTORE_ASSERT(!is_in_transaction() && plan_ == nullptr && spec_.has(kFlagBlocks));
    if (const Status supported = check_programs(); !supported.ok()) {
        return fail(error_text(supported));
    }
    if (spec_.kind == CommandKind::kWrite && session().has_request()) {
        return fail(several_steps_text(name()));
    }
    session().pipeline().run_waiter(spec_, arguments_, rule);
    return Outcome::kSubmitted;
}

Outcome Call::await(AwaitedHandler handler, Bytes note) {
    KVSTORE_ASSERT(program_ == nullptr);
    if (plan_ != nullptr) {
        return Outcome::kNotNow;
    }
    if (step_ != nullptr) {
        step_->note = std::move(note);
        step_->awaited = handler;
        return Outcome::kSubmitted;
    }
    if (spec_.kind == CommandKind::kWrite && session().has_request()) {
        return fail(several_steps_text(name()));
    }
    return session().pipeline().await(spec_, arguments_, handler);
}

}  // namespace kvstore::resp
