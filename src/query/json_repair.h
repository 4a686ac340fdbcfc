// Reads a JSON object that common encoders write and JsonParser refuses, by replacing parts of it:
//
//     an unpaired surrogate                       U+FFFD
//     an integer beyond 64 bits                   the nearest double
//     a number beyond a double, NaN, Infinity     null
//     an array or object below level 32           null
//
// Indexes store the results from level 4 on. Changing them changes the data format.
#pragma once

#include "query/values/field.h"

namespace kvstore::query {

// Sets `text`, `object`, `altered` and `is_unread` of a new row from a string value.
void read_json_row(JsonParser& parser, ByteView value, Row& row);

}  // namespace kvstore::query
