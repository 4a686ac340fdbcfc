// Any bytes as a patch, and as a chain of two on a base of the size that they ask for.
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "storage/history/patch.h"

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace history = kvstore::storage::history;
    constexpr std::size_t kBodyBytesMax = 1U << 16U;
    const kvstore::Bytes input(data, data + size);
    history::Patch patch;
    if (history::decode_patch(input, patch) && patch.base_body_size <= kBodyBytesMax) {
        const auto record =
            history::apply_patches(kvstore::Bytes(patch.base_body_size, 'b'), {&input, 1});
        KVSTORE_ASSERT(record && record->size() == patch.record_size());
        KVSTORE_ASSERT(record->starts_with(patch.head));
        kvstore::Bytes in_place(patch.base_body_size + 1, 'b');
        const bool is_applied = history::apply_patch(input, in_place);
        KVSTORE_ASSERT(is_applied && in_place == record);
    }
    const std::array chain{input.substr(0, size / 2), input.substr(size / 2)};
    static_cast<void>(history::apply_patches(kvstore::Bytes(100, 'b'), chain));
    return 0;
}
