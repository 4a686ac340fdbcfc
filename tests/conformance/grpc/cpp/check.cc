// Uses every kind of call through grpc++: check ADDRESS KEYSPACE.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>

#include <grpcpp/grpcpp.h>

#include <kvstore/v1/keyspace.grpc.pb.h>
#include <kvstore/v1/kv.grpc.pb.h>
#include <kvstore/v1/transaction.grpc.pb.h>
#include <kvstore/v1/watch.grpc.pb.h>

namespace {

namespace v1 = kvstore::v1;
using Channel = std::shared_ptr<grpc::Channel>;

void expect(bool holds, const char* what) {
    if (!holds) {
        static_cast<void>(std::fputs(what, stderr));
        std::abort();
    }
}

template <typename Request>
Request request_in(const std::string& keyspace) {
    Request request;
    request.mutable_call()->set_keyspace(keyspace);
    return request;
}

void set_put(v1::Operation* operation, const std::string& key) {
    operation->set_key(key);
    operation->mutable_put()->set_value("v");
}

void check_unary(v1::KvService::Stub& kv, const std::string& keyspace) {
    auto put = request_in<v1::PutRequest>(keyspace);
    put.set_key(std::string("\0\xff", 2));
    put.set_value(std::string(5U << 20U, '7'));
    v1::PutResponse written;
    grpc::ClientContext putting;
    putting.set_compression_algorithm(GRPC_COMPRESS_GZIP);
    expect(kv.Put(&putting, put, &written).ok(), "put");
    auto get = request_in<v1::GetRequest>(keyspace);
    get.set_key(put.key());
    v1::GetResponse found;
    grpc::ClientContext getting;
    expect(kv.Get(&getting, get, &found).ok() && found.record().value() == put.value(), "get");
    put.mutable_only_if()->set_present(false);
    grpc::ClientContext again;
    const grpc::Status refused = kv.Put(&again, put, &written);
    expect(refused.error_code() == grpc::FAILED_PRECONDITION, "condition");
    expect(refused.error_details().contains("kvstore.v1.Error"), "details");
}

void check_streams(v1::KvService::Stub& kv, const std::string& keyspace) {
    grpc::ClientContext batching;
    const auto batch = kv.Batch(&batching);
    for (const char* const key : {"s1", "s2", "s3"}) {
        auto request = request_in<v1::BatchRequest>(keyspace);
        set_put(request.add_operations(), key);
        v1::BatchResponse reply;
        expect(batch->Write(request) && batch->Read(&reply) && reply.outcomes(0).changed(), key);
    }
    expect(batch->WritesDone() && batch->Finish().ok(), "batch");
    auto scan = request_in<v1::ScanRequest>(keyspace);
    scan.mutable_range()->set_prefix("s");
    grpc::ClientContext scanning;
    const auto pages = kv.Scan(&scanning, scan);
    v1::ScanResponse page;
    expect(pages->Read(&page) && page.records_size() == 3 && pages->Finish().ok(), "scan");
}

void check_watch(const Channel& channel, const std::string& keyspace) {
    const auto watches = v1::WatchService::NewStub(channel);
    grpc::ClientContext watching;
    const auto events = watches->Watch(&watching);
    v1::WatchRequest start;
    start.mutable_start()->mutable_call()->set_keyspace(keyspace);
    v1::WatchResponse reply;
    expect(events->Write(start) && events->Read(&reply) && reply.started(), "start");
    auto both = request_in<v1::ExecuteRequest>(keyspace);
    set_put(both.add_then(), "a");
    set_put(both.add_then(), "z");
    v1::ExecuteResponse done;
    grpc::ClientContext executing;
    expect(v1::TransactionService::NewStub(channel)->Execute(&executing, both, &done).ok(), "txn");
    expect(events->Read(&reply) && reply.events_size() == 2, "a transaction comes whole");
    watching.TryCancel();
    expect(events->Finish().error_code() == grpc::CANCELLED, "cancel");
    grpc::ClientContext hasty;
    hasty.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(1));
    expect(watches->Watch(&hasty)->Finish().error_code() == grpc::DEADLINE_EXCEEDED, "deadline");
}

}  // namespace

int main(int count, char** words) {
    expect(count == 3, "usage: check ADDRESS KEYSPACE");
    grpc::ChannelArguments settings;
    settings.SetMaxReceiveMessageSize(32U << 20U);
    settings.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    const Channel channel =
        grpc::CreateCustomChannel(words[1], grpc::InsecureChannelCredentials(), settings);
    v1::CreateKeyspaceRequest divided;
    divided.set_name(words[2]);
    divided.add_split_at("m");
    v1::CreateKeyspaceResponse made;
    grpc::ClientContext making;
    expect(v1::KeyspaceService::NewStub(channel)->CreateKeyspace(&making, divided, &made).ok(),
           "create");
    const auto kv = v1::KvService::NewStub(channel);
    check_unary(*kv, divided.name());
    check_streams(*kv, divided.name());
    check_watch(channel, divided.name());
    return 0;
}
