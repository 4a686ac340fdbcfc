// Any string is refused, or its registers survive a new encoding and take an element once.
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/assert.h"
#include "redis/strings/hyperloglog.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::redis::HyperLogLog;
    kvstore::Bytes value(reinterpret_cast<const char*>(data), size);
    if (!kvstore::redis::is_hyperloglog(value)) {
        return 0;
    }
    KVSTORE_ASSERT(kvstore::redis::count_hyperloglog(value).value_or(0) >= 0);
    HyperLogLog expected;
    const bool is_sound = expected.merge(value);
    const kvstore::Bytes element = value.substr(size - (size % 16));
    const std::array<kvstore::ByteView, 1> elements{element};
    auto edit = kvstore::redis::edit_hyperloglog(value, elements);
    KVSTORE_ASSERT(edit.has_value() == is_sound);
    if (is_sound) {
        KVSTORE_ASSERT(edit->bytes.empty() != expected.add(element));
        value = std::move(*edit).applied_to(value);
        HyperLogLog found;
        KVSTORE_ASSERT(found.merge(value));
        KVSTORE_ASSERT(!found.add(element));
        KVSTORE_ASSERT(found.encode() == expected.encode());
        KVSTORE_ASSERT(kvstore::redis::count_hyperloglog(found.encode()) == expected.estimate());
    }
    return 0;
}
