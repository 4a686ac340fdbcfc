// Names in a request that can only be meant for others.
//
// A name that is not known is ignored, so programs may send more than a node reads. But `Expected`
// and `ttl` would drop a condition and a lifetime without a word. So a name is refused where it is
// a known one but for its case, its dashes or one letter, or a usual word for it, and the known one
// is missing. Transactions, snapshots, watches and leases refuse every name that they do not know.
#pragma once

#include <initializer_list>
#include <string_view>

#include <boost/json.hpp>

#include "base/status.h"
#include "http/message.h"

namespace kvstore::rest {

// The one of `known` that `name` is meant for; empty: none, or `name` is known itself.
[[nodiscard]] std::string_view meant_by(std::string_view name,
                                        std::initializer_list<std::string_view> known);

// Errors: kInvalidArgument with the right name.
[[nodiscard]] Status check_members(const boost::json::object& body,
                                   std::initializer_list<std::string_view> known);

// The same for the query.
[[nodiscard]] Status check_parameters(const http::Request& request,
                                      std::initializer_list<std::string_view> known);
// And of a write, which takes no condition there.
[[nodiscard]] Status check_write_parameters(const http::Request& request,
                                            std::initializer_list<std::string_view> known);

// Refuses all but `known`; `key`, `value` and `expected` may end in _base64.
// Errors: kInvalidArgument with the right name, or with all that are known.
[[nodiscard]] Status check_only_members(const boost::json::object& body,
                                        std::initializer_list<std::string_view> known);
// The same for the query, where `keyspace`, `consistency` and `max_staleness` are always known.
[[nodiscard]] Status check_only_parameters(const http::Request& request,
                                           std::initializer_list<std::string_view> known);

// For what is known elsewhere, and would have no effect here. Errors: kInvalidArgument with `where`
// it belongs.
[[nodiscard]] Status check_misplaced(const boost::json::object& body,
                                     std::initializer_list<std::string_view> names,
                                     std::string_view where);

}  // namespace kvstore::rest
