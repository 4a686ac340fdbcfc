// etcd's JSON gateway: the same methods over plain HTTP, with protobuf's mapping to JSON. The
// methods that stream their responses also accept a WebSocket.
#pragma once

#include <string_view>
#include <vector>

#include "frontend/etcd/internal/methods.h"
#include "http/message.h"

namespace kvstore::etcd {

// The objects of a body, which may have several in a row. An empty body counts as one empty object.
// It only finds their ends. Errors: kInvalidArgument.
Result<std::vector<std::string_view>> split_json_objects(std::string_view body);
// Unknown fields are ignored, as etcd does. Errors: kInvalidArgument.
Result<Bytes> json_to_message(std::string_view json, const google::protobuf::Descriptor& type);

// `method` is null for a path that does not exist.
async::Task<http::Response> serve_json(Shared* shared, const Method* method, http::Request request);

[[nodiscard]] http::Response version_response();

}  // namespace kvstore::etcd
