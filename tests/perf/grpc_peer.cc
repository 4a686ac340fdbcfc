// Get and Put on the packaged grpc++, over a table in memory: grpc_peer ADDRESS.
// It keeps nothing on disk, so it shows what that library costs by itself.
#include <mutex>
#include <string>
#include <unordered_map>

#include <grpcpp/grpcpp.h>

#include <kvstore/v1/kv.grpc.pb.h>

namespace {

namespace v1 = kvstore::v1;

class Table final : public v1::KvService::CallbackService {
public:
    grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context,
                                  const v1::GetRequest* request,
                                  v1::GetResponse* reply) override {
        if (const std::scoped_lock lock(mutex_); values_.contains(request->key())) {
            reply->mutable_record()->set_key(request->key());
            reply->mutable_record()->set_value(values_.at(request->key()));
        }
        return finish(*context);
    }

    grpc::ServerUnaryReactor* Put(grpc::CallbackServerContext* context,
                                  const v1::PutRequest* request,
                                  v1::PutResponse* reply) override {
        {
            const std::scoped_lock lock(mutex_);
            reply->set_created(values_.insert_or_assign(request->key(), request->value()).second);
        }
        return finish(*context);
    }

private:
    static grpc::ServerUnaryReactor* finish(grpc::CallbackServerContext& context) {
        grpc::ServerUnaryReactor* const reactor = context.DefaultReactor();
        reactor->Finish(grpc::Status::OK);
        return reactor;
    }

    std::mutex mutex_;
    std::unordered_map<std::string, std::string> values_;
};

}  // namespace

int main(int count, char** words) {
    if (count != 2) {
        return 2;
    }
    Table table;
    grpc::ServerBuilder builder;
    builder.AddListeningPort(words[1], grpc::InsecureServerCredentials());
    builder.RegisterService(&table);
    builder.BuildAndStart()->Wait();
    return 0;
}
