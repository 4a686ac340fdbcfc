// A request as MONITOR and SLOWLOG show it.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "redis/command_spec.h"

namespace kvstore::redis {

inline constexpr std::string_view kRedacted = "(redacted)";

struct ShownLimits {
    std::size_t count;
    std::size_t bytes;  // of each argument
};

// Copies the arguments, shortened and without secrets.
[[nodiscard]] std::vector<Bytes> shown_arguments(const CommandSpec& spec,
                                                 Arguments arguments,
                                                 ShownLimits limits);

// A line of MONITOR, without its time and its end.
[[nodiscard]] Bytes describe_for_monitors(unsigned database,
                                          std::string_view client,
                                          const CommandSpec& spec,
                                          Arguments arguments);

}  // namespace kvstore::redis
