// Objects as values: {"value":{"n":1}} stores the text {"n":1}.
#pragma once

#include <string_view>

#include <boost/json/object.hpp>

namespace kvstore::rest {

// Replaces an object in the member `value` by its text in `source`, without white space, so that
// numbers keep their digits. Requires: `body` was parsed from `source`.
void stringify_object_value(boost::json::object& body, std::string_view source);

// Does the same for each item of the array `list`.
void stringify_object_values(boost::json::object& body,
                             std::string_view source,
                             std::string_view list);

}  // namespace kvstore::rest
