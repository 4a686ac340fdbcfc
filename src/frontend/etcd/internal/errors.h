// etcd's errors. Clients compare their texts and codes, so both must be exact.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "http/call.h"

namespace kvstore::etcd {

// INVALID_ARGUMENT with one of etcd's texts, without its prefix.
[[nodiscard]] inline Status invalid(std::string_view text) {
    return {Code::kInvalidArgument, "etcdserver: " + std::string(text)};
}
// The same for FAILED_PRECONDITION.
[[nodiscard]] inline Status failed_precondition(std::string_view text) {
    return {Code::kConflict, "etcdserver: " + std::string(text)};
}

struct Circumstances {
    bool has_token = false;
    bool has_certificate = false;  // with a common name
    bool is_of_auth_service = false;
    bool is_past_deadline = false;  // of the client
    bool reports_no_leader = true;  // otherwise an outage keeps its own text
};

// Errors that etcd knows get its text. kInvalidArgument, kConflict, kOutOfRange, kUnimplemented and
// kInternal keep theirs.
[[nodiscard]] http::CallEnd end_of(const Status& why, Circumstances call);

// As Go prints an error of gRPC, which is how a watch gives its reason.
[[nodiscard]] std::string reason_of(const http::CallEnd& end);

}  // namespace kvstore::etcd
