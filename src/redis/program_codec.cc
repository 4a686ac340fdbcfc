#include "redis/program_codec.h"

#include <bit>

namespace kvstore::redis {
namespace {

constexpr unsigned kProgramIsResp3 = 1;
constexpr unsigned kProgramIsTransaction = 2;
constexpr unsigned kProgramIsInMemory = 4;
constexpr unsigned kProgramHasPermissions = 8;
constexpr unsigned kProgramIsRetry = 16;
constexpr unsigned kProgramIsTracked = 32;
constexpr unsigned kProgramIsMonitored = 64;

std::size_t varint_size(std::uint64_t value) {
    return value < 0x80 ? 1 : (static_cast<std::size_t>(std::bit_width(value)) + 6) / 7;
}

std::size_t command_size(Arguments arguments) {
    std::size_t size = varint_size(arguments.size());
    for (const ByteView argument : arguments) {
        size += varint_size(argument.size()) + argument.size();
    }
    return size;
}

void store_command(char* to, Arguments arguments) {
    to = store_varint(to, arguments.size());
    for (const ByteView argument : arguments) {
        to = store_bytes(store_varint(to, argument.size()), argument);
    }
}

char* grow(Bytes& to, std::size_t bytes) {
    const std::size_t begin = to.size();
    return &to.append(bytes, '\0')[begin];
}

}  // namespace

void put_program_head(Bytes& to, const ProgramHead& head) {
    const bool has_permissions = !head.key_permissions.empty() || !head.channel_permissions.empty();
    to.push_back(static_cast<char>(
        (head.protocol == Protocol::kResp3 ? kProgramIsResp3 : 0) |
        (head.is_transaction ? kProgramIsTransaction : 0) |
        (head.is_in_memory ? kProgramIsInMemory : 0) | (head.is_retry ? kProgramIsRetry : 0) |
        (head.is_tracked ? kProgramIsTracked : 0) | (head.is_monitored ? kProgramIsMonitored : 0) |
        (has_permissions ? kProgramHasPermissions : 0)));
    put_varint(to, head.database);
    if (has_permissions) {
        put_length_prefixed(to, head.key_permissions);
        put_length_prefixed(to, head.channel_permissions);
    }
    if (head.is_transaction) {
        put_varint(to, head.watched.size());
        for (const auto& [key, state] : head.watched) {
            put_length_prefixed(to, key);
            put_varint(to, state.encoded);
        }
    }
}

void put_program_command(Bytes& to, Arguments arguments) {
    store_command(grow(to, command_size(arguments)), arguments);
}

void put_run_program(Bytes& to, ByteView head, Arguments arguments) {
    const std::size_t size = head.size() + command_size(arguments);
    store_command(store_bytes(store_varint(grow(to, varint_size(size) + size), size), head),
                  arguments);
}

std::optional<std::vector<ByteView>> decode_program_command(ByteView bytes) {
    Decoder from(bytes);
    std::vector<ByteView> arguments;
    for (std::uint64_t left = from.varint(); left > 0 && from.ok(); --left) {
        arguments.push_back(from.length_prefixed());
    }
    return from.ok() ? std::optional(std::move(arguments)) : std::nullopt;
}

ProgramReader::ProgramReader(ByteView program) : from_(program) {
    const unsigned flags = from_.fixed<std::uint8_t>();
    head_.protocol = (flags & kProgramIsResp3) != 0 ? Protocol::kResp3 : Protocol::kResp2;
    head_.is_transaction = (flags & kProgramIsTransaction) != 0;
    head_.is_in_memory = (flags & kProgramIsInMemory) != 0;
    head_.is_retry = (flags & kProgramIsRetry) != 0;
    head_.is_tracked = (flags & kProgramIsTracked) != 0;
    head_.is_monitored = (flags & kProgramIsMonitored) != 0;
    head_.database = static_cast<unsigned>(from_.varint());
    if ((flags & kProgramHasPermissions) != 0) {
        head_.key_permissions = from_.length_prefixed();
        head_.channel_permissions = from_.length_prefixed();
    }
    for (std::uint64_t left = head_.is_transaction ? from_.varint() : 0; left > 0 && from_.ok();
         --left) {
        const ByteView key = from_.length_prefixed();
        head_.watched.emplace_back(key, WatchedState{from_.varint()});
    }
}

ByteView ProgramReader::likely_key() const {
    Decoder from = from_;
    from.varint();
    // EVAL, FCALL and their relatives have the script and the number of keys first.
    const ByteView name = from.length_prefixed();
    if (name.size() >= 4 && ((name[0] | 0x20) == 'e' || (name[0] | 0x20) == 'f')) {
        from.length_prefixed();
        from.length_prefixed();
    }
    return from.length_prefixed();
}

std::optional<Arguments> ProgramReader::next() {
    if (!from_.ok() || from_.at_end()) {
        return std::nullopt;
    }
    const std::uint64_t count = from_.varint();
    // Each argument takes a byte at least.
    if (count == 0 || count > from_.rest().size()) {
        has_empty_command_ = true;
        return std::nullopt;
    }
    std::span<ByteView> arguments = few_;
    if (count > few_.size()) {
        many_.resize(count);
        arguments = many_;
    }
    arguments = arguments.first(count);
    for (ByteView& argument : arguments) {
        argument = from_.length_prefixed();
    }
    return from_.ok() ? std::optional<Arguments>(arguments) : std::nullopt;
}

}  // namespace kvstore::redis
