// What `kvstore verify` prints.
#pragma once

#include <span>
#include <string>

#include "cli/verify/history_file.h"
#include "history/checks/verify.h"

namespace kvstore::cli {

[[nodiscard]] history::Verdict verdict_of(const history::Verification& verification,
                                          std::span<const Judgement> judgements);

// A line for each check, the windows of violations, and the verdict.
[[nodiscard]] std::string verification_text(const HistoryFile& file,
                                            const history::Verification& verification,
                                            std::span<const Judgement> judgements);

// The same as one JSON object.
[[nodiscard]] std::string verification_json(const HistoryFile& file,
                                            const history::Verification& verification,
                                            std::span<const Judgement> judgements);

}  // namespace kvstore::cli
