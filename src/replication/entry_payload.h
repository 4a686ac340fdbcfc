// A command as it travels in a Raft entry: with the checksum that its proposer computed.
//
//     offset  size  field
//          0     4  checksum   CRC-32C of the command
//          4     n  command    mvcc::encode_command(), or a bundle (mvcc/bundle.h)
//
// From level 4 on, origins (entry_origins.h) may precede the command, under the same checksum:
// the byte 0x85, their length in 2 bytes, and their bytes. No command begins with that byte.
//
// Whoever holds an entry checks it before it relies on it: on receipt, when it is read back from
// the log, and when it is applied. An empty payload is the entry without a command that opens a
// term.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "raft/types.h"

namespace kvstore::replication {

inline constexpr std::size_t kEntryChecksumSize = 4;
inline constexpr char kOriginsTag = '\x85';
inline constexpr std::size_t kOriginsHeadSize = 3;

// Empty if the payload has none. It does not look at the checksum.
[[nodiscard]] inline ByteView peek_origins(ByteView payload) noexcept {
    if (payload.size() < kEntryChecksumSize + kOriginsHeadSize ||
        payload[kEntryChecksumSize] != kOriginsTag) {
        return {};
    }
    return payload.substr(kEntryChecksumSize + kOriginsHeadSize,
                          load_fixed<std::uint16_t>(&payload[kEntryChecksumSize + 1]));
}

// The command in a payload, without looking at the checksum, for hints.
[[nodiscard]] inline ByteView peek_command(ByteView payload) noexcept {
    if (const ByteView origins = peek_origins(payload); !origins.empty()) {
        return {origins.end(), payload.end()};
    }
    return payload.size() < kEntryChecksumSize ? ByteView() : payload.substr(kEntryChecksumSize);
}

// The command in a payload; nullopt when the checksum does not fit.
[[nodiscard]] inline std::optional<ByteView> open_command(ByteView payload) noexcept {
    if (payload.size() < kEntryChecksumSize) {
        return std::nullopt;
    }
    const ByteView command = payload.substr(kEntryChecksumSize);
    if (load_fixed<std::uint32_t>(payload.data()) != crc32c(command)) {
        return std::nullopt;
    }
    return peek_command(payload);
}

// Payloads in chunks that many share, so that a small command costs no allocation of its own.
//
// Runs on   One core.
class PayloadArena {
public:
    // A payload that holds a copy of `command`.
    [[nodiscard]] raft::Payload seal(ByteView command) {
        char* const at = reserve(command.size()).data();
        return seal_reserved({at, command.copy(at, command.size())});
    }

    // Room in which to write a command of at least `size` bytes. It lasts until the next call.
    [[nodiscard]] std::span<char> reserve(std::size_t size) {
        make_room(kEntryChecksumSize + size);
        return std::span(chunk_.get(), capacity_).subspan(used_ + kEntryChecksumSize);
    }
    // The payload of a command at the start of that room.
    [[nodiscard]] raft::Payload seal_reserved(ByteView command) {
        char* const at = chunk_.get() + used_;
        const std::size_t size = kEntryChecksumSize + command.size();
        KVSTORE_ASSERT(command.data() == at + kEntryChecksumSize && used_ + size <= capacity_);
        store_fixed(at, crc32c(command));
        used_ += size;
        return {chunk_, ByteView(at, size)};
    }

    // One that was sealed elsewhere.
    [[nodiscard]] raft::Payload copy(ByteView payload) {
        if (payload.empty()) {
            return {};
        }
        make_room(payload.size());
        char* const at = chunk_.get() + std::exchange(used_, used_ + payload.size());
        payload.copy(at, payload.size());
        return {chunk_, ByteView(at, payload.size())};
    }

private:
    static constexpr std::size_t kChunkSize = 256U << 10U;

    void make_room(std::size_t size) {
        if (chunk_ == nullptr || used_ + size > capacity_) {
            capacity_ = std::max(kChunkSize, size);
            used_ = 0;
            chunk_ = std::shared_ptr<char[]>(new char[capacity_]);  // uninitialised storage
        }
    }

    std::shared_ptr<char[]> chunk_;  // NOLINT(modernize-avoid-c-arrays)
    std::size_t capacity_ = 0;
    std::size_t used_ = 0;
};

}  // namespace kvstore::replication
