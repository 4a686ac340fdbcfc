// The fields of one request, checked against their declarations.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "admin/operation.h"
#include "base/bytes.h"
#include "base/time.h"
#include "http/json.h"

namespace kvstore::admin {

// Invariant: each declared field has its type and range, and is present if it is required.
// Members that are not declared are unchecked; the front end decides whether to refuse them.
class Fields {
public:
    Fields() = default;
    // Errors: kInvalidArgument, which names the field and what it must be.
    static Result<Fields> check(std::span<const Field> declared, boost::json::object given);

    [[nodiscard]] bool has(std::string_view name) const { return json_.contains(name); }
    // Of a kText or kBytes field; empty if it is absent.
    [[nodiscard]] Bytes text(std::string_view name) const;
    [[nodiscard]] Bytes text_or(std::string_view name, ByteView fallback) const;
    [[nodiscard]] bool is_true(std::string_view name) const;
    [[nodiscard]] std::optional<std::uint64_t> number(std::string_view name) const;
    [[nodiscard]] std::optional<Duration> duration(std::string_view name) const;
    // In whole milliseconds.
    [[nodiscard]] std::uint64_t duration_ms(std::string_view name,
                                            std::uint64_t fallback = 0) const;
    // A text field as a past time, in milliseconds since 1970; 0 if it is absent.
    // Errors: kInvalidArgument.
    [[nodiscard]] Result<std::uint64_t> time_ms(std::string_view name, std::uint64_t now_ms) const;
    // For kJson and kKeys fields.
    [[nodiscard]] const boost::json::object& json() const { return json_; }

private:
    explicit Fields(boost::json::object json) : json_(std::move(json)) {}

    boost::json::object json_;
};

}  // namespace kvstore::admin
