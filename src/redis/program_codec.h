// A Redis program and its reply as bytes. Numbers are varints, and texts stand behind their length.
//
//     program  flags (1 byte: 1 RESP3, 2 transaction, 4 memory engine, 8 permissions follow,
//                     16 retry of a blocked command, 32 tracked, 64 monitored), database
//              with permissions:       those on keys, those on channels
//              in a transaction:  the number of watched keys, and each with its WatchedState
//              then each command: the number of its arguments, and each
//     reply    items: kind (1 byte), length (4 bytes), bytes
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/coding.h"
#include "redis/command_spec.h"
#include "redis/text/reply_writer.h"
#include "redis/watched_state.h"

namespace kvstore::redis {

// Views its bytes.
struct ProgramHead {
    Protocol protocol = Protocol::kResp2;
    bool is_transaction = false;
    bool is_in_memory = false;  // so the memory limit applies
    bool is_retry = false;      // of a blocked command
    bool is_tracked = false;    // the reply names the keys that scripts have read
    bool is_monitored = false;  // the reply lists the calls of scripts
    unsigned database = 0;
    // Both are empty if the caller may do everything.
    ByteView key_permissions{};      // access/portable_permissions.h
    ByteView channel_permissions{};  // channel_permissions.h
    std::vector<std::pair<ByteView, WatchedState>> watched{};
};

void put_program_head(Bytes& to, const ProgramHead& head);
void put_program_command(Bytes& to, Arguments arguments);
// A program of one command, behind its length. `head` is what put_program_head() has written.
void put_run_program(Bytes& to, ByteView head, Arguments arguments);

// Nullopt: it is not what put_program_command() writes. The result views `bytes`.
[[nodiscard]] std::optional<std::vector<ByteView>> decode_program_command(ByteView bytes);

// Views the program, which may be any bytes.
class ProgramReader {
public:
    explicit ProgramReader(ByteView program);

    [[nodiscard]] const ProgramHead& head() const { return head_; }
    // Nullopt: at the end, or it is malformed. The views last until the next call.
    [[nodiscard]] std::optional<Arguments> next();
    // A guess at the first key of the next command.
    [[nodiscard]] ByteView likely_key() const;
    // Whether all was read, and was well-formed.
    [[nodiscard]] bool is_done() const { return from_.at_end() && !has_empty_command_; }

private:
    static constexpr std::size_t kInlineArguments = 8;

    Decoder from_;
    ProgramHead head_;
    std::array<ByteView, kInlineArguments> few_;
    std::vector<ByteView> many_;
    bool has_empty_command_ = false;
};

enum class ReplyItem : std::uint8_t {
    kReply = 1,  // of one command, in RESP
    // Instead of the replies. Nothing was written.
    kError = 2,  // its text
    kWatchFailed = 3,
    kRefused = 4,  // for want of a permission: the verb (1 byte) and the object of a SelectorChoice
    // Beside the replies. A message follows the reply of its command.
    kMessage = 5,  // whether it is sharded (1 byte), the channel behind its length, the text
    kDenied = 6,   // as kRefused, for a call of a script
    kUsed = 7,     // as kRefused, for a permitted use that is audited
    kLookups = 8,  // the numbers of hits and of misses
    kScript = 9,   // the SHA-1 of a script that compiles; its offset and length in the program
    kRetry = 10,   // the command for the next attempts of a waiter, as in a program
    kRead = 11,    // a key to track
    kCall = 12,    // of a script, as describe_for_monitors() returns it
    // From level 4 on: the number of refused calls that have no kDenied. Both may follow a kError.
    kMoreDenied = 13,
};

// Returns: what end_item() needs. The item's bytes are appended to `to` between the two calls.
[[nodiscard]] inline std::size_t begin_item(Bytes& to, ReplyItem kind) {
    const std::array<char, 1 + sizeof(std::uint32_t)> head{static_cast<char>(kind)};
    return to.append(head.data(), head.size()).size();
}
inline void end_item(Bytes& to, std::size_t begin) {
    store_fixed(&to[begin - sizeof(std::uint32_t)], static_cast<std::uint32_t>(to.size() - begin));
}
inline void put_item(Bytes& to, ReplyItem kind, ByteView bytes = {}) {
    const std::size_t begin = begin_item(to, kind);
    end_item(to.append(bytes), begin);
}
// Nullopt: at the end, or it is malformed.
[[nodiscard]] inline std::optional<std::pair<ReplyItem, ByteView>> take_item(Decoder& from) {
    const auto kind = from.fixed<ReplyItem>();
    const ByteView bytes = from.bytes(from.fixed<std::uint32_t>());
    return from.ok() ? std::optional(std::pair(kind, bytes)) : std::nullopt;
}

}  // namespace kvstore::redis
