#include "admin/fields.h"

#include <chrono>
#include <string>

#include "base/parse.h"
#include "base/time_text.h"
#include "http/spelling.h"

namespace kvstore::admin {
namespace {

using std::chrono::milliseconds;

std::optional<Duration> duration_of(const boost::json::value* value) {
    return value != nullptr && value->is_string() ? parse_duration(value->as_string())
                                                  : std::nullopt;
}

Status check_duration(const Field& field, const boost::json::value& value) {
    const milliseconds min(field.min);
    const Duration max = field.max == UINT64_MAX ? Duration::max() : milliseconds(field.max);
    const std::optional<Duration> given = duration_of(&value);
    if (given && *given >= min && *given <= max) {
        return {};
    }
    std::string why = "must be a duration such as 10s or 1h30m";
    why += field.min != 0 ? ", at least " + format_duration(min) : "";
    why += field.max != UINT64_MAX ? ", at most " + format_duration(max) : "";
    return http::refuse_name(field.name, why);
}

Status check_text(const Field& field, const boost::json::object& given) {
    KVSTORE_TRY(const std::optional<Bytes> text, http::bytes_member(given, field.name));
    // An empty string is often a variable that was not set, and absent may mean "all".
    const bool is_refused = text == "" && field.place == Field::Place::kBody;
    return is_refused ? http::refuse_name(field.name, "must not be empty") : Status();
}

Status check_field(const Field& field, const boost::json::object& given) {
    using enum Field::Type;
    const boost::json::value* const value = given.if_contains(field.name);
    if (field.type == kBytes && given.contains(std::string(field.name) + "_base64")) {
        return check_text(field, given);
    }
    if (value == nullptr || (value->is_null() && field.is_nullable)) {
        const bool is_needed = field.is_required || field.place == Field::Place::kPath;
        return is_needed ? http::refuse_name(field.name, "is missing") : Status();
    }
    if (value->is_null() && field.type != kJson) {
        return http::refuse_name(field.name, "must not be null");
    }
    switch (field.type) {
        case kText:
        case kBytes: return check_text(field, given);
        case kBool:
            return value->is_bool() ? Status()
                                    : http::refuse_name(field.name, "must be true or false");
        case kNumber: return http::number_member(given, field.name, field.min, field.max).status();
        case kDuration: return check_duration(field, *value);
        case kKeys: return http::keys_member(given, field.name, SIZE_MAX).status();
        case kJson: break;
    }
    return {};
}

}  // namespace

Result<Fields> Fields::check(std::span<const Field> declared, boost::json::object given) {
    for (const Field& field : declared) {
        KVSTORE_TRY_OK(check_field(field, given));
    }
    return Fields(std::move(given));
}

Bytes Fields::text(std::string_view name) const {
    const auto text = http::bytes_member(json_, name);
    return text.ok() ? text->value_or("") : Bytes();
}

Bytes Fields::text_or(std::string_view name, ByteView fallback) const {
    return has(name) ? text(name) : Bytes(fallback);
}

bool Fields::is_true(std::string_view name) const {
    const boost::json::value* const value = json_.if_contains(name);
    return value != nullptr && value->is_bool() && value->as_bool();
}

std::optional<std::uint64_t> Fields::number(std::string_view name) const {
    const auto number = http::number_member(json_, name, 0, UINT64_MAX);
    return number.ok() ? *number : std::nullopt;
}

std::optional<Duration> Fields::duration(std::string_view name) const {
    return duration_of(json_.if_contains(name));
}

std::uint64_t Fields::duration_ms(std::string_view name, std::uint64_t fallback) const {
    const std::optional<Duration> given = duration(name);
    return given ? static_cast<std::uint64_t>(*given / milliseconds(1)) : fallback;
}

Result<std::uint64_t> Fields::time_ms(std::string_view name, std::uint64_t now_ms) const {
    return has(name) ? parse_past_time(text(name), now_ms) : Result<std::uint64_t>(0);
}

}  // namespace kvstore::admin
