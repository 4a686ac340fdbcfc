// A pattern, a line break, and a text. The pattern is also tried as the fields of an index.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/json_escape.h"
#include "query/paths/path_text.h"
#include "query/pattern/pattern.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace query = kvstore::query;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    if (!kvstore::is_utf8(input)) {
        return 0;
    }
    const std::string source(input.substr(0, input.find('\n')));
    const std::string_view text = input.substr(input.find('\n') + 1);
    for (const std::string_view path : query::split_paths(source)) {
        const auto names = query::parse_path(path);
        const auto field = names.ok() ? query::Field::of_names(*names) : names.status();
        if (field.ok() && !field->members.empty()) {
            const std::string printed = query::path_text(*field);
            KVSTORE_ASSERT(query::split_paths(printed).size() == 1);
            KVSTORE_ASSERT(*query::Field::of_names(*query::parse_path(printed)) == *field);
        }
    }

    query::UnicodeProperties properties;
    const auto pattern = query::Pattern::compile(source, properties);
    KVSTORE_ASSERT(pattern.status().code() != kvstore::Code::kInternal);
    // The same pattern with markers in the text.
    const auto marked = query::Pattern::compile("(?=)(?:" + source + ")(?=)", properties);
    if (pattern.ok() && marked.ok()) {
        std::size_t steps_left = 1U << 20U;
        const bool is_found = pattern->is_found_in(text, steps_left);
        const bool is_same = marked->is_found_in(text, steps_left) == is_found;
        KVSTORE_ASSERT(is_same || steps_left == 0);
    }
    return 0;
}
