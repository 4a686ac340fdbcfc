// Serves consecutive commands on keys together (docs/adr/0048-bundles-and-runs.md).
//
// A run checks the connection's mode, the caller and the shard once. Its reads look their keys up
// together, and its writes or programs share one slot. The commands' own handlers still plan and
// reply. A request that a run leaves goes through Session::dispatch(), which reports all errors.
#pragma once

#include <cstddef>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/request_reader.h"

namespace kvstore::resp {

// Whether the request has the right arity, and names keys that the permissions of kv protect.
[[nodiscard]] inline bool is_on_keys(const Request& request) {
    const CommandSpec* const spec = request.spec;
    return spec != nullptr && spec->keys.first == 1 && request.count > 1 &&
           (spec->permission == Permission::kKeys || spec->permission == Permission::kKeyNames) &&
           redis::arity_suits(spec->arity, request.count);
}
// Requires of these two: is_on_keys().
[[nodiscard]] inline ByteView first_key(const Request& request) {
    return request.first[1];
}
[[nodiscard]] inline bool has_one_key(const Request& request) {
    const redis::KeySpec& keys = request.spec->keys;
    return (keys.last == 1 && !keys.are_movable()) || request.count == 2;
}
[[nodiscard]] inline bool is_alike(const Request& one, const Request& other) {
    return one.spec == other.spec && one.count == other.count;
}
// Whether it is a batched read (reads/read_run.h) by its row and arity alone.
[[nodiscard]] inline bool is_plain_read(const Request& request) {
    return is_on_keys(request) && request.spec->kind == CommandKind::kRead &&
           !request.spec->has(kFlagBlocks | kFlagOtherKeys);
}

// Whether its handler would do nothing but start a program that writes and never waits.
[[nodiscard]] inline bool is_plain_program(const Request& request) {
    constexpr CommandFlags kKind = kFlagProgram | kFlagBlocks | kFlagMovesPages | kFlagUnordered;
    const CommandSpec* const spec = request.spec;
    return spec != nullptr && (spec->flags & kKind) == kFlagProgram &&
           spec->kind == CommandKind::kWrite && spec->permission == Permission::kKeys &&
           spec->subcommands.empty() && redis::arity_suits(spec->arity, request.count);
}

// These require a plain connection (Session::may_use_runs()), and return how many of the first
// requests they have started.

// Requires: is_plain_read() of the first; otherwise as ReadQueue::add().
std::size_t run_reads(Session& session, Requests requests);
// `begin` is where the first request starts in the input.
std::size_t run_writes(Session& session, Requests requests, std::size_t begin);
std::size_t run_programs(Session& session, Requests requests, std::size_t begin);

// Announces the keys of requests that will run one by one, so that memory fetches them meanwhile.
void hint_at_keys(Session& session, Requests requests);

}  // namespace kvstore::resp
