// Makes blocking calls by this client or by the plain stub of grpc++ for each line of its input,
// and prints its CPU microseconds so far.
// It also shows that a program with its own protobuf code of kvstore's API can use the library.
#include <ctime>
#include <functional>
#include <iostream>
#include <thread>

#include <grpcpp/grpcpp.h>

#include <kvstore/v1/kv.grpc.pb.h>

#include "kvstore/client.h"

namespace {

using Call = std::function<void()>;
const std::string kValue(100, 'v');

Call client_call(const std::string& address, const std::string& verb) {
    return [client = *kvstore::Client::connect("kvstore://" + address), is_put = verb == "put"] {
        if (is_put) {
            client.put("bench", kValue).value();
        } else {
            client.get("bench")->value();
        }
    };
}

Call stub_call(const std::string& address, const std::string& verb) {
    const std::shared_ptr stub = kvstore::v1::KvService::NewStub(
        grpc::CreateChannel(address, grpc::InsecureChannelCredentials()));
    return [stub, is_put = verb == "put"] {
        grpc::ClientContext context;
        context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(5));
        grpc::Status status;
        if (is_put) {
            kvstore::v1::PutRequest request;
            kvstore::v1::PutResponse response;
            request.set_key("bench");
            request.set_value(kValue);
            status = stub->Put(&context, request, &response);
        } else {
            kvstore::v1::GetRequest request;
            kvstore::v1::GetResponse response;
            request.set_key("bench");
            status = stub->Get(&context, request, &response);
        }
        if (!status.ok()) {
            throw std::runtime_error(status.error_message());
        }
    };
}

void load(const Call& call, std::size_t calls, std::size_t concurrency) {
    const std::size_t each = calls / concurrency;
    std::vector<std::jthread> threads(concurrency);
    for (std::jthread& thread : threads) {
        thread = std::jthread([&] {
            for (std::size_t i = 0; i < each; ++i) {
                call();
            }
        });
    }
}

}  // namespace

int main(int count, char** values) {
    const std::vector<std::string> words(values + 1, values + count);
    if (words.size() != 5) {
        std::cerr << "usage: bench HOST:PORT stub|client get|put CALLS CONCURRENCY\n";
        return 2;
    }
    const Call call = (words[1] == "stub" ? stub_call : client_call)(words[0], words[2]);
    static_assert(CLOCKS_PER_SEC == 1'000'000);
    for (std::string line; std::getline(std::cin, line);) {
        load(call, std::stoul(words[3]), std::stoul(words[4]));
        std::cout << std::clock() << '\n' << std::flush;
    }
}
