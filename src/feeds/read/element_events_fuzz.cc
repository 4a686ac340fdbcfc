// The records of element changes in a shard's history. Whatever they hold, events are valid JSON.
#include <cstddef>
#include <cstdint>
#include <vector>

#include <boost/json/parse.hpp>

#include "base/assert.h"
#include "feeds/read/element_events.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::mvcc::Change;
    std::vector<kvstore::kv::WatchEvent> changes{{.kind = Change::Kind::kElements, .key = "k"}};
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    changes.front().record.value = {reinterpret_cast<const char*>(data), size};
    const auto made = kvstore::feeds::to_element_events(changes, /*now_ms=*/1000);
    if (!made.ok()) {
        return 0;
    }
    for (const kvstore::feeds::Event& event : made->events) {
        boost::json::error_code error;
        KVSTORE_ASSERT(!event.has_value() || boost::json::parse(event.items, error).is_array());
    }
    return 0;
}
