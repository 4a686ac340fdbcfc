// Parses the requests of one connection a few at a time, so that they can be served as a run.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/coding.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/request_parser.h"
#include "redis/command_table.h"

namespace kvstore::resp {

// A request that was parsed and has not run yet.
struct Request {
    const CommandSpec* spec;  // null: an unknown command, or no arguments
    const ByteView* first;    // of its arguments
    std::size_t count;
    std::size_t end;  // in the input

    [[nodiscard]] Arguments arguments() const { return {first, count}; }
};
using Requests = std::span<const Request>;

// From the first argument to the last. Requires: one RequestReader::read() has returned them all.
[[nodiscard]] inline std::span<const char> bytes_of(Requests requests) {
    const ByteView last = requests.back().arguments().back();
    return {requests.front().first->begin(), last.end()};
}

// Room for the requests of one RequestReader::read().
struct RequestRoom {
    RequestRoom() {}  // NOLINT(*-member-init,*-use-equals-default): read() writes what it returns

    std::array<Request, kv::kRunKeysMax> requests;
    union {  // so that the views are not cleared for each input
        std::array<ByteView, 4 * kv::kRunKeysMax> arguments;
    };
};

// Lifetime  Owned by a session.
// Runs on   One core.
class RequestReader {
public:
    struct Batch {
        Requests requests;
        RequestParser::Outcome outcome;  // of the last parse; after kRequest there may be more
    };

    explicit RequestReader(const redis::CommandTable& commands) : commands_(&commands) {}

    // Returns the requests that start at `from`. They view `input`, `room` and this reader.
    Batch read(ByteView input, std::size_t from, RequestRoom& room);

    [[nodiscard]] const RequestParser& parser() const { return parser_; }
    // Forgets a partly parsed request, because the next read() starts at an earlier one.
    void rewind() { parser_.rewind(); }
    // Frees the memory that a request with very many arguments has left.
    void trim() {
        if (arguments_.capacity() > kKeptArgumentsMax) {
            arguments_ = std::vector<ByteView>();
        }
    }

private:
    static constexpr std::size_t kKeptArgumentsMax = 4096;

    // The first bytes of a request, up to the end of its name. A pipeline mostly repeats them.
    struct Opening {
        static constexpr std::size_t kBytesMax = 2 * sizeof(std::uint64_t);

        // Requires: kBytesMax bytes can be read at `at`.
        [[nodiscard]] bool is_at(const char* at) const {
            return load_fixed<std::uint64_t>(at) == low &&
                   (load_fixed<std::uint64_t>(at + sizeof(low)) & high_mask) == high;
        }

        std::uint64_t low = 0;
        std::uint64_t high = 1;  // outside the mask, so that nothing matches at first
        std::uint64_t high_mask = 0;
        std::size_t size = 0;
        std::size_t name_offset = 0;
        std::size_t name_size = 0;
        std::size_t count = 0;  // of the request's arguments
        const CommandSpec* spec = nullptr;
    };

    const char* take_new(const char* at, const char* end, std::span<ByteView> room, Request& to);
    std::size_t take_repeats(ByteView input,
                             std::size_t from,
                             std::span<Request> requests,
                             ByteView* arguments) const;
    Batch read_one(ByteView input, std::size_t from, RequestRoom& room);

    RequestParser parser_;
    std::vector<ByteView> arguments_;  // of the request of read_one()
    Opening opening_;                  // of the last request with a short name
    const redis::CommandTable* commands_;
};

}  // namespace kvstore::resp
