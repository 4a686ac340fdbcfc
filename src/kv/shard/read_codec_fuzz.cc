// A message from another node is refused, or is written and read back the same.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "kv/shard/advisory_lock_table.h"
#include "kv/shard/backup_requests.h"
#include "kv/shard/history_requests.h"
#include "kv/shard/holders.h"
#include "kv/shard/key_requests.h"
#include "kv/shard/lease_requests.h"
#include "kv/shard/read_codec.h"
#include "kv/shard/replica_requests.h"
#include "kv/shard/shard_query.h"

namespace kvstore::kv {
namespace {

void read_as_request(ByteView bytes) {
    RequestHeader header;
    if (const auto call = decode_request(bytes, header); call.ok()) {
        const Bytes written = encode_request(header, **call);
        const auto again = decode_request(written, header);
        KVSTORE_ASSERT(again.ok() && encode_request(header, **again) == written);
    }
}

template <typename Request>
void read_as_response(ByteView bytes, const Request& request = {}) {
    TypedCall call(request);
    if (const auto session = decode_response(bytes, call); session.ok()) {
        const Bytes written = encode_response(*session, call);
        call.clear_response();
        const auto again = decode_response(written, call);
        KVSTORE_ASSERT(again.ok() && encode_response(*again, call) == written);
    }
}

// One response of each layout.
void read_as_responses(ByteView bytes) {
    read_as_response(bytes, GetKeys{.keys = {"a", "b"}});
    read_as_response<GetKey>(bytes);
    read_as_response<ScanRange>(bytes);
    read_as_response<CountReplicas>(bytes);
    read_as_response<TakeAdvisoryLock>(bytes);
    read_as_response<GetLease>(bytes);
    read_as_response<GetReplicaStatus>(bytes);
    read_as_response<GetLeaderDate>(bytes);
    read_as_response<ReadChanges>(bytes);
    read_as_response(bytes, ReadChanges{.strings = mvcc::WantedStrings()});
    read_as_response<ExportRecords>(bytes);
    read_as_response<QueryRequest>(bytes);
}

}  // namespace
}  // namespace kvstore::kv

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const kvstore::Bytes input(data, data + size);
    kvstore::kv::read_as_request(input);
    kvstore::kv::read_as_responses(input);
    return 0;
}
