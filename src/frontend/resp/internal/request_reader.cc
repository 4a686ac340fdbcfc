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
    to.spec = CommandTable::find(name);
    // The shortest opening, "*1\r\n$0\r\n\r\n", is longer than a word.
    const auto size = static_cast<std::size_t>(name.data() - begin) + name.size() + 2;
    if (size <= Opening::kBytesMax && end - begin >= std::ptrdiff_t{Opening::kBytesMax}) {
        const std::uint64_t mask = UINT64_MAX >> (8 * (Opening::kBytesMax - size));
        opening_ = {.low = load_fixed<std::uint64_t>(begin),
                    .high = load_fixed<std::uint64_t>(begin + sizeof(std::uint64_t)) & mask,
                    .high_mask = mask,
                    .size = size,
                    .name_size = name.size(),
                    .count = to.count,
                    .spec = to.spec};
    }
    return at;
}

RequestReader::Batch RequestReader::read(ByteView input,
                                         std::size_t from,
                                         RequestRoom& room,
                                         bool is_read_alone) {
    const char* at = input.data() + from;
    const char* const end = input.data() + input.size();
    ByteView* free = room.arguments.data();
    ByteView* const free_end = free + room.arguments.size();
    std::size_t count = 0;
    std::size_t count_max = parser_.is_between_requests() ? room.requests.size() : 0;
    while (count < count_max && at != end) {
        Request& request = room.requests[count];
        const char* next = nullptr;
        if (end - at >= std::ptrdiff_t{Opening::kBytesMax} && opening_.is_at(at) &&
            opening_.count <= static_cast<std::size_t>(free_end - free)) {
            request.spec = opening_.spec;
            request.count = opening_.count;
            next = at + opening_.size;
            *free = {next - 2 - opening_.name_size, opening_.name_size};
            next = parser_.take_plain_arguments(next, end, {free + 1, request.count - 1});
        } else {
            next = take_new(at, end, {free, free_end}, request);
        }
        if (next == nullptr) {
            break;
        }
        at = next;
        request.first = std::exchange(free, free + request.count);
        request.end = static_cast<std::size_t>(at - input.data());
        ++count;
        if (is_read_alone && count == 1 && request.spec != nullptr &&
            request.spec->kind == CommandKind::kRead) {
            count_max = 1;
        }
    }
    if (count == 0) {
        return read_one(input, from, room);
    }
    return {.requests = std::span(room.requests).first(count),
            .outcome =
                at == end ? RequestParser::Outcome::kIncomplete : RequestParser::Outcome::kRequest};
}

// For a request that is inline, malformed, very long or only partly there.
RequestReader::Batch RequestReader::read_one(ByteView input, std::size_t from, RequestRoom& room) {
    const RequestParser::Outcome outcome = parser_.parse(input.substr(from));
    if (outcome != RequestParser::Outcome::kRequest) {
        return {.requests = {}, .outcome = outcome};
    }
    arguments_.assign(parser_.arguments().begin(), parser_.arguments().end());
    room.requests.front() = {
        .spec = arguments_.empty() ? nullptr : CommandTable::find(arguments_.front()),
        .first = arguments_.data(),
        .count = arguments_.size(),
        .end = from + parser_.advance()};
    return {.requests = std::span(room.requests).first(1), .outcome = outcome};
}

}  // namespace kvstore::resp
