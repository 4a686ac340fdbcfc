#include "query/values/json.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <set>

#include <simdjson.h>

#include "base/assert.h"
#include "base/json_escape.h"

namespace kvstore::query {

namespace dom = simdjson::dom;

struct JsonAccess {
    static dom::element element_of(Json json) { return std::bit_cast<dom::element>(json.place_); }
    static Json json_of(dom::element element) {
        Json json;
        json.place_ = std::bit_cast<decltype(json.place_)>(element);
        return json;
    }
};

namespace {

template <typename T>
T content_of(Json json) {
    T content{};
    const simdjson::error_code error = JsonAccess::element_of(json).get(content);
    KVSTORE_ASSERT(error == simdjson::SUCCESS);
    return content;
}

std::optional<std::string_view> find_repeat_among(dom::object object) {
    // Most objects are small, and need no memory.
    constexpr std::size_t kFewNames = 16;
    std::array<std::string_view, kFewNames> few;
    std::set<std::string_view> many;
    std::size_t count = 0;
    for (const dom::key_value_pair member : object) {
        if (std::ranges::count(few.begin(), few.begin() + count, member.key) != 0 ||
            (count == kFewNames && !many.insert(member.key).second)) {
            return member.key;
        }
        if (count < kFewNames) {
            few[count++] = member.key;
        }
    }
    return std::nullopt;
}

// A template, since only newer versions of the library have BIGINT_ERROR.
template <typename Error>
std::string_view cause_of(Error error) {
    if constexpr (requires { Error::BIGINT_ERROR; }) {
        error = error == Error::BIGINT_ERROR ? simdjson::NUMBER_ERROR : error;
    }
    switch (error) {
        case simdjson::DEPTH_ERROR: return "it has more than 32 levels";
        case simdjson::NUMBER_ERROR: return "a number is malformed or too large";
        case simdjson::UTF8_ERROR: return "it is not UTF-8";
        case simdjson::EMPTY: return "it is empty";
        case simdjson::STRING_ERROR:
        case simdjson::UNESCAPED_CHARS:
        case simdjson::UNCLOSED_STRING: return "a string is not closed, or not properly escaped";
        default: return "check its commas, brackets and quotes";
    }
}

}  // namespace

Json::Type Json::type() const {
    switch (JsonAccess::element_of(*this).type()) {
        case dom::element_type::BOOL: return Type::kBool;
        case dom::element_type::INT64:
        case dom::element_type::UINT64: return Type::kInteger;
        case dom::element_type::DOUBLE: return Type::kDouble;
        case dom::element_type::STRING: return Type::kString;
        case dom::element_type::ARRAY: return Type::kArray;
        case dom::element_type::OBJECT: return Type::kObject;
        case dom::element_type::NULL_VALUE: break;
    }
    return Type::kNull;
}

bool Json::as_bool() const {
    return content_of<bool>(*this);
}

Int128 Json::as_integer() const {
    return JsonAccess::element_of(*this).is_int64() ? Int128{content_of<std::int64_t>(*this)}
                                                    : Int128{content_of<std::uint64_t>(*this)};
}

double Json::as_double() const {
    return content_of<double>(*this);
}

std::string_view Json::as_string() const {
    return content_of<std::string_view>(*this);
}

std::vector<Json> Json::items() const {
    const auto array = content_of<dom::array>(*this);
    std::vector<Json> all;
    all.reserve(array.size());
    for (const dom::element item : array) {
        all.push_back(JsonAccess::json_of(item));
    }
    return all;
}

std::vector<JsonMember> Json::members() const {
    const auto object = content_of<dom::object>(*this);
    std::vector<JsonMember> all;
    all.reserve(object.size());
    for (const dom::key_value_pair member : object) {
        all.push_back({.name = member.key, .value = JsonAccess::json_of(member.value)});
    }
    return all;
}

std::optional<Json> Json::find(std::string_view name) const {
    dom::element found;
    if (JsonAccess::element_of(*this).at_key(name).get(found) != simdjson::SUCCESS) {
        return std::nullopt;
    }
    return JsonAccess::json_of(found);
}

std::optional<std::string_view> Json::find_repeated_name() const {
    std::optional<std::string_view> name;
    if (is(Type::kArray)) {
        for (const dom::element item : content_of<dom::array>(*this)) {
            name = name ? name : JsonAccess::json_of(item).find_repeated_name();
        }
    } else if (is(Type::kObject)) {
        const auto object = content_of<dom::object>(*this);
        name = find_repeat_among(object);
        for (const dom::key_value_pair member : object) {
            name = name ? name : JsonAccess::json_of(member.value).find_repeated_name();
        }
    }
    return name;
}

std::vector<JsonMember> distinct_members(Json object) {
    std::vector<JsonMember> members = object.members();
    // The parser stores the names in the order of the text.
    std::ranges::sort(members, {}, [](const JsonMember& member) {
        return std::pair(member.name, std::bit_cast<std::uintptr_t>(member.name.data()));
    });
    const auto repeats = std::ranges::unique(members, {}, &JsonMember::name);
    members.erase(repeats.begin(), repeats.end());
    return members;
}

std::string_view describe(Json::Type type) {
    constexpr auto kNames = std::to_array<std::string_view>(
        {"null", "a boolean", "a number", "a number", "a string", "an array", "an object"});
    return kNames[static_cast<std::size_t>(type)];
}

void append_json_string(std::string& to, std::string_view text) {
    append_json_escaped(to += '"', text);
    to += '"';
}

void append_json_integer(std::string& to, Int128 number) {
    to += number < 0 ? "-" : "";
    const std::size_t first = to.size();
    do {
        const auto digit = static_cast<int>(number % 10);
        to += static_cast<char>('0' + std::max(digit, -digit));
        number /= 10;
    } while (number != 0);
    std::reverse(to.begin() + static_cast<std::ptrdiff_t>(first), to.end());
}

void append_json_double(std::string& to, double number) {
    // Without an exponent, a large one would read as an integer beyond 64 bits.
    constexpr double kPlainMax = 1e15;
    std::array<char, 32> text{};
    const std::to_chars_result written =
        std::max(number, -number) < kPlainMax
            ? std::to_chars(text.begin(), text.end(), number)
            : std::to_chars(text.begin(), text.end(), number, std::chars_format::scientific);
    to.append(text.data(), written.ptr);
}

void append_json(std::string& to, Json value) {
    std::string_view separator;
    switch (value.type()) {
        case Json::Type::kNull: to += "null"; break;
        case Json::Type::kBool: to += value.as_bool() ? "true" : "false"; break;
        case Json::Type::kInteger: append_json_integer(to, value.as_integer()); break;
        case Json::Type::kDouble: append_json_double(to, value.as_double()); break;
        case Json::Type::kString: append_json_string(to, value.as_string()); break;
        case Json::Type::kArray:
            to += '[';
            for (const Json item : value.items()) {
                append_json(to += std::exchange(separator, ","), item);
            }
            to += ']';
            break;
        case Json::Type::kObject: {
            const bool has_repeat = find_repeat_among(content_of<dom::object>(value)).has_value();
            to += '{';
            for (const JsonMember& member :
                 has_repeat ? distinct_members(value) : value.members()) {
                append_json_string(to += std::exchange(separator, ","), member.name);
                append_json(to += ':', member.value);
            }
            to += '}';
            break;
        }
    }
}

struct JsonParser::State {
    dom::parser parser;
    // The last text and its outcome. A write asks twice: for its schema, and for its indexes.
    std::string text;
    dom::element root;
    simdjson::error_code error = simdjson::EMPTY;
};

JsonParser::JsonParser(std::size_t depth_max) : state_(std::make_unique<State>()) {
    // The library counts the document as a level.
    const simdjson::error_code error = state_->parser.allocate(1024, depth_max + 1);
    KVSTORE_ASSERT(error == simdjson::SUCCESS);
}

JsonParser::~JsonParser() = default;

std::optional<Json> JsonParser::try_parse(ByteView text) {
    State& state = *state_;
    if (const std::size_t size = text.size(); text != state.text) {
        state.text.assign(text).append(simdjson::SIMDJSON_PADDING, '\0');
        state.error = size == 0
                          ? simdjson::EMPTY
                          : state.parser.parse(state.text.data(), size, /*realloc_if_needed=*/false)
                                .get(state.root);
        state.text.resize(size);
        // Only newer versions of the library skip a byte order mark.
        if (state.error == simdjson::SUCCESS && state.text.starts_with("\xef\xbb\xbf")) {
            state.error = simdjson::TAPE_ERROR;
        }
    }
    // Replicas must not differ in their verdict.
    KVSTORE_ASSERT(state.error != simdjson::MEMALLOC);
    return state.error == simdjson::SUCCESS ? std::optional(JsonAccess::json_of(state.root))
                                            : std::nullopt;
}

Result<Json> JsonParser::parse(ByteView text) {
    if (const std::optional<Json> json = try_parse(text)) {
        return *json;
    }
    return Status(Code::kInvalidArgument, "not JSON: " + std::string(cause_of(state_->error)));
}

}  // namespace kvstore::query
