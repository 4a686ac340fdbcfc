#include "frontend/etcd/internal/errors.h"

namespace kvstore::etcd {
namespace {

using http::CallCode;

http::CallEnd etcd_end(CallCode code, std::string_view text) {
    return {.code = code, .message = "etcdserver: " + std::string(text)};
}

http::CallEnd own_end(CallCode code, const Status& why) {
    return {.code = code, .message = std::string(why.message())};
}

// etcd accepts the name of any valid certificate, and fails when it looks for that user's roles.
http::CallEnd unauthenticated_end(Circumstances call) {
    if (call.has_token) {
        return etcd_end(CallCode::kUnauthenticated, "invalid auth token");
    }
    if (!call.has_certificate) {
        return etcd_end(CallCode::kInvalidArgument, "user name is empty");
    }
    return call.is_of_auth_service ? etcd_end(CallCode::kFailedPrecondition, "user name not found")
                                   : etcd_end(CallCode::kPermissionDenied, "permission denied");
}

}  // namespace

http::CallEnd end_of(const Status& why, Circumstances call) {
    using enum CallCode;
    const bool is_unknown = why.effect() == Effect::kUnknown;
    if (call.is_past_deadline && (is_unknown || why.code() == Code::kDeadlineExceeded)) {
        return etcd_end(kDeadlineExceeded, "context deadline exceeded");
    }
    // etcd's clients know that this one may have had an effect, although its code is UNAVAILABLE.
    if (is_unknown) {
        return etcd_end(kUnavailable, "request timed out");
    }
    switch (why.code()) {
        case Code::kOk: return {};
        case Code::kInvalidArgument: return own_end(kInvalidArgument, why);
        case Code::kAlreadyExists:
        case Code::kWrongType:
        case Code::kConflict: return own_end(kFailedPrecondition, why);
        case Code::kOutOfRange: return own_end(kOutOfRange, why);
        case Code::kUnimplemented: return own_end(kUnimplemented, why);
        case Code::kReadOnly: return own_end(kFailedPrecondition, why);
        case Code::kInternal: return own_end(kUnknown, why);
        case Code::kTooLarge: return etcd_end(kInvalidArgument, "request is too large");
        case Code::kCompacted:
            return etcd_end(kOutOfRange, "mvcc: required revision has been compacted");
        case Code::kFutureRevision:
            return etcd_end(kOutOfRange, "mvcc: required revision is a future revision");
        case Code::kNoLease: return etcd_end(kNotFound, "requested lease not found");
        case Code::kDiskFull:
        case Code::kMemoryFull:
            return etcd_end(kResourceExhausted, "mvcc: database space exceeded");
        case Code::kOverloaded: return etcd_end(kResourceExhausted, "too many requests");
        case Code::kCorruption: return etcd_end(kDataLoss, "corrupt cluster");
        case Code::kPermissionDenied: return etcd_end(kPermissionDenied, "permission denied");
        case Code::kUnauthenticated: return unauthenticated_end(call);
        case Code::kNotFound:  // the keyspace was dropped or replaced
        case Code::kNotLeader:
        case Code::kUnavailable:
        case Code::kDeadlineExceeded:
        case Code::kIoError:
        case Code::kLocked:
        case Code::kMoved: break;
    }
    return call.reports_no_leader ? etcd_end(kUnavailable, "no leader")
                                  : own_end(kUnavailable, why);
}

std::string reason_of(const http::CallEnd& end) {
    std::string_view name = "Unknown";
    switch (end.code) {
        case CallCode::kInvalidArgument: name = "InvalidArgument"; break;
        case CallCode::kPermissionDenied: name = "PermissionDenied"; break;
        case CallCode::kResourceExhausted: name = "ResourceExhausted"; break;
        case CallCode::kUnauthenticated: name = "Unauthenticated"; break;
        default: break;
    }
    return "rpc error: code = " + std::string(name) + " desc = " + end.message;
}

}  // namespace kvstore::etcd
