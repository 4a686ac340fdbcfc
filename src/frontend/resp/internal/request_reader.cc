#include "frontend/resp/internal/request_reader.h"

#include <utility>

namespace kvstore::resp {

// Fills `to` but for its end. Returns: the end of the request; null unless it is plain and fits.
const char* RequestReader::take_new(const char* at,
                                    const char* end,
                                    std::span<ByteView> room,
                                    Request& to) {
    const char* const begin = at;
    to.count = parser_.take_plain(at, end, room);
    if (to.count == 0) {
        return nullptr;
    }
    const ByteView name = room.front();
    to.spec = commands_->find(name);
    // The shortest opening, "*1\r\n$0\r\n\r\n", is longer than a word.
    const auto size = static_cast<std::size_t>(name.data() - begin) + name.size() + 2;
    if (size <= Opening::kBytesMax && end - begin >= std::ptrdiff_t{Opening::kBytesMax}) {
        const std::uint64_t mask = UINT64_MAX >> (8 * (Opening::kBytesMax - size));
        opening_ = {.low = load_fixed<std::uint64_t>(begin),
                    .high = load_fixed<std::uint64_t>(begin + sizeof(std::uint64_t)) & mask,
                    .high_mask = mask,
                    .size = size,
                    .name_offset = size - 2 - name.size(),
                    .name_size = name.size(),
                    .count = to.count,
                    .spec = to.spec};
    }
    return at;
}

// Fills `requests` as long as they have the last opening, and returns how many. `arguments` has room
// for all of them. It is a function of its own, so that the loop keeps its state in registers.
[[gnu::noinline]] std::size_t RequestReader::take_repeats(ByteView input,
                                                          std::size_t from,
                                                          std::span<Request> requests,
                                                          ByteView* arguments) const {
    const char* at = input.data() + from;
    const char* const end = input.data() + input.size();
    Request* request = requests.data();
    for (const Request* const last = request + requests.size(); request != last; ++request) {
        if (end - at < std::ptrdiff_t{Opening::kBytesMax} || !opening_.is_at(at)) {
            break;
        }
        const std::size_t count = opening_.count;
        *arguments = {at + opening_.name_offset, opening_.name_size};
        at = parser_.take_plain_arguments(at + opening_.size, end, {arguments + 1, count - 1});
        if (at == nullptr) {
            break;
        }
        *request = {.spec = opening_.spec,
                    .first = std::exchange(arguments, arguments + count),
                    .count = count,
                    .end = static_cast<std::size_t>(at - input.data())};
    }
    return static_cast<std::size_t>(request - requests.data());
}

RequestReader::Batch RequestReader::read(ByteView input, std::size_t from, RequestRoom& room) {
    std::span<ByteView> free = room.arguments;
    std::size_t taken = from;
    std::size_t count = 0;
    const std::size_t count_max = parser_.is_between_requests() ? room.requests.size() : 0;
    while (count < count_max && taken != input.size()) {
        const std::size_t wanted = count_max - count;
        const std::size_t fitting =
            wanted * opening_.count <= free.size() ? wanted : free.size() / opening_.count;
        const auto requests = std::span(room.requests).subspan(count);
        std::size_t added = take_repeats(input, taken, requests.first(fitting), free.data());
        Request& first = requests.front();
        if (added == 0) {
            const char* const next =
                take_new(input.data() + taken, input.data() + input.size(), free, first);
            if (next == nullptr) {
                break;
            }
            first.first = free.data();
            first.end = static_cast<std::size_t>(next - input.data());
            added = 1;
        }
        free = free.subspan(added * first.count);
        taken = requests[added - 1].end;
        count += added;
    }
    if (count == 0) {
        return read_one(input, from, room);
    }
    return {.requests = std::span(room.requests).first(count),
            .outcome = taken == input.size() ? RequestParser::Outcome::kIncomplete
                                             : RequestParser::Outcome::kRequest};
}

// For a request that is inline, malformed, very long or only partly there.
RequestReader::Batch RequestReader::read_one(ByteView input, std::size_t from, RequestRoom& room) {
    const RequestParser::Outcome outcome = parser_.parse(input.substr(from));
    if (outcome != RequestParser::Outcome::kRequest) {
        return {.requests = {}, .outcome = outcome};
    }
    arguments_.assign(parser_.arguments().begin(), parser_.arguments().end());
    room.requests.front() = {
        .spec = arguments_.empty() ? nullptr : commands_->find(arguments_.front()),
        .first = arguments_.data(),
        .count = arguments_.size(),
        .end = from + parser_.advance()};
    return {.requests = std::span(room.requests).first(1), .outcome = outcome};
}

}  // namespace kvstore::resp
