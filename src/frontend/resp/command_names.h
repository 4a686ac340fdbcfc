// The names of the module `redis` that rows and handlers use on nearly every line. All others are
// written with their namespace.
#pragma once

#include "redis/command_rows.h"

namespace kvstore::resp {

using redis::Arguments;
using redis::CommandFlags;
using redis::CommandKind;
using redis::CommandRows;
using redis::CommandSpec;
using redis::KeyCall;
using redis::Outcome;
using redis::Permission;
using redis::ReplyWriter;
using redis::Subcommand;

using enum redis::CommandKind;
using redis::kAdministers;
using redis::kAnyState;
using redis::kHelp;
using redis::kNoKeys;
using redis::run_subcommand;

using redis::kFlagAdmin;
using redis::kFlagAllowBusy;
using redis::kFlagAtOnce;
using redis::kFlagAwaits;
using redis::kFlagBlocks;
using redis::kFlagConnection;
using redis::kFlagDenyOom;
using redis::kFlagEndsMulti;
using redis::kFlagFast;
using redis::kFlagLoading;
using redis::kFlagMayWrite;
using redis::kFlagMovesPages;
using redis::kFlagNoAuth;
using redis::kFlagNoMulti;
using redis::kFlagNoscript;
using redis::kFlagNoSpan;
using redis::kFlagNoTouch;
using redis::kFlagOtherKeys;
using redis::kFlagPads;
using redis::kFlagProgram;
using redis::kFlagProgramInMulti;
using redis::kFlagPubsub;
using redis::kFlagReadonly;
using redis::kFlagReturnsValues;
using redis::kFlagScript;
using redis::kFlagSecret;
using redis::kFlagSelects;
using redis::kFlagStale;
using redis::kFlagUnordered;
using redis::kFlagWhileSubscribed;
using redis::kFlagWrite;

}  // namespace kvstore::resp
