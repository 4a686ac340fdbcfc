// Calls on a shard as they travel between cores, and their replies.
//
// Both ends are one program, so a struct travels as its bytes, followed by the bytes that its views
// show. A field that is added later therefore travels too; a view that is added must be named in
// calls.cc. Nothing here is stored or leaves the process, and nothing is checked.
//
//     call    CallHead, then an operation; or a command; or keys, each behind its length
//     reply   items, each behind its ReplyItem; the last one is not kOperation
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/id.h"
#include "mvcc/command.h"
#include "mvcc/record.h"

namespace kvstore::replication {

enum class CallKind : std::uint8_t { kOperation, kCommand, kReadInTurn };

struct CallHead {
    ShardId shard;
    std::uint32_t epoch = 0;  // of the place at which the caller knows the shard
    CallKind kind = CallKind::kOperation;
    bool is_traced = false;  // Proposal::trace follows the head
    std::uint16_t lane = 0;  // Proposal::lane
};

struct KeyCounts {
    std::uint64_t all = 0;
    std::uint64_t expiring = 0;
};

enum class ReplyItem : std::uint8_t {
    kOperation,  // its result, and the shard's KeyCounts behind it
    kCommand,    // its result
    kRecords,    // one for each key
    kMustWait,
    kFailed,  // a status
};

// The result of a take function views the decoder's bytes.
void put_operation(Bytes& to, const mvcc::Operation& operation);
[[nodiscard]] mvcc::Operation take_operation(Decoder& from);
void put_command(Bytes& to, const mvcc::Command& command);
void take_command(Decoder& from, mvcc::Command& command);
void put_record(Bytes& to, const std::optional<mvcc::Record>& record);
[[nodiscard]] std::optional<mvcc::Record> take_record(Decoder& from);
void put_result(Bytes& to, const mvcc::OperationResult& result);
[[nodiscard]] mvcc::OperationResult take_result(Decoder& from);

// A buffer for calls or replies is freed if one message has made it larger.
constexpr std::size_t kRecycledBytesMax = 64U << 10U;

// Bounds the bytes of replies that no session has taken yet. A short request can ask for a long
// value, and the clients' budget sees a reply only once it has arrived.
//
// Runs on   Any core.
class ReplyRoom {
public:
    explicit ReplyRoom(std::size_t bytes_max) : bytes_max_(bytes_max) {}

    [[nodiscard]] std::size_t bytes_max() const { return bytes_max_; }
    [[nodiscard]] bool has_room_for(std::size_t size) const {
        return size <= kUncountedBytes || bytes_ + size <= bytes_max_;
    }
    // Reads cannot crowd out the result of a write that is already applied.
    [[nodiscard]] bool has_room_for_outcome(std::size_t size) const {
        return size <= kUncountedBytes || bytes_ + size <= 2 * bytes_max_;
    }
    void on_sent(std::size_t size) {
        if (size > kUncountedBytes) {
            bytes_ += size;
        }
    }
    void on_taken(std::size_t size) {
        if (size > kUncountedBytes) {
            bytes_ -= size;
        }
    }

private:
    // About what the caller holds for the request anyway.
    static constexpr std::size_t kUncountedBytes = 1024;

    const std::size_t bytes_max_;
    alignas(64) std::atomic<std::size_t> bytes_ = 0;
};

}  // namespace kvstore::replication
