#include "frontend/resp/programs/program_codec.h"

namespace kvstore::resp {
namespace {

constexpr unsigned kProgramIsResp3 = 1;
constexpr unsigned kProgramIsTransaction = 2;
constexpr unsigned kProgramIsInMemory = 4;
constexpr unsigned kProgramHasRights = 8;
constexpr unsigned kProgramIsRetry = 16;
constexpr unsigned kProgramIsTracked = 32;

}  // namespace

void put_program_head(Bytes& to, const ProgramHead& head) {
    const bool has_rights = !head.key_rights.empty() || !head.channel_rights.empty();
    to.push_back(static_cast<char>(
        (head.protocol == Protocol::kResp3 ? kProgramIsResp3 : 0) |
        (head.is_transaction ? kProgramIsTransaction : 0) |
        (head.is_in_memory ? kProgramIsInMemory : 0) | (head.is_retry ? kProgramIsRetry : 0) |
        (head.is_tracked ? kProgramIsTracked : 0) | (has_rights ? kProgramHasRights : 0)));
    put_varint(to, head.database);
    if (has_rights) {
        put_length_prefixed(to, head.key_rights);
        put_length_prefixed(to, head.channel_rights);
    }
    if (head.is_transaction) {
        put_varint(to, head.watched.size());
        for (const auto& [key, revision] : head.watched) {
            put_length_prefixed(to, key);
            put_varint(to, revision.value());
        }
    }
}

void put_program_command(Bytes& to, Arguments arguments) {
    std::size_t size = kVarintBytesMax;
    for (const ByteView argument : arguments) {
        size += kVarintBytesMax + argument.size();
    }
    const std::size_t begin = to.size();
    to.resize(begin + size);
    char* end = store_varint(&to[begin], arguments.size());
    for (const ByteView argument : arguments) {
        end = store_bytes(store_varint(end, argument.size()), argument);
    }
    to.resize(static_cast<std::size_t>(end - to.data()));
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
    head_.database = static_cast<unsigned>(from_.varint());
    if ((flags & kProgramHasRights) != 0) {
        head_.key_rights = from_.length_prefixed();
        head_.channel_rights = from_.length_prefixed();
    }
    for (std::uint64_t left = head_.is_transaction ? from_.varint() : 0; left > 0 && from_.ok();
         --left) {
        const ByteView key = from_.length_prefixed();
        head_.watched.emplace_back(key, Revision(from_.varint()));
    }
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
    many_.resize(count > few_.size() ? count : 0);
    const std::span<ByteView> arguments =
        many_.empty() ? std::span<ByteView>(few_).first(count) : std::span(many_);
    for (ByteView& argument : arguments) {
        argument = from_.length_prefixed();
    }
    return from_.ok() ? std::optional<Arguments>(arguments) : std::nullopt;
}

}  // namespace kvstore::resp
