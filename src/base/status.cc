#include "base/status.h"

namespace kvstore {

std::string_view code_name(Code code) noexcept {
    switch (code) {
        case Code::kOk: return "ok";
        case Code::kNotFound: return "not found";
        case Code::kAlreadyExists: return "already exists";
        case Code::kInvalidArgument: return "invalid argument";
        case Code::kTooLarge: return "too large";
        case Code::kConflict: return "conflict";
        case Code::kWrongType: return "wrong type";
        case Code::kOutOfRange: return "out of range";
        case Code::kCompacted: return "compacted";
        case Code::kFutureRevision: return "future revision";
        case Code::kNotLeader: return "not leader";
        case Code::kUnavailable: return "unavailable";
        case Code::kOverloaded: return "overloaded";
        case Code::kDeadlineExceeded: return "deadline exceeded";
        case Code::kDiskFull: return "disk full";
        case Code::kMemoryFull: return "memory full";
        case Code::kReadOnly: return "read only";
        case Code::kIoError: return "i/o error";
        case Code::kCorruption: return "corruption";
        case Code::kUnauthenticated: return "unauthenticated";
        case Code::kPermissionDenied: return "permission denied";
        case Code::kUnimplemented: return "unimplemented";
        case Code::kInternal: return "internal";
        case Code::kLocked: return "locked";
        case Code::kNoLease: return "no lease";
        case Code::kMoved: return "unavailable";  // as clients know it
    }
    return "internal";
}

Status::Status(Code code, Effect effect, std::string message) {
    KVSTORE_ASSERT(code != Code::kOk);
    Rep rep{.code = code, .effect = effect, .message = std::move(message)};
    rep_.reset(std::make_unique<Rep>(std::move(rep)).release());
}

Status::Status(Code code, std::string message) : Status(code, Effect::kNone, std::move(message)) {}

Status::Status(const Status& other)
    : rep_(other.rep_ ? std::make_unique<Rep>(*other.rep_).release() : nullptr) {}

Status& Status::operator=(const Status& other) {
    if (this != &other) {
        *this = Status(other);
    }
    return *this;
}

void Status::DeleteRep::operator()(Rep* rep) const noexcept {
    std::default_delete<Rep>()(rep);
}

Status Status::with_context(std::string_view context) const {
    return ok() ? Status() : with_message(std::string(context) + ": " + rep_->message);
}

Status Status::with_reason(Reason reason) const {
    Status changed = *this;
    if (!ok()) {
        changed.rep_->reason = reason;
    }
    return changed;
}

Status Status::with_message(std::string message) const {
    Status changed = *this;
    if (!ok()) {
        changed.rep_->message = std::move(message);
    }
    return changed;
}

Status Status::with_unknown_effect() const {
    Status changed = *this;
    if (!ok()) {
        changed.rep_->effect = Effect::kUnknown;
    }
    return changed;
}

std::string Status::to_string() const {
    if (ok()) {
        return "ok";
    }
    return std::string(code_name(rep_->code)) + ": " + rep_->message;
}

}  // namespace kvstore
