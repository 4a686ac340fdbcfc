// Any two rows that can be read merge alike in both orders, and stay readable when they are trimmed.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "quorum/row.h"

namespace kvstore::quorum {
namespace {

void check_readable(const Row& row) {
    KVSTORE_ASSERT(decode_row(encode_row(row)) == row);
}

void check_input(ByteView input) {
    const Row first = decode_row(input.substr(0, input.size() / 2)).value_or(Row());
    const Row second = decode_row(input.substr(input.size() / 2)).value_or(Row());
    check_readable(first);
    Row row = first;
    Row reversed = second;
    const bool has_changed = merge(row, second);
    merge(reversed, first);
    KVSTORE_ASSERT(has_changed == (row != first));
    KVSTORE_ASSERT(row == reversed);
    check_readable(row);
    trim(row, {.gc_watermark_ms = due_ms(first), .flush = second.end.stamp});
    check_readable(row);
    drop_late_pieces(reversed, row, due_ms(first));
    check_readable(reversed);
}

}  // namespace
}  // namespace kvstore::quorum

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::quorum::check_input({reinterpret_cast<const char*>(data), size});
    return 0;
}
