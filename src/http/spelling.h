// Finds what a misspelled name in a request was meant to be, and words the error.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include <boost/json/object.hpp>

#include "base/status.h"

namespace kvstore::http {

using Names = std::span<const std::string_view>;

// Of a client's name in an error or a warning.
inline constexpr std::size_t kQuotedBytesMax = 100;

[[nodiscard]] bool is_among(std::string_view name, Names names);
// In lower case, and without '_', '-' and blanks.
[[nodiscard]] std::string plain_letters(std::string_view name);

// Returns: the one of `known` that `name` is meant for; empty: none, or `name` is known itself.
[[nodiscard]] std::string_view meant_by(std::string_view name, Names known);

// "known here: a b c".
[[nodiscard]] std::string list_known(Names known);
[[nodiscard]] Status refuse_name(std::string_view name, const std::string& why);
[[nodiscard]] Status refuse_misspelled(std::string_view name, std::string_view meant);

// For nested objects. Refuses all but `known`; `key`, `value` and `expected` may end in _base64.
// Errors: kInvalidArgument with the right name, or with all that are known.
[[nodiscard]] Status check_only_members(const boost::json::object& body,
                                        std::initializer_list<std::string_view> known);

}  // namespace kvstore::http
