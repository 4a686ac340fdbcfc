#include "kv/shard/internal/request.h"

#include <utility>

#include "base/fields.h"
#include "base/hash.h"
#include "crypto/digest.h"
#include "kv/shard/collector.h"
#include "mvcc/ledger/requests.h"
#include "mvcc/outcome_codec.h"
#include "security/caller.h"

namespace kvstore::kv {
namespace {

std::uint64_t with_number(std::uint64_t hash, std::uint64_t number) {
    return mix64(hash + 1) ^ number;
}

std::uint64_t with_test(std::uint64_t hash, ByteView key, mvcc::Condition test) {
    // A client that retries an EXEC watches the key again, at a later revision.
    if (test.kind == mvcc::ConditionKind::kMissingSince) {
        test = {.kind = mvcc::ConditionKind::kModRevision};
    }
    hash = with_number(hash64(key, hash), static_cast<std::uint64_t>(test.kind));
    return hash64(test.value, with_number(hash, test.revision.value()));
}

// Equal for all attempts of one request, on any node.
// Without ends: a client may work them out again for each attempt.
std::uint64_t fingerprint_of(const mvcc::Command& command) {
    std::uint64_t hash = with_number(command.conditions.size(), command.operations.size());
    for (const mvcc::KeyCondition& condition : command.conditions) {
        hash = with_test(hash, condition.key, condition.condition);
    }
    for (const auto* operations : {&command.operations, &command.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            const bool is_put = operation.kind == mvcc::OperationKind::kPut;
            hash = with_number(hash, static_cast<std::uint64_t>(operation.kind));
            hash = with_number(hash, is_put ? 0 : static_cast<std::uint64_t>(operation.delta));
            hash = with_number(hash, mvcc::is_lease(operation.lease) ? operation.lease : 0);
            hash = with_number(hash, operation.wants_previous ? 1 : 0);
            hash = hash64(operation.argument, with_test(hash, operation.key, operation.condition));
        }
    }
    return hash;
}

}  // namespace

void add_request(const CallContext& context, mvcc::Command& command) {
    if (context.is_all_or_nothing) {
        command.control = {.is_all_or_nothing = true};
    }
    if (!context.request.is_set()) {
        return;
    }
    std::uint64_t fingerprint = fingerprint_of(command);
    fingerprint = context.is_all_or_nothing ? with_number(fingerprint, 1) : fingerprint;
    // A repeat is given the first outcome, so one user must not be able to match another's.
    if (Bytes named = context.caller ? context.caller->credential.label() : ""; !named.empty()) {
        put_big_endian64(named, fingerprint);
        const Bytes digest = crypto::sha256(named);
        fingerprint = Decoder(digest).big_endian64();
    }
    command.control = {.request = context.request,
                       .fingerprint = fingerprint,
                       .is_all_or_nothing = context.is_all_or_nothing};
}

void ask_for_note(mvcc::Command& command) {
    if (command.control && command.control->request.is_set()) {
        command.control->wants_note = true;
    }
}

Bytes encode_note(const CommandOutcome& others, const std::vector<std::size_t>& deciding_places) {
    mvcc::OutcomeWriter writer(mvcc::Requests::kOutcomeBytesMax);
    tell_outcome(others, writer);
    Bytes note;
    if (writer.is_whole() &&
        std::ranges::none_of(others.operations, &OperationOutcome::lacks_value)) {
        put_field(note, deciding_places);
        note.append(writer.bytes());
    } else {
        note = "\xff";
    }
    return note;
}

Result<CommandOutcome> outcome_from_note(CommandOutcome repeat) {
    if (repeat.operations.empty()) {
        return mvcc::done_without_outcome_status();
    }
    const Bytes note = std::move(repeat.operations.back().text);
    repeat.operations.pop_back();
    Decoder from(note);
    std::vector<std::uint64_t> places;
    take_field(from, places);
    OutcomeCopy others;
    const auto is_inside = [&others](std::uint64_t place) {
        return place < others.outcome.operations.size();
    };
    if (!from.ok() || !mvcc::replay_outcome(from.rest(), &others).ok() ||
        places.size() != repeat.operations.size() || !std::ranges::all_of(places, is_inside)) {
        return mvcc::done_without_outcome_status();
    }
    for (std::size_t i = 0; i < places.size(); ++i) {
        others.outcome.operations[places[i]] = std::move(repeat.operations[i]);
    }
    repeat.operations = std::move(others.outcome.operations);
    repeat.conditions_held = others.outcome.conditions_held;
    repeat.changed = std::ranges::any_of(repeat.operations, &OperationOutcome::changed);
    return repeat;
}

Result<CommandOutcome> outcome_of_repeat(const Keyspace& keyspace, CommandOutcome repeat) {
    if (keyspace.may_have_split() && !repeat.operations.empty() &&
        repeat.operations.back().text.empty()) {
        repeat.operations.pop_back();
        return repeat;
    }
    return outcome_from_note(std::move(repeat));
}

}  // namespace kvstore::kv
