#include "cli/terminal/output.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>
#include <utility>

#include <unistd.h>

#include "cli/terminal/shown_text.h"

namespace kvstore::cli {
namespace {

std::string& failure() {
    static std::string why;
    return why;
}

void write_to_stderr(std::string_view text) {
    // Nobody is left to tell when stderr fails.
    (void)std::fwrite(text.data(), 1, text.size(), stderr);
    (void)std::fflush(stderr);
}

}  // namespace

bool is_output_a_terminal() {
    static const bool kIsTerminal = ::isatty(STDOUT_FILENO) == 1;
    return kIsTerminal;
}

bool write_output(std::string_view text) {
    std::string escaped;
    if (is_output_a_terminal()) {
        escaped = terminal_text(text);
        text = escaped;
    }
    if (std::fwrite(text.data(), 1, text.size(), stdout) == text.size() &&
        std::fflush(stdout) == 0) {
        return true;
    }
    if (errno != EPIPE && failure().empty()) {
        failure() = std::strerror(errno);
    }
    return false;
}

std::string_view output_failure() {
    return failure();
}

void write_error(std::string_view text) {
    write_to_stderr(terminal_text(text));
}

void write_progress(std::string_view text) {
    write_to_stderr("\r" + terminal_text(text) + "\x1b[K");
}

std::string shown_on_terminal(std::string bytes) {
    return is_output_a_terminal() ? shown_text(bytes) : std::move(bytes);
}

}  // namespace kvstore::cli
