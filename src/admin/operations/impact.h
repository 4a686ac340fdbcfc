// Tells the caller which feeds and links an operation breaks.
#pragma once

#include <boost/json/object.hpp>

#include "admin/dispatch.h"
#include "feeds/deliver/impact.h"

namespace kvstore::admin {

// The member `breaks` for the response of an operation that is about to do `action`, from the rows
// that this node knows. The object is empty if nothing breaks.
[[nodiscard]] boost::json::object known_breakages(const Call& call, const feeds::Action& action);

// Copies the members of `breakages` to `response`.
[[nodiscard]] boost::json::object with_breakages(boost::json::object response,
                                                 const boost::json::object& breakages);

// Of a restore or a load. `keyspace` and `as` are its options, and may be empty.
[[nodiscard]] feeds::Action restore_action(const std::string& keyspace,
                                           const std::string& as,
                                           bool replaces);

}  // namespace kvstore::admin
