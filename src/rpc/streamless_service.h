// The base of a service that takes no streams.
#pragma once

#include "rpc/transport.h"

namespace kvstore::rpc {

// Refuses streams with kUnimplemented, and ignores messages unless on_messages() is overridden.
// Lifetime  The text of the refusal outlives it.
class StreamlessService : public Service {
public:
    explicit StreamlessService(const char* refusal) : stream_refusal_(refusal) {}

    void on_messages(NodeId /*from*/, Received /*messages*/) override {}
    async::Task<Result<Bytes>> on_stream(NodeId /*from*/,
                                         Bytes /*header*/,
                                         std::unique_ptr<IncomingStream> /*stream*/) final {
        co_return Status(Code::kUnimplemented, stream_refusal_);
    }

private:
    const char* stream_refusal_;
};

}  // namespace kvstore::rpc
