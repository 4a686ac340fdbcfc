// Reads the buckets of a bbolt database (bolt_format.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"

namespace kvstore::etcd {

// Returns exactly so many bytes. It is asked only for bytes within the file.
using ReadAt = Callback<Result<Bytes>(std::uint64_t offset, std::size_t size)>;

class BoltCursor;

// Lifetime  `read` outlives it, and it outlives its cursors.
// Errors    kCorruption: it says what is wrong and where. Those of `read`.
class BoltFile {
public:
    static Result<BoltFile> open(ReadAt* read, std::uint64_t size);

    // A bucket that does not exist is empty.
    [[nodiscard]] Result<BoltCursor> bucket(ByteView name) const;

private:
    friend class BoltCursor;

    [[nodiscard]] Result<Bytes> load_page(std::uint64_t id) const;

    ReadAt* read_ = nullptr;
    std::uint64_t page_bytes_ = 0;
    std::uint64_t page_count_ = 0;
    std::uint64_t root_ = 0;
};

// The rows of one bucket, in the order of their keys. It reads no more bytes than the file has.
class BoltCursor {
public:
    explicit BoltCursor(const BoltFile& file) : file_(&file) {}

    // Returns: false at the end.
    Result<bool> next();
    // Valid until the next call.
    [[nodiscard]] ByteView key() const { return key_; }
    [[nodiscard]] ByteView value() const { return value_; }

private:
    friend class BoltFile;

    struct Level {
        Bytes page;
        std::size_t next = 0;
    };

    Status enter(Bytes page);
    Status enter_page(std::uint64_t id);

    const BoltFile* file_;
    std::vector<Level> levels_;
    std::uint64_t read_bytes_ = 0;
    ByteView key_;
    ByteView value_;
};

}  // namespace kvstore::etcd
