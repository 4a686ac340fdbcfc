#include "history/checks/once.h"

#include <set>
#include <string>
#include <utility>

namespace kvstore::history {
namespace {

// Empty: nothing.
std::string fault_of_request(const RepeatedRequest& request) {
    std::set<ByteView> results;
    std::size_t firsts = 0;
    bool may_be_done = false;
    for (const RequestAttempt& attempt : request.attempts) {
        may_be_done = may_be_done || !attempt.call.is_failed();
        if (attempt.call.is_ok()) {
            results.insert(attempt.result);
            firsts += attempt.is_repeat ? 0 : 1;
        }
    }
    for (const std::uint64_t count : request.counts) {
        if (count > 1) {
            return "it was done " + std::to_string(count) + " times";
        }
        if (count != request.counts.front()) {
            return "a part of it was done";
        }
        if (count == 0 && !results.empty()) {
            return "it was acknowledged and not done";
        }
        if (count == 1 && !may_be_done) {
            return "it was done though every attempt failed";
        }
    }
    if (results.size() > 1) {
        return "its attempts returned different results";
    }
    return firsts > 1 ? "several attempts each reported that they applied it" : "";
}

}  // namespace

CheckReport check_once(const std::vector<RepeatedRequest>& requests) {
    CheckReport report;
    report.key_count = requests.size();
    for (std::size_t place = 0; place < requests.size(); ++place) {
        const RepeatedRequest& request = requests[place];
        report.operation_count += request.attempts.size();
        std::string reason = fault_of_request(request);
        if (reason.empty()) {
            continue;
        }
        for (const RequestAttempt& attempt : request.attempts) {
            reason += "\n  " + call_text(attempt.call);
            if (attempt.call.is_ok()) {
                reason += ": " + attempt.result + (attempt.is_repeat ? " (repeat)" : "");
            }
        }
        report.add(Violation{request.name, std::move(reason), {place}, place});
    }
    return report;
}

}  // namespace kvstore::history
