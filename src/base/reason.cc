#include "base/reason.h"

#include <array>
#include <string_view>

namespace kvstore {
namespace {

struct ReasonText {
    Code code;
    std::string_view text;
    Reason reason;
};

constexpr std::array<ReasonText, 9> kReasonTexts{{
    {.code = Code::kCorruption, .text = " by a newer kvstore", .reason = Reason::kNewerFormat},
    {.code = Code::kUnavailable,
     .text = "is locked by a transaction whose outcome is in shard ",
     .reason = Reason::kLockUndecided},
    {.code = Code::kUnavailable, .text = "?consistency=eventual", .reason = Reason::kNoLeader},
    {.code = Code::kDeadlineExceeded, .text = "?consistency=eventual", .reason = Reason::kNoLeader},
    {.code = Code::kPermissionDenied,
     .text = "is no member any more (removed)",
     .reason = Reason::kNodeRemoved},
    {.code = Code::kInvalidArgument,
     .text = " does not match the schema of table ",
     .reason = Reason::kSchemaViolation},
    {.code = Code::kInvalidArgument, .text = " --", .reason = Reason::kNeedsCliOption},
    {.code = Code::kAlreadyExists, .text = " --", .reason = Reason::kNeedsCliOption},
    {.code = Code::kOutOfRange, .text = "the request id is ", .reason = Reason::kRequestIdRefused},
}};

}  // namespace

Status recover_reason(Status error) {
    for (const ReasonText& known : kReasonTexts) {
        if (error.code() == known.code && error.message().contains(known.text)) {
            return error.with_reason(known.reason);
        }
    }
    return error;
}

}  // namespace kvstore
