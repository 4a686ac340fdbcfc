// Reads an RDB file of Redis up to 8.8 or Valkey up to 9.1, one key at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/status.h"
#include "rdb/file.h"
#include "rdb/item.h"

namespace kvstore::rdb {

// A boundary between two records of a file.
struct Position {
    std::uint64_t offset = 0;  // 0: the start of the file
    std::uint64_t database = 0;
};

struct Record {
    enum class Kind : std::uint8_t {
        kKey,         // `name` is the key
        kLibrary,     // `text` is the code for FUNCTION LOAD
        kAuxiliary,   // `name` and `text`, for example "repl-offset" and "0"
        kModuleData,  // data outside keys was skipped; `name` is the module's type
        kEnd,         // the checksum is right, or the file has none
    };

    Kind kind = Kind::kEnd;
    Position position{};  // a reader that starts here returns this record first
    ByteView name{};
    ByteView text{};

    // Of a key:
    std::uint64_t database = 0;
    Type type = Type::kUnsupported;
    std::optional<std::int64_t> expires_at_ms{};  // may be in the past
    std::optional<std::uint64_t> idle_seconds{};  // as in RESTORE IDLETIME
    std::optional<std::uint8_t> frequency{};      // as in RESTORE FREQ
    bool has_module_metadata = false;             // it was skipped
};

// The start of a key for a message, in the notation of redis-cli.
[[nodiscard]] std::string quoted_key(ByteView key);

struct FileOptions {
    // For a key, an element, or a block of small elements. Memory use is a few times the largest
    // one that is read, plus about 3 MiB.
    std::size_t string_bytes_max = kStringBytesMax;
    std::size_t read_ahead_bytes = std::size_t{256} << 10U;
    // Resumes there. The bytes before it are read once, for the checksum.
    Position start{};
};

// A cursor over the records of a file, and over the items of the current key.
//
// Lifetime   The file must outlive it.
//
// The message of an error has the offset, and the current or previous key if there is one.
class FileReader {
public:
    // Errors: kInvalidArgument: not an RDB file, or `start` is outside it.
    //         kUnimplemented: the format is newer than this reader.
    //         Any error of the file.
    static Result<FileReader> open(File& file, const FileOptions& options = {});

    FileReader(FileReader&& other) noexcept;
    FileReader& operator=(FileReader&& other) noexcept;
    ~FileReader();

    // Moves to the next record, and skips a value that was not read to its end.
    //
    // Returns: a record whose views last until the next call. kEnd repeats.
    // Errors:  kCorruption: the file is truncated or damaged.
    //          kInvalidArgument: it is part of an append-only file.
    //          kUnimplemented, kTooLarge, or any error of the file. Every error is final.
    Result<Record> next_record();

    // Decodes the next piece of the current key's value.
    //
    // Requires: the last record is a key.
    // Returns:  an item that lasts until the next call, or null after the last one.
    // Errors:   kUnimplemented for Type::kUnsupported, and kTooLarge: next_record() can continue.
    //           kCorruption, or any error of the file: final.
    Result<const Item*> next_item();

private:
    class State;
    explicit FileReader(std::unique_ptr<State> state);

    std::unique_ptr<State> state_;
};

}  // namespace kvstore::rdb
