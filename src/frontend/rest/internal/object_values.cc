#include "frontend/rest/internal/object_values.h"

#include <algorithm>

#include <boost/json/value.hpp>

#include "http/json_source.h"

namespace kvstore::rest {
namespace {

bool has_object_value(const boost::json::value& item) {
    const boost::json::object* const object = item.if_object();
    const boost::json::value* const value =
        object != nullptr ? object->if_contains("value") : nullptr;
    return value != nullptr && value->is_object();
}

}  // namespace

void stringify_object_value(boost::json::object& body, std::string_view source) {
    if (boost::json::value* const value = body.if_contains("value");
        value != nullptr && value->is_object()) {
        *value = http::compact_json(http::find_member_source(source, "value").value_or(""));
    }
}

void stringify_object_values(boost::json::object& body,
                             std::string_view source,
                             std::string_view list) {
    boost::json::value* const items = body.if_contains(list);
    if (items == nullptr || !items->is_array() ||
        std::ranges::none_of(items->as_array(), has_object_value)) {
        return;
    }
    http::JsonParts sources(http::find_member_source(source, list).value_or(""));
    for (boost::json::value& item : items->as_array()) {
        const std::string_view item_source = sources.next().value_or("");
        if (item.is_object()) {
            stringify_object_value(item.as_object(), item_source);
        }
    }
}

}  // namespace kvstore::rest
