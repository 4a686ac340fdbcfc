// What the operations on feeds and on links share.
#pragma once

#include <string>

#include <boost/json/object.hpp>

#include "admin/dispatch.h"
#include "feeds/service.h"

namespace kvstore::admin {

// Errors: kUnimplemented: the node has no feeds.
Result<feeds::Service*> feeds_of(const Call& call);
// The path field. Errors: kNotFound: it is the name of an internal row.
Result<std::string> public_name(const Call& call);
// A text field such as "10GiB". Errors: kInvalidArgument.
Result<std::uint64_t> size_field(const Call& call, std::string_view name, std::uint64_t fallback);
// Adds `prefix` if the caller may list it. Returns: whether it may.
bool put_prefix(const Call& call,
                const std::string& keyspace,
                const Bytes& prefix,
                boost::json::object& to);

}  // namespace kvstore::admin
