// JSON bodies: parsing, and their members. Bytes that are not UTF-8 travel as NAME_base64.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::http {

// Skips a byte order mark. The caller bounds the size. Errors: kInvalidArgument with the reason.
Result<boost::json::value> parse_json(ByteView body, boost::json::storage_ptr storage = {});
Result<boost::json::object> parse_json_object(ByteView body);

// Sets `name` if the bytes are UTF-8, and otherwise `name`_base64.
void put_bytes(boost::json::object& to, std::string_view name, ByteView bytes);

// Returns: nullopt if neither `name` nor `name`_base64 is present.
// Errors:  kInvalidArgument: both are present, or the value is no string or no base64.
Result<std::optional<Bytes>> bytes_member(const boost::json::object& from, std::string_view name);

// Null counts as absent. Errors: kInvalidArgument: it is no integer in [low, high].
Result<std::optional<std::uint64_t>> number_member(const boost::json::object& from,
                                                   std::string_view name,
                                                   std::uint64_t low,
                                                   std::uint64_t high);

// Null counts as absent. Errors: kInvalidArgument: it is no integer of 64 bits.
Result<std::optional<std::int64_t>> integer_member(const boost::json::object& from,
                                                   std::string_view name);

// The array member `name`, with at most `count_max` items. Errors: kInvalidArgument, kTooLarge.
Result<const boost::json::array*> array_member(const boost::json::object& body,
                                               std::string_view name,
                                               std::size_t count_max);

// The same for an array of keys: strings, or objects with `key` or `key_base64`.
Result<std::vector<Bytes>> keys_member(const boost::json::object& body,
                                       std::string_view name,
                                       std::size_t count_max);

}  // namespace kvstore::http
