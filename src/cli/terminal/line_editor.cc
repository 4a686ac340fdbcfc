#include "cli/terminal/line_editor.h"

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include <editline/readline.h>
#include <langinfo.h>

#include "base/text/ascii.h"
#include "cli/terminal/text_table.h"

namespace kvstore::cli {
namespace {

constexpr int kHistoryMax = 1000;
constexpr const char* kPrompt = "kvstore> ";

// libedit drops every character that its locale lacks. The user's own is asked first; the usual
// one of containers and services, "C", knows ASCII alone, while their terminals send UTF-8.
locale_t find_locale() {
    for (const char* const name : {"", "C.UTF-8"}) {
        const locale_t locale = ::newlocale(LC_CTYPE_MASK, name, nullptr);
        if (locale == nullptr) {
            continue;
        }
        if (std::strcmp(::nl_langinfo_l(CODESET, locale), "ANSI_X3.4-1968") != 0) {
            return locale;
        }
        ::freelocale(locale);
    }
    return nullptr;
}

// Gives this thread a locale for as long as libedit works. The whole process keeps its own, since
// setlocale() is not safe beside other threads.
class LocaleScope {
public:
    explicit LocaleScope(locale_t locale)
        : before_(::uselocale(locale == nullptr ? ::uselocale(nullptr) : locale)) {}
    LocaleScope(const LocaleScope&) = delete;
    LocaleScope& operator=(const LocaleScope&) = delete;
    ~LocaleScope() { ::uselocale(before_); }

private:
    locale_t before_;
};

// What the terminal sends, with its own editing alone. Nullopt at the end.
std::optional<std::string> read_plain_line() {
    (void)std::fputs(kPrompt, stdout);
    (void)std::fflush(stdout);
    std::string text;
    int c = 0;
    while ((c = std::getc(stdin)) != EOF && c != '\n') {
        text += static_cast<char>(c);
    }
    return c == EOF && text.empty() ? std::nullopt : std::optional(std::move(text));
}

// libedit's callbacks carry no context.
std::vector<std::string_view>& completions() {
    static std::vector<std::string_view> names;
    return names;
}

// The next name that begins with `text`; `is_next` is 0 for the first call.
char* next_completion(const char* text, int is_next) {
    static std::size_t at = 0;
    at = is_next == 0 ? 0 : at;
    while (at < completions().size()) {
        const std::string_view name = completions()[at++];
        if (name.starts_with(upper_case(text))) {
            return ::strndup(name.data(), name.size());
        }
    }
    return nullptr;
}

char** complete(const char* text, int start, int /*end*/) {
    rl_attempted_completion_over = 1;
    return start == 0 ? rl_completion_matches(text, next_completion) : nullptr;
}

}  // namespace

LineEditor::LineEditor(std::vector<std::string_view> names) : locale_(find_locale()) {
    const LocaleScope scope(locale_);
    completions() = std::move(names);
    rl_attempted_completion_function = complete;
    using_history();
    stifle_history(kHistoryMax);
    const char* home = std::getenv("HOME");
    if (home != nullptr && *home != '\0') {
        history_file_ = std::string(home) + "/.kvstore_history";
        (void)::read_history(history_file_.c_str());
    }
}

LineEditor::~LineEditor() {
    {
        const LocaleScope scope(locale_);
        if (!history_file_.empty()) {
            (void)write_history(history_file_.c_str());
        }
    }
    if (locale_ != nullptr) {
        ::freelocale(locale_);
    }
}

std::optional<std::string> LineEditor::read() {
    if (locale_ == nullptr) {
        return read_plain_line();
    }
    const LocaleScope scope(locale_);
    char* line = readline(kPrompt);
    if (line == nullptr) {
        return std::nullopt;
    }
    std::string text(line);
    std::free(line);  // NOLINT(cppcoreguidelines-no-malloc): readline() allocated it
    if (!text.empty()) {
        (void)add_history(text.c_str());
    }
    return text;
}

}  // namespace kvstore::cli
