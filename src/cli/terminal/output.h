// Data to stdout, messages to stderr.
#pragma once

#include <string>
#include <string_view>

namespace kvstore::cli {

[[nodiscard]] bool is_output_a_terminal();
// A terminal gets control characters as escapes; a pipe or a file gets the exact bytes.
// Returns: false when stdout takes no more.
bool write_output(std::string_view text);
// Why output was lost, once it was; empty before. A reader that closed its pipe loses nothing: it
// has what it wanted.
[[nodiscard]] std::string_view output_failure();
// Escapes control characters, except newlines and tabs.
void write_error(std::string_view text);
// Replaces the current line of the terminal at stderr. An empty text clears it.
void write_progress(std::string_view text);

// For a key or value in a row: shown_text() if stdout is a terminal, else the exact bytes.
[[nodiscard]] std::string shown_on_terminal(std::string bytes);

}  // namespace kvstore::cli
