// Any bytes are refused, or become valid JSON.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "base/json_escape.h"
#include "frontend/rest/internal/redis_reply.h"
#include "http/json.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const auto value =
        kvstore::rest::redis_reply_as_json({reinterpret_cast<const char*>(data), size});
    if (value.ok()) {
        KVSTORE_ASSERT(kvstore::is_utf8(boost::json::serialize(*value)));
    }
    return 0;
}
