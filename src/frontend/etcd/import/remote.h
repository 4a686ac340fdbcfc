// Calls to a server with the etcd API, with reconnects, logins and retries.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <google/protobuf/message.h>

#include "async/sync.h"
#include "frontend/etcd/import/migration.h"
#include "http/call_client.h"

namespace kvstore::etcd {

// Every call must be safe to repeat.
//
// Lifetime  The endpoint outlives it. No call is under way when it is destroyed.
// Runs on   One core; many calls at a time.
// Errors    With the server's name and text. kCompacted: OUT_OF_RANGE. kTooLarge: the responses are.
class Remote {
public:
    using IsLast = Callback<bool(ByteView response)>;

    explicit Remote(const Endpoint& endpoint)
        : endpoint_(endpoint), connecting_(endpoint.env->scheduler, 1) {}

    [[nodiscard]] const std::string& name() const { return endpoint_.name; }

    async::Task<Status> call(std::string path,
                             const google::protobuf::Message* request,
                             google::protobuf::Message* response);
    // Ends the stream after the response for which `*is_last` is true. Null: the server ends it.
    async::Task<Result<std::vector<Bytes>>> stream(std::string path,
                                                   const google::protobuf::Message* request,
                                                   IsLast* is_last);
    // Runs steps concurrently. Errors: that of the first one that failed.
    async::Task<Status> run_all(std::vector<async::Task<Status>> steps) const;

private:
    using Client = std::shared_ptr<http::CallClient>;

    async::Task<Result<Client>> connect(async::Deadline deadline);
    async::Task<Status> log_in(Client client, async::Deadline deadline);

    const Endpoint& endpoint_;
    Client client_;  // calls under way share one that was replaced
    async::Semaphore connecting_;
    bool has_answered_ = false;  // so its address is right
};

}  // namespace kvstore::etcd
