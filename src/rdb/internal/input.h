#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/status.h"
#include "rdb/file.h"
#include "rdb/item.h"

namespace kvstore::rdb {

// A cursor that reads the numbers and strings of format.h from memory or from a file.
//
// After the first failure every read returns zero or nothing, so a caller may read several fields
// and then ask ok(). Every loop over a count from the input must ask it.
class Input {
public:
    Input(ByteView bytes, std::size_t string_bytes_max);
    Input(File& file, std::size_t string_bytes_max, std::size_t read_ahead_bytes);
    // A second cursor over the data of `other`, for short reads.
    Input(const Input& other, std::uint64_t offset);
    Input(const Input&) = delete;
    Input& operator=(const Input&) = delete;

    [[nodiscard]] bool ok() const { return status_.ok(); }
    [[nodiscard]] const Status& status() const { return status_; }
    [[nodiscard]] std::uint64_t error_offset() const { return error_offset_; }

    // Only the first failure is kept.
    void fail(Status status, std::uint64_t offset);
    void fail_as_corrupt(std::string what) {
        fail(Status(Code::kCorruption, std::move(what)), offset());
    }
    // Must be followed by seek().
    void clear_error() { status_ = Status(); }

    // Both are meaningful only while ok().
    [[nodiscard]] std::uint64_t offset() const { return window_end_ - unread_.size(); }
    [[nodiscard]] std::uint64_t remaining() const { return size_ - offset(); }

    // Requires: `offset` is within the data.
    void seek(std::uint64_t offset);
    void skip(std::uint64_t size);

    // Views last until the next read. peek() returns fewer bytes at the end of the data.
    ByteView peek(std::size_t size_max);
    ByteView bytes(std::size_t size) {
        if (size > unread_.size() && !(require(size) && load(size))) {
            return {};
        }
        const ByteView result = unread_.substr(0, size);
        unread_.remove_prefix(size);
        return result;
    }

    template <typename Number>
    Number fixed() {
        return Decoder(bytes(sizeof(Number))).fixed<Number>();
    }
    std::uint64_t length() { return length_from(fixed<std::uint8_t>()); }
    StreamId stream_id();          // 16 bytes
    StreamId stream_id_lengths();  // two lengths

    // While skipping, string() moves past a string of any size and returns nothing.
    void set_skipping(bool is_skipping) { is_skipping_ = is_skipping; }
    [[nodiscard]] bool is_skipping() const { return is_skipping_; }

    // Returns: a view of `storage`.
    ByteView string(Bytes& storage);
    void skip_string();

private:
    bool require(std::uint64_t size);
    bool load(std::size_t size);
    std::uint64_t length_from(std::uint8_t first);
    bool is_within_limit(std::uint64_t size);
    void read_compressed(Bytes& to);

    File* file_ = nullptr;  // null: `window_` has all data
    std::uint64_t size_;
    std::size_t string_bytes_max_;
    std::size_t read_ahead_bytes_ = 0;
    bool is_skipping_ = false;

    Bytes buffer_;
    ByteView window_;  // the data that ends at `window_end_`
    ByteView unread_;  // a suffix of `window_`; empty after a failure
    std::uint64_t window_end_ = 0;

    Status status_;
    std::uint64_t error_offset_ = 0;
};

}  // namespace kvstore::rdb
