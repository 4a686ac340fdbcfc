// Any text is refused, or is a moment of the past that reads the same after it was printed.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/time_text.h"

namespace {

// Its clocks change every ten days.
std::chrono::seconds restless_zone(std::chrono::sys_seconds moment) {
    return std::chrono::minutes(moment.time_since_epoch().count() / 864'000 % 2 == 0 ? -210 : -150);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    constexpr std::uint64_t kNow = 1'800'000'000'000;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    for (const kvstore::TimeZone zone : {kvstore::TimeZone(), &restless_zone}) {
        const auto time = kvstore::parse_past_time(text, kNow, zone);
        if (time.ok()) {
            KVSTORE_ASSERT(*time > 0 && *time <= kNow + 500);
            const auto again = kvstore::parse_past_time(kvstore::format_time(*time, zone), kNow);
            KVSTORE_ASSERT(again.ok() && *again == *time);
        }
    }
    return 0;
}
