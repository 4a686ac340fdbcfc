// No request crashes the checks that come before the shard, as protobuf or as JSON.
#include <cstddef>
#include <cstdint>

#include "frontend/etcd/internal/compare.h"
#include "frontend/etcd/internal/gateway.h"
#include "frontend/etcd/internal/request_checks.h"
#include "proto/request.h"

namespace kvstore::etcd {
namespace {

void fuzz_txn(ByteView message) {
    pb::TxnRequest request;
    if (proto::parse_request(message, request).ok() && check_request(request, 1000).ok()) {
        for (const pb::Compare& compare : request.compare()) {
            static_cast<void>(condition_of(compare));
        }
    }
}

void fuzz_json(ByteView body) {
    const auto objects = split_json_objects(body);
    for (std::size_t i = 0; objects.ok() && i < objects->size(); ++i) {
        const std::string_view object = objects->at(i);
        KVSTORE_ASSERT(object.starts_with('{'));
        if (const auto message = json_to_message(object, *pb::TxnRequest::descriptor());
            message.ok()) {
            fuzz_txn(*message);
        }
    }
}

}  // namespace
}  // namespace kvstore::etcd

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::etcd::fuzz_txn(input);
    kvstore::etcd::fuzz_json(input);
    return 0;
}
