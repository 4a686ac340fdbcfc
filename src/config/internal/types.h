// The types of settings, and row(), which binds a type to a field.
//
// A type has a `syntax`, a parse() that returns nullopt for invalid text, and a format().
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/time.h"
#include "config/setting.h"
#include "env/network.h"

// Names a field of Config, however deeply it is nested. A pointer to member cannot do that.
// NOLINTBEGIN(bugprone-macro-parentheses): `path` is a list of member names
#define KVSTORE_FIELD(path)     \
    [](auto& config) -> auto& { \
        return config.path;     \
    }
// NOLINTEND(bugprone-macro-parentheses)

namespace kvstore::config {

// A number with inclusive bounds.
template <typename T>
struct Range {
    Syntax syntax;
    std::optional<T> (*parse_number)(std::string_view text);
    std::string (*format)(T value);
    T min;
    T max;
    bool accepts_zero = false;

    [[nodiscard]] std::optional<T> parse(std::string_view text) const {
        const std::optional<T> value = parse_number(text);
        const bool is_valid =
            value && ((*value >= min && *value <= max) || (accepts_zero && *value == T()));
        return is_valid ? value : std::nullopt;
    }
};

// One of a few words.
template <typename T>
struct Choice {
    using Word = std::pair<std::string_view, T>;

    Syntax syntax;
    std::vector<Word> words;

    [[nodiscard]] std::optional<T> parse(std::string_view text) const {
        // Tools that read YAML 1.1, such as Helm, turn an unquoted off into false.
        const std::string_view word = text == "false" ? "off" : text;
        const auto found = std::ranges::find(words, word, &Word::first);
        return found == words.end() ? std::nullopt : std::make_optional(found->second);
    }
    [[nodiscard]] std::string format(T value) const {
        const auto found = std::ranges::find(words, value, &Word::second);
        KVSTORE_ASSERT(found != words.end());
        return std::string(found->first);
    }
};

// Text that is stored as it is written.
struct Text {
    Syntax syntax;
    bool (*is_valid)(std::string_view text);  // null: any text

    [[nodiscard]] std::optional<std::string> parse(std::string_view text) const;
    [[nodiscard]] static std::string format(const std::string& value) { return value; }
};

// Any other type.
template <typename T>
struct Custom {
    Syntax syntax;
    std::optional<T> (*parse)(std::string_view text);
    std::string (*format)(const T& value);
};

// A number, or a word that leaves a std::optional empty.
template <typename T>
struct RangeOrWord {
    Syntax syntax;
    Range<T> range;
    std::string_view word;

    [[nodiscard]] std::optional<std::optional<T>> parse(std::string_view text) const {
        const std::optional<T> value = range.parse(text);
        return value || text == word ? std::make_optional(value) : std::nullopt;
    }
    [[nodiscard]] std::string format(std::optional<T> value) const {
        return value ? range.format(*value) : std::string(word);
    }
};

// "1000".
[[nodiscard]] Range<std::uint64_t> count(std::uint64_t min, std::uint64_t max);
// "512", "64MiB", "1.5Gi". A fraction of a byte is dropped.
[[nodiscard]] Range<std::uint64_t> size(std::uint64_t min, std::uint64_t max);
// "250ms", "1h30m".
[[nodiscard]] Range<Duration> duration(Duration min = {}, Duration max = Duration::max());
// A duration, where a number without a unit means seconds.
[[nodiscard]] Range<Duration> duration_or_seconds();
// From 0 to 1.
[[nodiscard]] Range<double> ratio();
// Off by default; the flag alone turns it on.
[[nodiscard]] Custom<bool> on_switch();
// The flag needs a value.
[[nodiscard]] Custom<bool> boolean();
[[nodiscard]] Custom<env::Address> listen_address();
// Empty text means "no listener".
[[nodiscard]] Custom<std::optional<env::Address>> optional_listen_address();
// Has a host that others can connect to. Empty text means "not set".
[[nodiscard]] Custom<env::Address> advertised_address();
[[nodiscard]] Text text(std::string placeholder,
                        std::string accepted = "any text",
                        bool (*is_valid)(std::string_view text) = nullptr);
[[nodiscard]] Text path();
// Also accepts a YAML list, whose items are joined with commas.
[[nodiscard]] Text list(Text type);
// --print-config leaves out the query of a URL.
[[nodiscard]] Text url(Text type);

[[nodiscard]] Syntax syntax_of_words(const std::vector<std::string_view>& words);

template <typename T>
[[nodiscard]] Choice<T> choice(std::vector<std::pair<std::string_view, T>> words) {
    std::vector<std::string_view> names(words.size());
    std::ranges::transform(words, names.begin(), &Choice<T>::Word::first);
    return {.syntax = syntax_of_words(names), .words = std::move(words)};
}

template <typename T>
[[nodiscard]] Range<T> or_zero(Range<T> range) {
    range.accepts_zero = true;
    range.syntax.accepted.insert(0, "0, or ");
    return range;
}

template <typename T>
[[nodiscard]] RangeOrWord<T> or_word(std::string_view word, const Range<T>& range) {
    Syntax syntax = range.syntax;
    syntax.placeholder += "|" + std::string(word);
    syntax.accepted.insert(0, std::string(word) + ", or ");
    return {.syntax = std::move(syntax), .range = range, .word = word};
}

template <typename Field, typename Type>
class FieldBinding final : public Binding {
public:
    FieldBinding(Field& (*write)(Config&), const Field& (*read)(const Config&), Type type)
        : write_(write), read_(read), type_(std::move(type)) {}

    bool parse(Config& config, std::string_view text) const override {
        const auto value = type_.parse(text);
        if (!value) {
            return false;
        }
        if constexpr (std::is_same_v<Type, Range<Duration>>) {
            write_(config) = std::chrono::duration_cast<Field>(*value);
        } else {
            write_(config) = static_cast<Field>(*value);
        }
        return true;
    }
    [[nodiscard]] std::string format(const Config& config) const override {
        if constexpr (std::is_same_v<Type, Range<std::uint64_t>>) {
            return type_.format(static_cast<std::uint64_t>(read_(config)));
        } else {
            return type_.format(read_(config));
        }
    }

private:
    Field& (*write_)(Config&);
    const Field& (*read_)(const Config&);
    Type type_;
};

// Makes a row of the table. `field` is a KVSTORE_FIELD().
// Requires: the field can hold every value of `type`.
template <typename Accessor, typename Type>
[[nodiscard]] Setting row(std::string_view name,
                          Accessor field,
                          const Type& type,
                          std::string_view description,
                          Traits traits = {}) {
    using Field = std::remove_reference_t<std::invoke_result_t<Accessor, Config&>>;
    if constexpr (std::is_same_v<Type, Range<std::uint64_t>>) {
        KVSTORE_ASSERT(std::in_range<Field>(type.max));
    }
    if (traits.visibility == Visibility::kOfType) {
        traits.visibility = std::is_same_v<Type, Text> ? Visibility::kPrivate : Visibility::kPublic;
    }
    return {.name = name,
            .group = {},
            .description = description,
            .syntax = type.syntax,
            .traits = std::move(traits),
            .binding = std::make_shared<FieldBinding<Field, Type>>(field, field, type)};
}

}  // namespace kvstore::config
