// A traceparent is refused, or its ids print as they came.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "trace/context.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string text(data, data + size);
    if (const auto parent = kvstore::trace::parse_traceparent(text)) {
        const std::string ids =
            parent->ids.trace_text() + "-" + kvstore::trace::id_text(parent->ids.span);
        KVSTORE_ASSERT(text.find(ids) == 3);
    }
    return 0;
}
