// No file makes the reader crash, loop or read beyond its end, and each key comes once.
#include <cstddef>
#include <cstdint>
#include <set>

#include "base/assert.h"
#include "frontend/etcd/import/snapshot_file.h"

namespace kvstore::etcd {
namespace {

void fuzz_snapshot(ByteView file) {
    ReadAt read = [file](std::uint64_t offset, std::size_t size) -> Result<Bytes> {
        KVSTORE_ASSERT(offset <= file.size() && size <= file.size() - offset);
        return Bytes(file.substr(offset, size));
    };
    const auto snapshot = SnapshotFile::open(&read, file.size());
    for (std::set<Bytes> keys; snapshot.ok();) {
        const auto records = (*snapshot)->take_records(100);
        KVSTORE_ASSERT(records.ok());
        if (records->empty()) {
            return;
        }
        for (const mvccpb::KeyValue& record : *records) {
            KVSTORE_ASSERT(keys.insert(record.key()).second);
            KVSTORE_ASSERT(record.mod_revision() <= (*snapshot)->revision());
        }
    }
}

}  // namespace
}  // namespace kvstore::etcd

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    constexpr std::size_t kSectorBytes = 512;
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::etcd::fuzz_snapshot(input);
    // Without its hash, a changed file reaches the pages.
    kvstore::etcd::fuzz_snapshot(input.substr(0, size - (size % kSectorBytes)));
    return 0;
}
