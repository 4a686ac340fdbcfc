// Our look at a request agrees with the library's parser, and what passes has no unknown field.
#include <cstddef>
#include <cstdint>

#include <grpc/reflection/v1/reflection.pb.h>
#include <kvstore/v1/cluster.pb.h>
#include <kvstore/v1/keyspace.pb.h>
#include <kvstore/v1/kv.pb.h>
#include <kvstore/v1/lease.pb.h>
#include <kvstore/v1/transaction.pb.h>
#include <kvstore/v1/watch.pb.h>

#include "base/assert.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

template <typename Request>
Request parsed(ByteView bytes) {
    Request request;
    if (parse_request(bytes, request).ok()) {
        const std::size_t size = request.ByteSizeLong();
        request.DiscardUnknownFields();
        KVSTORE_ASSERT(request.ByteSizeLong() == size);
        Request again;
        KVSTORE_ASSERT(parse_request(request.SerializeAsString(), again).ok());
    }
    return request;
}

void play(ByteView bytes) {
    parsed<::grpc::reflection::v1::ServerReflectionRequest>(bytes);
    parsed<v1::ExecuteRequest>(bytes);
    parsed<v1::InteractRequest>(bytes);
    parsed<v1::WatchRequest>(bytes);
    parsed<v1::KeepLeaseRequest>(bytes);
    parsed<v1::CreateKeyspaceRequest>(bytes);
    parsed<v1::ChangeNodeRequest>(bytes);
    KVSTORE_ASSERT(
        !status_of(http::CallEnd{.code = http::CallCode::kUnknown, .details = Bytes(bytes)}).ok());
    const auto scan = parsed<v1::ScanRequest>(bytes);
    KVSTORE_ASSERT(bounds_of(scan.range()).from >= scan.range().prefix());
    const auto batch = parsed<v1::BatchRequest>(bytes);
    static_cast<void>(end_of(context_of(batch.call()).status()));
    for (const v1::Operation& operation : batch.operations()) {
        if (const auto made = operation_of(operation); made.ok()) {
            Bytes encoded;
            mvcc::Operation proposed = *made;
            if (proposed.expiry_mode == mvcc::ExpiryMode::kAfter) {
                proposed.expiry_mode = mvcc::ExpiryMode::kAt;  // as the leader does
            }
            mvcc::encode_command(Version(), proposed, encoded);
            mvcc::Command command;
            KVSTORE_ASSERT(mvcc::decode_command(encoded, command).ok());
        }
    }
}

}  // namespace
}  // namespace kvstore::grpc

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    kvstore::grpc::play({reinterpret_cast<const char*>(data), size});
    return 0;
}
