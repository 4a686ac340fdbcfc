// Any row is refused, or gives a library whose functions can be found and that can be stored again.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/coding.h"
#include "kv/types/function_libraries.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using kvstore::kv::FunctionLibraries;
    const kvstore::Bytes value(reinterpret_cast<const char*>(data), size);
    const kvstore::Bytes name(kvstore::Decoder(value).length_prefixed());
    const FunctionLibraries::Rows rows{{"function/" + name, value}};
    if (const auto libraries = FunctionLibraries::of_rows(rows); libraries.ok()) {
        KVSTORE_ASSERT(FunctionLibraries::of_rows(libraries->rows())->rows() == libraries->rows());
        for (const auto& entry : libraries->by_name()) {
            for (const auto& function : entry.second.functions) {
                KVSTORE_ASSERT(libraries->find_function(function.name).second == &function);
            }
        }
    }
    return 0;
}
