// Whatever comes in: the parser gives the same requests whole and in pieces, within the input. So
// does the reader, which takes several requests at a time.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/assert.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/request_reader.h"
#include "frontend/resp/request_parser.h"

namespace {

using kvstore::ByteView;
using kvstore::resp::command_table;
using kvstore::resp::Request;
using kvstore::resp::RequestParser;
using kvstore::resp::RequestReader;

constexpr RequestParser::Limits kLimits = {
    .inline_bytes_max = 256,
    .argument_bytes_max = 1024,
    .arguments_max = 64,
};

struct Seen {
    std::vector<std::string> words;
    std::string error;
    std::size_t taken = 0;
};

// Shows the parser `step` bytes more each time.
Seen parse_all(ByteView input, std::size_t step, RequestParser::Limits limits) {
    Seen seen;
    RequestParser parser(limits);
    std::size_t shown = step;
    while (true) {
        const std::string copy(input.substr(seen.taken, shown - seen.taken));
        switch (parser.parse(copy)) {
            case RequestParser::Outcome::kError: seen.error = parser.error(); return seen;
            case RequestParser::Outcome::kRequest:
                for (const ByteView argument : parser.arguments()) {
                    seen.words.emplace_back(argument);
                }
                seen.words.emplace_back("|");
                seen.taken += parser.advance();
                KVSTORE_ASSERT(seen.taken <= shown);
                break;
            case RequestParser::Outcome::kIncomplete:
                if (shown >= input.size()) {
                    return seen;
                }
                shown = std::min(shown + step, input.size());
        }
    }
}

// The same through a reader, as a session uses it.
Seen read_all(ByteView input, std::size_t step) {
    Seen seen;
    RequestReader reader(command_table());
    kvstore::resp::RequestRoom room;
    for (std::size_t shown = 0; shown < input.size() && seen.error.empty();) {
        shown = std::min(shown + step, input.size());
        const ByteView rest = input.substr(seen.taken, shown - seen.taken);
        // No byte follows the copy, so the address sanitizer sees a read behind it.
        const std::vector<char> copy(rest.begin(), rest.end());
        std::size_t from = 0;
        for (bool goes_on = true; goes_on;) {
            const RequestReader::Batch batch = reader.read({copy.data(), copy.size()}, from, room);
            for (const Request& request : batch.requests) {
                KVSTORE_ASSERT(
                    request.spec ==
                    (request.count > 0 ? command_table().find(*request.first) : nullptr));
                KVSTORE_ASSERT(request.end > from && request.end <= copy.size());
                for (const ByteView argument : request.arguments()) {
                    seen.words.emplace_back(argument);
                }
                seen.words.emplace_back("|");
                from = request.end;
            }
            goes_on = batch.outcome == RequestParser::Outcome::kRequest;
        }
        seen.taken += from;
        seen.error = reader.parser().error();
    }
    return seen;
}

void check_same(const Seen& one, const Seen& other) {
    // A line that is too long is refused where it is seen before its end, so only in pieces.
    if (one.error.starts_with("too big") || other.error.starts_with("too big")) {
        return;
    }
    KVSTORE_ASSERT(one.error == other.error);
    KVSTORE_ASSERT(one.words == other.words);
    KVSTORE_ASSERT(one.taken == other.taken);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) {
        return 0;
    }
    const ByteView input(reinterpret_cast<const char*>(data), size);
    const std::size_t step = 1 + (data[0] % 7U);
    check_same(parse_all(input, size, kLimits), parse_all(input, step, kLimits));

    // A reader has the default limits. Byte by byte, the parser never uses take_plain().
    const Seen expected = parse_all(input, 1, RequestParser::Limits());
    check_same(expected, read_all(input, size));
    check_same(expected, read_all(input, 1 + (data[size - 1] % 64U)));
    return 0;
}
