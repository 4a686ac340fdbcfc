// JSON as queries and schemas read it. Stored values and the constants of filters go through this
// one parser, so equal text gives equal numbers.
//
// Its verdicts are replicated state. json_test.cc fixes them, whatever the library's version:
//   * of two members with one name, the first counts
//   * an integer beyond 64 bits, a number beyond a double, or more than 32 levels is no JSON
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::query {

inline constexpr std::size_t kJsonDepthMax = 32;

__extension__ using Int128 = __int128;

struct JsonMember;

// A view of one value. Lifetime: until the next parse() of its parser.
class Json {
public:
    // kInteger is written without a fraction or an exponent.
    enum class Type : std::uint8_t { kNull, kBool, kInteger, kDouble, kString, kArray, kObject };

    [[nodiscard]] Type type() const;
    [[nodiscard]] bool is(Type wanted) const { return type() == wanted; }
    [[nodiscard]] bool is_number() const { return is(Type::kInteger) || is(Type::kDouble); }

    // Each requires its type.
    [[nodiscard]] bool as_bool() const;
    [[nodiscard]] Int128 as_integer() const;
    [[nodiscard]] double as_double() const;
    [[nodiscard]] std::string_view as_string() const;
    [[nodiscard]] std::vector<Json> items() const;
    [[nodiscard]] std::vector<JsonMember> members() const;  // as written, with repeated names

    // Nullopt also if this is no object.
    [[nodiscard]] std::optional<Json> find(std::string_view name) const;
    // A name that some object within this value has twice.
    [[nodiscard]] std::optional<std::string_view> find_repeated_name() const;

private:
    friend struct JsonAccess;
    std::array<std::uint64_t, 2> place_{};
};

struct JsonMember {
    std::string_view name;
    Json value;
};

// Sorted by name, with only the first member of each.
[[nodiscard]] std::vector<JsonMember> distinct_members(Json object);
// "null", "a boolean", "a number", "a string", "an array" or "an object".
[[nodiscard]] std::string_view describe(Json::Type type);

// Without blanks, and without the later ones of repeated names.
void append_json(std::string& to, Json value);
// Requires: `text` is UTF-8.
void append_json_string(std::string& to, std::string_view text);
void append_json_integer(std::string& to, Int128 number);
// Requires: it is finite.
void append_json_double(std::string& to, double number);

// It keeps about 15 bytes for each byte of the largest text so far.
class JsonParser {
public:
    explicit JsonParser(std::size_t depth_max = kJsonDepthMax);
    JsonParser(const JsonParser&) = delete;
    JsonParser& operator=(const JsonParser&) = delete;
    ~JsonParser();

    [[nodiscard]] std::optional<Json> try_parse(ByteView text);
    // Errors: kInvalidArgument, with the cause.
    Result<Json> parse(ByteView text);

private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace kvstore::query
