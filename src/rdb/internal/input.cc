#include "rdb/internal/input.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "rdb/internal/format.h"

namespace kvstore::rdb {
namespace {

constexpr std::size_t kShortReadAheadBytes = 4096;

// The longest LZF back reference has 3 bytes and produces 264.
constexpr std::uint64_t kExpansionMax = 88;

// Fills `to` exactly, from runs of literal bytes and references to earlier output.
bool decompress_lzf(ByteView compressed, Bytes& to) {
    Decoder in(compressed);
    std::size_t done = 0;
    while (in.ok() && !in.at_end()) {
        const unsigned control = in.fixed<std::uint8_t>();
        if (control < 32) {
            const ByteView literal = in.bytes(control + 1);
            if (literal.size() > to.size() - done) {
                return false;
            }
            store_bytes(to.data() + done, literal);
            done += literal.size();
            continue;
        }
        std::size_t length = (control >> 5U) + 2;
        if (control >> 5U == 7) {
            length += in.fixed<std::uint8_t>();
        }
        const std::size_t distance = ((control & 0x1fU) << 8U) + in.fixed<std::uint8_t>() + 1U;
        if (distance > done || length > to.size() - done) {
            return false;
        }
        // The ranges may overlap, which repeats the bytes.
        char* const target = to.data() + done;
        const char* const source = target - distance;
        for (std::size_t i = 0; i < length; ++i) {
            target[i] = source[i];
        }
        done += length;
    }
    return in.ok() && done == to.size();
}

}  // namespace

Input::Input(ByteView bytes, std::size_t string_bytes_max)
    : size_(bytes.size()),
      string_bytes_max_(string_bytes_max),
      window_(bytes),
      unread_(bytes),
      window_end_(bytes.size()) {}

Input::Input(File& file, std::size_t string_bytes_max, std::size_t read_ahead_bytes)
    : file_(&file),
      size_(file.size()),
      string_bytes_max_(string_bytes_max),
      read_ahead_bytes_(read_ahead_bytes) {}

Input::Input(const Input& other, std::uint64_t offset)
    : file_(other.file_),
      size_(other.size_),
      string_bytes_max_(other.string_bytes_max_),
      read_ahead_bytes_(std::min(other.read_ahead_bytes_, kShortReadAheadBytes)),
      window_(file_ == nullptr ? other.window_ : ByteView()),
      window_end_(window_.size()) {
    seek(offset);
}

void Input::fail(Status status, std::uint64_t offset) {
    if (ok()) {
        status_ = std::move(status);
        error_offset_ = offset;
        unread_ = {};
    }
}

void Input::seek(std::uint64_t offset) {
    if (!ok()) {
        return;
    }
    KVSTORE_ASSERT(offset <= size_);
    if (offset > window_end_ || window_end_ - offset > window_.size()) {
        window_ = {};
        window_end_ = offset;
    }
    unread_ = window_.substr(window_.size() - (window_end_ - offset));
}

void Input::skip(std::uint64_t size) {
    if (require(size)) {
        seek(offset() + size);
    }
}

ByteView Input::peek(std::size_t size_max) {
    const std::size_t size = std::min(size_max, remaining());
    if (ok() && size > unread_.size()) {
        load(size);
    }
    return unread_.substr(0, size);
}

bool Input::require(std::uint64_t size) {
    if (ok() && size > remaining()) {
        fail_as_corrupt("unexpected end of the data: " + std::to_string(size) +
                        " bytes are needed, and " + std::to_string(remaining()) + " are left");
    }
    return ok();
}

bool Input::load(std::size_t size) {
    KVSTORE_ASSERT(file_ != nullptr);
    const std::uint64_t start = offset();
    const std::size_t count = size + std::min(read_ahead_bytes_, remaining() - size);
    if (buffer_.size() < count) {
        Bytes().swap(buffer_);  // growing it would copy it, and may double it
        buffer_.resize(count);
    }
    window_ = ByteView(buffer_).substr(0, count);
    unread_ = window_;
    window_end_ = start + count;
    if (Status status = file_->read(start, {buffer_.data(), count}); !status.ok()) {
        fail(std::move(status), start);
    }
    return ok();
}

std::uint64_t Input::length_from(std::uint8_t first) {
    if (first < kLength14) {
        return first;
    }
    if (first < kLength32) {
        return ((first & 0x3fU) << 8U) | fixed<std::uint8_t>();
    }
    if (first == kLength32) {
        return std::byteswap(fixed<std::uint32_t>());
    }
    if (first == kLength64) {
        return std::byteswap(fixed<std::uint64_t>());
    }
    fail_as_corrupt("invalid length");
    return 0;
}

StreamId Input::stream_id() {
    Decoder in(bytes(kStreamIdSize));
    return {.ms = in.big_endian64(), .sequence = in.big_endian64()};
}

StreamId Input::stream_id_lengths() {
    return {.ms = length(), .sequence = length()};
}

ByteView Input::string(Bytes& storage) {
    storage.clear();
    if (is_skipping_) {
        skip_string();
        return storage;
    }
    switch (const auto first = fixed<std::uint8_t>()) {
        case kInteger8: storage += std::to_string(fixed<std::int8_t>()); break;
        case kInteger16: storage += std::to_string(fixed<std::int16_t>()); break;
        case kInteger32: storage += std::to_string(fixed<std::int32_t>()); break;
        case kCompressed: read_compressed(storage); break;
        default:
            if (const std::uint64_t size = length_from(first);
                require(size) && is_within_limit(size)) {
                storage += bytes(size);
            }
    }
    return storage;
}

void Input::skip_string() {
    switch (const auto first = fixed<std::uint8_t>()) {
        case kInteger8: skip(sizeof(std::int8_t)); break;
        case kInteger16: skip(sizeof(std::int16_t)); break;
        case kInteger32: skip(sizeof(std::int32_t)); break;
        case kCompressed: {
            const std::uint64_t compressed_size = length();
            length();
            skip(compressed_size);
            break;
        }
        default: skip(length_from(first));
    }
}

bool Input::is_within_limit(std::uint64_t size) {
    if (size > string_bytes_max_) {
        fail(Status(Code::kTooLarge,
                    "a string of " + std::to_string(size) + " bytes exceeds the limit of " +
                        std::to_string(string_bytes_max_)),
             offset());
    }
    return ok();
}

void Input::read_compressed(Bytes& to) {
    const std::uint64_t start = offset();
    const std::uint64_t compressed_size = length();
    const std::uint64_t size = length();
    if (!require(compressed_size)) {
        return;
    }
    if (size / kExpansionMax <= compressed_size) {
        if (!is_within_limit(std::max(size, compressed_size))) {
            return;
        }
        to.resize(size);
        if (decompress_lzf(bytes(compressed_size), to)) {
            return;
        }
    }
    fail(Status(Code::kCorruption, "invalid compressed string"), start);
}

}  // namespace kvstore::rdb
