// Lists the member names of a JSON body without building its tree or copying its values.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"

namespace kvstore::rest {

struct GivenName {
    std::string name;
    bool is_blank = false;   // its value is null or ""
    std::string keyspace{};  // its value, if the name is `keyspace`
};
using GivenNames = std::vector<GivenName>;

class OutlineReader {
public:
    // Called for each object in an array that is the member `list` of the body.
    virtual Status on_item(std::string_view list, const GivenNames& members) = 0;
    // Called last, and only if the body is an object.
    virtual Status on_body(const GivenNames& members) = 0;

protected:
    ~OutlineReader() = default;
};

// Returns: whether the body is valid JSON.
// Errors:  the reader's first; kTooLarge: more values than a batch of `items_max` items can have.
Result<bool> read_outline(ByteView body, std::size_t items_max, OutlineReader& reader);

}  // namespace kvstore::rest
