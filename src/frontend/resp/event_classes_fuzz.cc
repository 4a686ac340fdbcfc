// Any text is refused for a letter that Redis lacks, or shown in a form that means the same.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "frontend/resp/event_classes.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::resp::EventClasses;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const auto classes = EventClasses::parse(text);
    const bool is_known = text.find_first_not_of(EventClasses::kLetters) == std::string_view::npos;
    KVSTORE_ASSERT(classes.has_value() == is_known);
    if (classes) {
        KVSTORE_ASSERT(EventClasses::parse(classes->text()) == classes);
    }
    return 0;
}
