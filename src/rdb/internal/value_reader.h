#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "rdb/internal/format.h"
#include "rdb/internal/input.h"
#include "rdb/internal/packed.h"
#include "rdb/internal/stream_reader.h"
#include "rdb/item.h"

namespace kvstore::rdb {

// A cursor over the items of one value in any encoding. Errors go to the input. It keeps its
// buffers from value to value.
class ValueReader {
public:
    // `input` is at the start of the value, and must outlive the calls of next().
    void start(Input& input, const Layout& layout);

    // Returns: an item that lasts until the next call; null at the end, and after an error.
    [[nodiscard]] const Item* next();

    // Moves `input` from the start of a value to its end, without looking into strings.
    void skip(Input& input, const Layout& layout);

private:
    bool read_part();
    Element read_plain();
    Element read_packed();
    void read_unsupported();
    void skip_array();
    [[nodiscard]] std::size_t packed_elements_per_item() const;
    double checked_score(std::optional<double> score);
    std::optional<std::int64_t> checked_expiry(std::uint64_t stored);
    void fail_in_part(std::string what);

    Input* input_ = nullptr;
    Layout layout_{};
    std::uint64_t parts_left_ = 0;
    std::uint64_t part_offset_ = 0;
    std::uint64_t earliest_expiry_ms_ = 0;
    Packed packed_;
    StreamReader stream_;
    Item item_;

    Bytes packed_bytes_;
    Bytes name_;
    Bytes value_;
};

// Reads a module's id. Returns: the name of its type.
[[nodiscard]] std::string read_module_name(Input& input);

// Skips the tagged numbers and strings that a module saved.
void skip_module_data(Input& input);

}  // namespace kvstore::rdb
