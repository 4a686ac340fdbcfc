#include "http/problem.h"

#include <string>

#include "base/clean_text.h"
#include "base/reason.h"

namespace kvstore::http {

namespace json = boost::json;

unsigned http_status(Code code) {
    switch (code) {
        case Code::kOk: return 200;
        case Code::kNotFound:
        case Code::kNoLease: return 404;
        case Code::kAlreadyExists: return 409;
        case Code::kInvalidArgument: return 400;
        case Code::kTooLarge: return 413;
        case Code::kConflict: return 412;
        case Code::kWrongType:
        case Code::kReadOnly:
        case Code::kOutOfRange: return 409;
        case Code::kCompacted: return 410;
        case Code::kFutureRevision: return 400;
        case Code::kNotLeader:
        case Code::kMoved:
        case Code::kUnavailable:
        case Code::kLocked:
        case Code::kIoError: return 503;
        case Code::kOverloaded: return 429;
        case Code::kDeadlineExceeded: return 504;
        case Code::kDiskFull:
        case Code::kMemoryFull: return 507;
        case Code::kUnauthenticated: return 401;
        case Code::kPermissionDenied: return 403;
        case Code::kUnimplemented: return 501;
        case Code::kCorruption:
        case Code::kInternal: return 500;
    }
    return 500;
}

std::string_view effect_name(const Status& error) {
    return error.effect() == Effect::kNone ? "none" : "unknown";
}

json::object problem_body(unsigned status, std::string_view title, std::string_view detail) {
    std::string type = "urn:kvstore:error:";
    for (const char c : title) {
        type += c == ' ' || c == '/' ? '-' : c;
    }
    return {{"type", type},
            {"title", title},
            {"status", status},
            // It may quote what a client sent, which need not be UTF-8.
            {"detail", clean_text(detail)},
            {"effect", "none"}};
}

json::object problem_object(const Status& error) {
    if (recover_reason(error).reason() == Reason::kSchemaViolation) {
        return problem_body(422, "schema violation", error.message());
    }
    const unsigned status = error.reason() == Reason::kFeedState ? 409 : http_status(error.code());
    const std::string_view title =
        error.reason() == Reason::kUnknownKeyspace ? "keyspace not found" : code_name(error.code());
    json::object body = problem_body(status, title, error.message());
    body["effect"] = effect_name(error);
    return body;
}

}  // namespace kvstore::http
