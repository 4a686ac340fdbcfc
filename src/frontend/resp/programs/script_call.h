// One call of a script inside a program: it finds the text, and runs the script's commands.
#pragma once

#include "frontend/resp/command.h"

namespace kvstore::resp {

struct ScriptCall {
    ByteView script;  // its text, or its SHA-1
    bool is_sha = false;
    bool is_read_only = false;
    Arguments keys;
    Arguments arguments;
};

inline constexpr std::string_view kNoScript = "NOSCRIPT No matching script. Please use EVAL.";

// Requires: the call is in a program.
Outcome run_script(Call& call, const ScriptCall& script);

}  // namespace kvstore::resp
