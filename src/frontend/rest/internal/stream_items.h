// The items of a stream in the bodies of /v1/elements/{key}.
#pragma once

#include <boost/json/object.hpp>

#include "base/status.h"
#include "collection/stream_items.h"

namespace kvstore::rest {

[[nodiscard]] boost::json::object stream_item_body(const collection::StreamItem& item);

// Errors: kInvalidArgument: a member is missing or malformed.
[[nodiscard]] Result<collection::StreamItem> read_stream_item(const boost::json::object& from);

}  // namespace kvstore::rest
