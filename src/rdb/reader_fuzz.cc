// No input breaks a reader, the ways to read a value agree, and the writers' output is readable.
//
// The input is read as a file. It is also read as a payload: one byte is the version, and the rest
// gets a valid footer.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "rdb/file_reader.h"
#include "rdb/payload_reader.h"
#include "rdb/testing/items.h"

namespace kvstore::rdb {
namespace {

// Small, because a stream can repeat one long field name in every entry.
constexpr std::size_t kFuzzedStringBytesMax = 2048;

// One reader decodes each value. The other skips it.
void fuzz_file(ByteView input) {
    testing::MemoryFile file(input);
    FileOptions options{.string_bytes_max = kFuzzedStringBytesMax};
    Result<FileReader> decoder = FileReader::open(file, options);
    options.read_ahead_bytes = input.size() % 16;
    Result<FileReader> skipper = FileReader::open(file, options);
    while (decoder.ok()) {
        const Result<Record> record = decoder->next_record();
        if (!record.ok()) {
            return;
        }
        const Result<Record> same = skipper->next_record();
        KVSTORE_ASSERT(same.ok());
        KVSTORE_ASSERT(same->position.offset == record->position.offset);
        if (record->kind == Record::Kind::kEnd) {
            return;
        }
        if (record->kind == Record::Kind::kKey) {
            static_cast<void>(testing::describe_items(*decoder));
        }
    }
}

void fuzz_payload(ByteView input) {
    const Bytes payload =
        testing::with_footer(Bytes(input.substr(1)), static_cast<std::uint8_t>(input[0]));
    static_cast<void>(read_libraries(payload, kFuzzedStringBytesMax));
    if (const Result<Bytes> written = testing::rewrite(payload, kFuzzedStringBytesMax);
        written.ok()) {
        const Result<Bytes> again = testing::rewrite(*written);
        KVSTORE_ASSERT(again.ok());
        KVSTORE_ASSERT(*testing::describe_payload(*again) == *testing::describe_payload(*written));
    }
}

}  // namespace
}  // namespace kvstore::rdb

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::rdb::fuzz_file(input);
    if (!input.empty()) {
        kvstore::rdb::fuzz_payload(input);
    }
    return 0;
}
