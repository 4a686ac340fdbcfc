// Checks the names in a request against its route's row in routes.cc.
//
// A name that the route does not accept is refused if another route knows it, if it looks like a
// condition, or if it is a misspelling of a missing name. Other names cause a warning, so that
// programs may send more than a node reads. `?strict=true` and some routes refuse those too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "http/message.h"
#include "http/spelling.h"

namespace kvstore::rest {

inline constexpr std::string_view kWarningHeader = "Kvstore-Warning";

using NameList = std::vector<std::string_view>;

// How a route treats a name that the API does not know.
enum class UnknownNames : std::uint8_t {
    kWarned,
    kRefused,
    kUnchecked,  // health probes, to which load balancers add names of their own
};

struct RouteNames {
    std::string route;  // "PUT /v1/keys/{name}": it holds nothing that a client has sent
    UnknownNames unknown = UnknownNames::kWarned;
    NameList headers{};
    NameList parameters{};
    NameList members{};
    NameList item_members{};  // of the objects in the body's list; empty: the route checks them
    // Labels only cause a warning, although other routes know them.
    NameList member_labels{};
    NameList parameter_labels{};
    bool accepts_raw_body = false;
    bool checks_own_body = false;
    bool is_batch = false;
    bool has_own_names = false;  // they are not among all_known_names()
};

// Returns: the parameters and members that are refused where they have no effect, sorted.
[[nodiscard]] const NameList& all_known_names();

// Checks the headers, the query and the body, which may be a batch of up to `items_max` items.
// Leaves the parsed body in the request, for take_json_body().
// Returns: the value for kWarningHeader; empty: nothing is ignored.
// Errors:  kInvalidArgument with the name and what to send instead; those of
//          check_parsing_cost().
[[nodiscard]] Result<std::string> check_names(const http::Request& request,
                                              const RouteNames& route,
                                              std::size_t items_max);

}  // namespace kvstore::rest
