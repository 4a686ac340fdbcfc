#include "redis/key_call.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/assert.h"
#include "redis/command_table.h"
#include "redis/executor.h"
#include "redis/program_run.h"

namespace kvstore::redis {

Status long_collection_key_status() {
    return {Code::kTooLarge,
            "the key of a collection has at most " + std::to_string(mvcc::kCollectionKeyBytesMax) +
                " bytes; use a shorter key"};
}

bool moves_by_program(access::Access& access, const kv::Keyspace& keyspace, bool has_request_id) {
    return access.check_programs(keyspace, {}).ok() &&
           (!has_request_id || !keyspace.may_have_several_shards());
}

access::Access& KeyCall::access() {
    return executor_.access();
}

unsigned KeyCall::database() const {
    return program_ != nullptr ? program_->head().database : client_->state().database;
}

std::uint64_t KeyCall::now_ms() {
    return program_ != nullptr ? program_->workspace().date_ms() : access().now_ms();
}

// The record was current when the read began, or when it was written, whichever is later.
std::uint64_t KeyCall::read_age_ms() {
    // The cores' estimates of the date differ, and a TTL must not exceed the one that was set.
    constexpr std::uint64_t kWriteMarginMs = 10;
    if (loaded_.size() != 1) {
        return 0;
    }
    const LoadedRecord& record = loaded_.front();
    const auto waited_ms = static_cast<std::uint64_t>((executor_.env().clock.now() - load_began_) /
                                                      std::chrono::milliseconds(1));
    if (!record || waited_ms == 0) {
        return 0;
    }
    const ByteView key = arguments_[KeyPositions(spec_, arguments_).at(0)];
    const std::uint64_t written_ms = access().age_ms(*keyspace(), key, record->version);
    return std::min(waited_ms, written_ms - std::min(written_ms, kWriteMarginMs));
}

Outcome KeyCall::ok() {
    reply_.ok();
    return Outcome::kReplied;
}

Outcome KeyCall::fail(std::string_view error) {
    reply_.error(error);
    return Outcome::kReplied;
}

Outcome KeyCall::integer(std::int64_t number) {
    reply_.integer(number);
    return Outcome::kReplied;
}

Outcome KeyCall::simple(std::string_view text) {
    reply_.simple(text);
    return Outcome::kReplied;
}

Outcome KeyCall::bulk(ByteView bytes) {
    reply_.bulk(bytes);
    return Outcome::kReplied;
}

Outcome KeyCall::verbatim(std::string_view text) {
    reply_.verbatim(text);
    return Outcome::kReplied;
}

Status KeyCall::try_make_room(std::size_t bytes) {
    return program_ != nullptr ? program_->workspace().source().make_room(bytes)
                               : client_->account()->make_room(bytes);
}

bool KeyCall::make_room(std::size_t bytes) {
    const Status room = try_make_room(bytes);
    if (!room.ok()) {
        reply_.status(room);
    }
    return room.ok();
}

// Whether the read may look at the rows itself. On another core than the shard's, it could see its
// keys at different moments, or overtake a read that is on its way.
bool KeyCall::may_read_across() const {
    const bool is_of_one_key =
        (spec_.keys.first == spec_.keys.last && !spec_.keys.are_movable()) || size() == 2;
    return spec_.kind != CommandKind::kRead || (is_of_one_key && !client_->has_uncertain_reads());
}

kv::Lookup KeyCall::find(std::size_t at, ByteView key, mvcc::Record* record) {
    kv::Lookup found = kv::Lookup::kAbsent;
    if (program_ != nullptr) {
        found = program_->find(key, spec_.read_verb(), record);
        program_->count_lookup(found == kv::Lookup::kFound);
        return found;
    }
    if (loaded_.empty()) {
        if (!executor_.is_only() && keyspace()->is_far(key) && !may_read_across()) {
            return kv::Lookup::kMustWait;
        }
        found = allows_stale_reads()
                    ? access().find(client_->reads(), *keyspace(), key, record, spec_.read_verb())
                    : access().find_newest(
                          client_->reads(), *keyspace(), key, record, spec_.read_verb());
    } else if (const LoadedRecord& known = loaded_[at]) {
        *record = *known;
        found = kv::Lookup::kFound;
    }
    if (found == kv::Lookup::kFound && spec_.touches_keys(client_->state().is_no_touch)) {
        executor_.accesses().note(
            key, client_->state().last_used_ms, executor_.env().cores.self().value());
        access().note_cache_read(*keyspace(), key);
    }
    LookupCounts& statistics = executor_.lookups();
    statistics.hits += found == kv::Lookup::kFound ? 1U : 0U;
    statistics.misses += found == kv::Lookup::kAbsent ? 1U : 0U;
    return found;
}

bool KeyCall::must_load_together() const {
    if (program_ != nullptr) {
        return false;
    }
    const kv::Keyspace& of = *keyspace();
    if (of.shards().size() <= 1 || !loaded_.empty() || allows_stale_reads()) {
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

Outcome KeyCall::write(const mvcc::Operation& operation,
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
    action_.emplace<WriteOne>(
        WriteOne{.operations = operation, .finisher = &finisher, .number = number});
    return Outcome::kSubmitted;
}

Outcome KeyCall::write(const mvcc::Command& command,
                       const Finisher& finisher,
                       std::int64_t number) {
    if (plan_ != nullptr) {
        return Outcome::kNotNow;
    }
    if (program_ != nullptr) {
        program_->write(command, finisher, {.reply = reply_, .number = number});
        return Outcome::kReplied;
    }
    action_.emplace<WriteMany>(
        WriteMany{.operations = &command, .finisher = &finisher, .number = number});
    return Outcome::kSubmitted;
}

ByteView KeyCall::keep(Bytes bytes) {
    return kept_.emplace_front(std::move(bytes));
}

mvcc::Command& KeyCall::scratch_command() {
    return program_ != nullptr ? program_->scratch_command() : executor_.scratch_command();
}

Status KeyCall::check_programs() {
    // The name is built only for the error.
    return access().check_programs(*keyspace(), {}).ok()
               ? Status()
               : access().check_programs(*keyspace(), upper_case(name()));
}

Outcome KeyCall::run_as_program() {
    KVSTORE_ASSERT(!is_in_transaction());
    if (plan_ != nullptr) {
        return Outcome::kNotNow;
    }
    if (const Status supported = check_programs(); !supported.ok()) {
        return fail(error_text(supported));
    }
    action_.emplace<RunProgram>();
    return Outcome::kSubmitted;
}

Outcome KeyCall::run_as_waiter(const WaitRule& rule) {
    KVSTORE_ASSERT(!is_in_transaction() && plan_ == nullptr && spec_.has(kFlagBlocks));
    if (const Status supported = check_programs(); !supported.ok()) {
        return fail(error_text(supported));
    }
    action_.emplace<WaitRule>(rule);
    return Outcome::kSubmitted;
}

Outcome KeyCall::run_as_task(KeyTaskHandler handler) {
    KVSTORE_ASSERT(!is_in_transaction());
    if (plan_ != nullptr) {
        return Outcome::kNotNow;
    }
    action_.emplace<KeyTaskHandler>(handler);
    return Outcome::kSubmitted;
}

}  // namespace kvstore::redis
