// The flags in the row of a command.
#pragma once

#include <cstdint>

namespace kvstore::redis {

// COMMAND INFO shows these. They equal those of Redis 7.0, because clients route by them.
using CommandFlags = std::uint32_t;
inline constexpr CommandFlags kFlagWrite = 1U << 0U;
inline constexpr CommandFlags kFlagReadonly = 1U << 1U;
inline constexpr CommandFlags kFlagDenyOom = 1U << 2U;
inline constexpr CommandFlags kFlagAdmin = 1U << 3U;
inline constexpr CommandFlags kFlagFast = 1U << 4U;
inline constexpr CommandFlags kFlagNoscript = 1U << 5U;
inline constexpr CommandFlags kFlagLoading = 1U << 6U;
inline constexpr CommandFlags kFlagStale = 1U << 7U;
inline constexpr CommandFlags kFlagNoAuth = 1U << 8U;
inline constexpr CommandFlags kFlagNoMulti = 1U << 10U;
inline constexpr CommandFlags kFlagAllowBusy = 1U << 11U;
inline constexpr CommandFlags kFlagPubsub = 1U << 12U;
// The flags below are internal, and COMMAND INFO does not show them.
// Can create far more bytes than its request has, all of which a program would log.
inline constexpr CommandFlags kFlagPads = 1U << 9U;
// Its reply can hold the whole value of each key.
inline constexpr CommandFlags kFlagReturnsValues = 1U << 13U;
// Inside MULTI, only a program can run it.
inline constexpr CommandFlags kFlagProgramInMulti = 1U << 14U;
// Uses state of its connection, so it is pointless on one that ends after this command.
inline constexpr CommandFlags kFlagConnection = 1U << 15U;
// A read whose subcommands with this flag run a coroutine. Those wait for all earlier commands.
inline constexpr CommandFlags kFlagAwaits = 1U << 16U;
// Its arguments may hold a password, so MONITOR and SLOWLOG hide them.
inline constexpr CommandFlags kFlagSecret = 1U << 17U;
// Reads keys that are not among its arguments, so it always runs as a program.
inline constexpr CommandFlags kFlagOtherKeys = 1U << 18U;
// Resets the idle time of its keys also after CLIENT NO-TOUCH.
inline constexpr CommandFlags kFlagTouches = 1U << 19U;
// May write, although COMMAND INFO does not say so.
inline constexpr CommandFlags kFlagMayWrite = 1U << 20U;
// Runs other commands, on any keys.
inline constexpr CommandFlags kFlagScript = 1U << 21U;
// Takes a value of any type, so it may run as a program, but also works where none can run.
inline constexpr CommandFlags kFlagMovesPages = 1U << 22U;
// Runs as a program (see ProgramRun). A read does so only if its pages are not at hand.
inline constexpr CommandFlags kFlagProgram = 1U << 23U;
// A RESP2 connection may run it while it has subscriptions.
inline constexpr CommandFlags kFlagWhileSubscribed = 1U << 24U;
// Only prepares the command after it, so it gets no trace span and does not end CLIENT CACHING.
inline constexpr CommandFlags kFlagNoSpan = 1U << 25U;
// May wait as long as the client asks. It starts when all earlier commands are answered, and the
// latency metrics leave it out. COMMAND INFO shows it for commands with keys.
inline constexpr CommandFlags kFlagBlocks = 1U << 26U;
// Its first argument is the database for the commands after it.
inline constexpr CommandFlags kFlagSelects = 1U << 27U;
// Ends an open MULTI, even if it is refused.
inline constexpr CommandFlags kFlagEndsMulti = 1U << 28U;
// Does not reset the idle time of its keys.
inline constexpr CommandFlags kFlagNoTouch = 1U << 29U;
// Does more than operations on keys of one shard, so no shard's log orders it. An EXEC with such a
// command waits for earlier commands, and later writes wait for the EXEC.
inline constexpr CommandFlags kFlagUnordered = 1U << 30U;
// Runs at once between MULTI and EXEC, instead of being queued.
inline constexpr CommandFlags kFlagAtOnce = 1U << 31U;

}  // namespace kvstore::redis
