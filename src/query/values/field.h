// A key as a query sees it, and the fields that can be read from it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/status.h"
#include "query/values/cast.h"
#include "query/values/json.h"

namespace kvstore::query {

inline constexpr std::uint32_t kLeftMax = 65'536;

enum class Operation : std::uint8_t;  // values/operation.h

struct Row {
    ByteView key{};
    std::optional<Json> object{};  // nullopt: the value is no JSON object
    std::string_view type = "string";
    std::uint64_t size = 0;
    std::uint64_t version = 0;
    std::uint64_t revision = 0;
    std::uint64_t expires_at_ms = 0;        // 0: never
    std::optional<std::uint64_t> length{};  // of a collection
    std::uint64_t now_ms = 0;
    std::size_t prefix_size = 0;  // of the prefix that is queried
    // The sorted top-level members in which `object` differs from the stored value.
    std::vector<std::string> altered{};
    bool is_unread = false;          // there is no `object`, although the value may have fields
    std::optional<ByteView> text{};  // the stored value of a string, for casts of `value`
};

[[nodiscard]] bool starts_like_object(ByteView value);
// For Row::object.
[[nodiscard]] std::optional<Json> parse_object(JsonParser& parser, ByteView value);

// The entry of a boolean field in a list of `numeric` names. It is not UTF-8, and so is no name.
// Index states and queries between nodes hold these lists.
[[nodiscard]] inline std::string boolean_entry(std::string_view name) {
    return std::string(1, '\xff').append(name);
}

// A Redis hash as the text of an object of strings. A field whose name is in the sorted `numeric`
// becomes a number if its text is one in JSON. If its boolean_entry() is there, the texts true,
// false, 1 and 0 become booleans.
// Returns: nullopt: a name or a value is not UTF-8.
[[nodiscard]] std::optional<std::string> hash_as_json(
    JsonParser& parser,
    std::span<const std::pair<ByteView, ByteView>> fields,
    std::span<const std::string> numeric);

// A value that a query takes from each row: a stored one, or a formula over other fields.
struct Field {
    enum class Source : std::uint8_t {
        kValue,
        kKey,
        kSize,
        kVersion,
        kRevision,
        kExpiresAt,
        kType,
        kPrefix,     // the key up to the first ':' or '/' after the prefix that is queried
        kSizeClass,  // the lowest power of 4, from 16 on, that is not below the size
        kTtlClass,   // a minute, hour, day, week, 30 days, year or century; in seconds
        kLength,
        kFormula,
    };

    // The first name may be a built-in field, or `value`. Errors: kInvalidArgument.
    static Result<Field> of_names(std::vector<std::string> names);
    // Names with dots between them. Errors: kInvalidArgument.
    static Result<Field> parse(std::string_view path);

    // For people, and as the name of a column.
    [[nodiscard]] std::string text() const;
    // The first name of its path, which for a built-in field is its own name.
    [[nodiscard]] std::string_view first_name() const;
    [[nodiscard]] bool is_valid() const;
    [[nodiscard]] bool is_formula() const { return source == Source::kFormula; }
    // Whether it is anything but the value at its path.
    [[nodiscard]] bool is_computed() const {
        return left != 0 || cast != Cast::kNone || is_formula();
    }
    [[nodiscard]] bool is_whole_key() const { return source == Source::kKey && !is_computed(); }
    // Whether it is a cast of `value`, which also reads a string that is no JSON object.
    [[nodiscard]] bool reads_text() const {
        return cast != Cast::kNone && source == Source::kValue && members.empty() && left == 0;
    }
    // Whether the row may lack some of what is stored at its path.
    [[nodiscard]] bool is_incomplete_in(const Row& row) const;
    // Nullopt: it is missing, or the field is built in. It ignores `left` and `cast`.
    [[nodiscard]] std::optional<Json> find_in(const Row& row) const;
    // Appends its value in the form of ordered.h. A missing one is null.
    // Requires: it is no formula; those need an Evaluator.
    void put(Bytes& to, const Row& row) const;
    // The same without `left` and `cast`.
    void put_stored(Bytes& to, const Row& row) const;

    Source source = Source::kValue;
    std::vector<std::string> members{};  // the path in the value
    // Only so many characters of a string; anything else is then null. 0: the whole value.
    std::uint32_t left = 0;
    Cast cast = Cast::kNone;  // applies after `left`
    // Only a formula has these, and only a formula encodes them.
    Operation operation{};
    std::vector<Field> operands{};
    std::vector<Bytes> constants{};  // as in ordered.h, rising

    void transfer(Bytes& to) const;
    void transfer(Decoder& from, std::size_t depth = 1);
    static auto fields(auto& it) {
        return [&it](auto& stream) {
            it.transfer(stream);
        };
    }
    friend bool operator==(const Field&, const Field&) = default;
};

// A name from a request or a value, shortened and made safe, in single quotes.
[[nodiscard]] std::string in_quotes(std::string_view name);
// The first `count` characters. A byte that is not UTF-8 may count as part of the one before it.
[[nodiscard]] std::string_view first_characters(std::string_view text, std::size_t count);
[[nodiscard]] std::size_t count_characters(std::string_view text);

}  // namespace kvstore::query
