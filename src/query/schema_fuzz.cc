// A schema, a line break, and a value.
#include <cstddef>
#include <cstdint>

#include "query/inference.h"
#include "query/schema.h"
#include "query/values/ordered.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace query = kvstore::query;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    const auto schema = query::Schema::compile(input.substr(0, input.find('\n')));
    KVSTORE_ASSERT(schema.status().code() != kvstore::Code::kInternal);
    query::JsonParser parser;
    const std::optional<query::Json> value = parser.try_parse(input.substr(input.find('\n') + 1));
    if (!value) {
        return 0;
    }
    if (schema.ok()) {
        static_cast<void>(schema->check(*value, size));
        static_cast<void>(schema->boolean_properties());
    }
    if (auto resumed =
            query::SchemaInference::resume(input.substr(0, input.find('\n')), size % 2 == 0);
        resumed.ok()) {
        resumed->add(*value);
        static_cast<void>(resumed->schema());
    }
    query::SchemaInference inference;
    inference.add(*value);
    KVSTORE_ASSERT(query::Schema::compile(inference.schema())->check(*value, size).ok() !=
                   value->find_repeated_name().has_value());

    kvstore::Bytes ordered;
    kvstore::Bytes again;
    std::string text;
    query::put_json(ordered, *value);
    query::append_as_json(text, ordered);
    query::put_json(again, *parser.parse(text));
    KVSTORE_ASSERT(again == ordered && query::size_of_first(ordered) == ordered.size());
    return 0;
}
