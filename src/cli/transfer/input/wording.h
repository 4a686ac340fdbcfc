// Parts of the messages of the import commands.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kvstore::cli {

// "1 key", "1,200 keys".
[[nodiscard]] std::string count_of(std::uint64_t count, std::string_view noun);

// Text of a file in single quotes: shortened, and safe for a terminal.
[[nodiscard]] std::string quote_text(std::string_view text);

// "'a', 'b', 'c'", with at most 20 names.
[[nodiscard]] std::string quote_list(std::span<const std::string> names);

}  // namespace kvstore::cli
