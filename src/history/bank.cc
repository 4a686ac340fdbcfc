#include "history/bank.h"

#include <string>

namespace kvstore::history {

CheckReport check_bank(const std::vector<Audit>& audits, std::int64_t total) {
    CheckReport report;
    for (std::size_t place = 0; place < audits.size(); ++place) {
        const Audit& audit = audits[place];
        if (!audit.call.is_ok()) {
            continue;
        }
        ++report.operation_count;
        // Unsigned, so that no answer overflows it.
        std::uint64_t sum = 0;
        for (const auto& [account, balance] : audit.balances) {
            sum += static_cast<std::uint64_t>(balance);
        }
        if (sum == static_cast<std::uint64_t>(total)) {
            continue;
        }
        std::string reason = "the accounts hold " + std::to_string(static_cast<std::int64_t>(sum)) +
                             " and not " + std::to_string(total) + "\n  " + call_text(audit.call) +
                             ":";
        for (const auto& [account, balance] : audit.balances) {
            reason += " " + account + "=" + std::to_string(balance);
        }
        report.add(Violation{Bytes(), std::move(reason), {place}, place});
    }
    return report;
}

}  // namespace kvstore::history
