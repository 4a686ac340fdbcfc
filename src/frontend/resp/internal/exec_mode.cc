#include "frontend/resp/internal/exec_mode.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"
#include "frontend/resp/internal/transaction.h"
#include "redis/command_table.h"

namespace kvstore::resp {
namespace {

// A larger queue runs as a command if it can, whose limits are higher.
constexpr std::size_t kOptionalProgramBytesMax = 4U << 20U;
// An older leader would ignore the cursor and the COUNT of a SCAN.
constexpr Level kListingLevel{4};

// What the commands of a queue do with their keys.
struct KeyUses {
    std::size_t count = 0;
    std::size_t written_count = 0;
    std::size_t returned_count = 0;     // whole values in replies
    std::size_t partly_read_count = 0;  // a command would return the whole value of each
    bool reads_overlong_key = false;    // it is absent, but a command cannot name it
    bool needs_command = false;
};

KeyUses count_key_uses(const TransactionQueue& queue, const kv::Limits& limits) {
    KeyUses uses;
    for (const TransactionStep& step : queue.steps()) {
        const CommandSpec& spec = *step.spec;
        const Arguments arguments = step.arguments.views();
        const redis::KeyPositions keys(spec, arguments);
        uses.count += keys.count();
        uses.returned_count += returned_value_count(spec, arguments);
        uses.needs_command = uses.needs_command || spec.has(kFlagPads) || reads_local_state(spec);
        if (spec.kind != CommandKind::kRead) {
            uses.written_count += keys.count();
            continue;
        }
        uses.partly_read_count += spec.has(kFlagReturnsValues) ? 0 : keys.count();
        for (std::size_t i = 0; i < keys.count(); ++i) {
            uses.reads_overlong_key |= arguments[keys.at(i)].size() > limits.key_bytes_max;
        }
    }
    return uses;
}

// A program merges such writes sooner, and watchers would miss their events.
bool writes_a_key_twice(const TransactionQueue& queue) {
    std::vector<ByteView> written;
    for (const TransactionStep& step : queue.steps()) {
        const Arguments arguments = step.arguments.views();
        const redis::KeyPositions keys(*step.spec, arguments);
        for (std::size_t i = 0; step.spec->kind != CommandKind::kRead && i < keys.count(); ++i) {
            written.push_back(arguments[keys.at(i)]);
        }
    }
    std::ranges::sort(written);
    return std::ranges::adjacent_find(written) != written.end();
}

// A program reads a value where that is stored. But it copies each value that it overwrites.
bool saves_moving_values(Session& session, const KeyUses& uses) {
    const TransactionQueue& queue = session.transaction();
    const kv::Keyspace& keyspace = *session.keyspace();
    return uses.partly_read_count > uses.written_count && !queue.is_unordered() &&
           moves_by_program(session) && !keyspace.is_dropped() &&
           !queue.may_span_shards(keyspace) && !writes_a_key_twice(queue);
}

// MEMORY USAGE can do without them, while MEMORY STATS cannot run in a program.
bool may_need_pages(const TransactionQueue& queue) {
    const auto awaits = [](const TransactionStep& step) {
        return step.spec->has(kFlagAwaits) &&
               redis::subcommand_has(*step.spec, step.arguments.views(), kFlagAwaits);
    };
    const auto moves = [](const TransactionStep& step) {
        return step.spec->has(kFlagMovesPages) && !step.spec->has(kFlagAwaits);
    };
    return queue.has_any(kFlagMovesPages) && (std::ranges::none_of(queue.steps(), awaits) ||
                                              std::ranges::any_of(queue.steps(), moves));
}

// For a queue of plain commands.
bool prefers_program(Session& session) {
    const TransactionQueue& queue = session.transaction();
    Hub& hub = session.hub();
    const KeyUses uses = count_key_uses(queue, hub.access().limits());
    if (queue.has_any(kFlagProgramInMulti) || uses.reads_overlong_key) {
        return moves_by_program(session);
    }
    // A retry of a request must take the same way as its first attempt.
    if (uses.needs_command || session.has_request() ||
        !values_fit_program(hub, uses.returned_count)) {
        return false;
    }
    // A program need not wait for earlier programs.
    return (session.pipeline().has_programs() && keys_fit_program(hub, uses.count)) ||
           saves_moving_values(session, uses);
}

}  // namespace

Result<bool> choose_program(Session& session) {
    TransactionQueue& queue = session.transaction();
    const bool lists = queue.has_listing() && session.hub().access().level() >= kListingLevel &&
                       moves_by_program(session);
    if (lists) {
        queue.list_in_program();
    }
    if (!queue.has_any(kFlagProgram)) {
        const bool prefers =
            lists || may_need_pages(queue) ? moves_by_program(session) : prefers_program(session);
        return prefers && queue.has_keys() && queue.byte_count() <= kOptionalProgramBytesMax &&
               queue.find_plain_write() == nullptr;
    }
    KVSTORE_TRY_OK(session.hub().access().check_programs(
        *session.keyspace(), "a transaction with a script or a collection"));
    if (const CommandSpec* const plain = queue.find_plain_write()) {
        return Status(
            Code::kInvalidArgument,
            redis::upper_case(plain->name) +
                " cannot share a transaction with a script or a collection; send it on its own");
    }
    return true;
}

}  // namespace kvstore::resp
