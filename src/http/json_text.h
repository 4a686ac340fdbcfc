// Writes JSON text without building a value first. The bytes equal those of Boost.JSON.
#pragma once

#include <string_view>

#include <boost/json/fwd.hpp>

#include "base/bytes.h"
#include "http/buffered_appender.h"

namespace kvstore::http {

// Appends the member that put_bytes() would set, without a comma.
// Requires: `name` needs no escapes.
void append_bytes_member(BufferedAppender& to, std::string_view name, ByteView bytes);
// Appends all members, each with a comma behind it.
void append_members(BufferedAppender& to, const boost::json::object& members);

}  // namespace kvstore::http
