// One call of a script or function: it finds the code, and runs its commands inside a program.
#pragma once

#include <cstddef>
#include <cstdint>

#include "redis/key_call.h"

namespace kvstore::redis {

// What the first argument of the call is.
enum class ScriptForm : std::uint8_t { kText, kSha, kFunction };

// The handler of EVAL, FCALL and their relatives. A row with kFlagReadonly refuses writes.
Outcome run_script(KeyCall& call, ScriptForm form);
template <ScriptForm Form>
Outcome script_command(KeyCall& call) {
    return run_script(call, Form);
}

inline constexpr std::size_t kShaDigits = 40;

}  // namespace kvstore::redis
