// Reads the output of DUMP and FUNCTION DUMP.
//
// A payload of any version is accepted if its encoding is known, because Redis and Valkey give a
// changed encoding a new number.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "rdb/item.h"

namespace kvstore::rdb {

[[nodiscard]] bool has_valid_checksum(ByteView payload);

// A cursor over the items of one value.
//
// Lifetime   The payload must outlive it.
class PayloadReader {
public:
    // `string_bytes_max` limits an element, or a block of small elements, after decompression.
    //
    // Errors: kCorruption: the checksum is wrong. kUnimplemented: the encoding is unknown.
    static Result<PayloadReader> open(ByteView payload,
                                      std::size_t string_bytes_max = kStringBytesMax);

    PayloadReader(PayloadReader&& other) noexcept;
    PayloadReader& operator=(PayloadReader&& other) noexcept;
    ~PayloadReader();

    [[nodiscard]] Type type() const;

    // Returns: an item that lasts until the next call, or null after the last one. The payload is
    //          valid only if the calls reach null.
    // Errors:  kCorruption, kTooLarge, and kUnimplemented for Type::kUnsupported. All are final.
    Result<const Item*> next_item();

private:
    struct State;
    explicit PayloadReader(std::unique_ptr<State> state);

    std::unique_ptr<State> state_;
};

// Returns: the code of each library in the output of FUNCTION DUMP.
// Errors:  kCorruption. kTooLarge if the libraries together have more than `bytes_max` bytes.
Result<std::vector<Bytes>> read_libraries(ByteView payload,
                                          std::size_t bytes_max = kStringBytesMax);

}  // namespace kvstore::rdb
