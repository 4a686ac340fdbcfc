// Protobuf's text format, by libprotobuf and the project's .proto files. Every
// message of the fake node passes here, which checks the client's own encoding.
#pragma once

#include <string>

namespace kvstore::test {

// `type` is a name in kvstore.v1.
std::string from_text(const std::string& type, const std::string& text);
std::string to_text(const std::string& type, const std::string& bytes);

}  // namespace kvstore::test
