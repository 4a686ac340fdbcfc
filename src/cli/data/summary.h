// How the command line shows a collection in the place of a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <boost/json/object.hpp>

#include "cli/client/api_client.h"

namespace kvstore::cli {

// Such as "(hash, length 3)".
[[nodiscard]] std::string collection_text(std::string_view type, std::uint64_t length);

// The value of a record of the HTTP API, or its summary. The names begin with `prefix`.
[[nodiscard]] Bytes value_or_summary(const boost::json::object& record,
                                     const std::string& prefix = {});

// As ApiClient::get_record(), but with the summary of a collection, which only a scan shows.
async::Task<Result<std::optional<boost::json::object>>> load_any_record(ApiClient* api, Bytes key);

}  // namespace kvstore::cli
