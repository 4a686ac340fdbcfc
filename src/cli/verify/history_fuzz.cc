// Whatever stands in a line of a history: an operation that the checkers take, or a complaint. An
// operation is the same when it is written and read again.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/assert.h"
#include "cli/verify/history_file.h"
#include "history/checks/verify.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::history::History history;
    kvstore::cli::JudgedLines judged;
    for (std::size_t at = 0; at < input.size();) {
        const std::size_t end = std::min(input.find('\n', at), input.size());
        if (const auto object = kvstore::cli::parse_line_object(input.substr(at, end - at));
            object.ok()) {
            static_cast<void>(judged.add({input.substr(at, end - at), *object}, at));
        }
        auto operation = kvstore::cli::parse_history_line(input.substr(at, end - at));
        at = end + 1;
        if (!operation.ok()) {
            continue;
        }
        const std::string line = kvstore::cli::format_history_line(*operation);
        const auto again = kvstore::cli::parse_history_line(line);
        KVSTORE_ASSERT(again.ok() && kvstore::cli::format_history_line(*again) == line);
        history.push_back(*std::move(operation));
    }
    (void)kvstore::history::verify(history,
                                   {.budget = 1000, .staleness_max = kvstore::Duration(1)});
    if (judged.check_whole().ok()) {
        static_cast<void>(judged.judge({}));
    }
    return 0;
}
