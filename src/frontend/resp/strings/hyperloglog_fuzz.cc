// Any string is refused, or its registers survive a new encoding and take an element once.
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "frontend/resp/strings/hyperloglog.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::resp::HyperLogLog;
    kvstore::Bytes value(reinterpret_cast<const char*>(data), size);
    if (!kvstore::resp::is_hyperloglog(value)) {
        return 0;
    }
    KVSTORE_ASSERT(kvstore::resp::count_hyperloglog(value).value_or(0) >= 0);
    HyperLogLog expected;
    const bool is_sound = expected.merge(value);
    const kvstore::Bytes element = value.substr(size - (size % 16));
    const std::array<kvstore::ByteView, 1> elements{element};
    const auto has_changed = kvstore::resp::add_to_hyperloglog(value, elements);
    KVSTORE_ASSERT(has_changed.has_value() == is_sound);
    if (is_sound) {
        KVSTORE_ASSERT(*has_changed == expected.add(element));
        HyperLogLog found;
        KVSTORE_ASSERT(found.merge(value));
        KVSTORE_ASSERT(!found.add(element));
        KVSTORE_ASSERT(found.encode() == expected.encode());
        KVSTORE_ASSERT(kvstore::resp::count_hyperloglog(found.encode()) == expected.estimate());
    }
    return 0;
}
