// The form of a request for ShardClient::read(). A request is a struct with these members:
//
//     using Response = ...;
//     ReadPolicy policy() const;  // optional
//     async::Task<Status> run(LocalRead* here, Response* response) const;
//
// run() is called on the shard's core, once the replica there suits the policy and the caller.
// read_codec.cc gives each request its bytes between nodes. A request with `kIsLocalOnly` has none:
// without a replica on this node, its response keeps the default value.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "async/task.h"
#include "base/id.h"
#include "base/status.h"

namespace kvstore::kv {

class LocalRead;
class MessageStream;

// The response of a request that only succeeds or fails.
struct NoResponse {};

struct ReadPolicy {
    enum class Target : std::uint8_t {
        kAnyReplica,     // this node's; without one, any that suits the consistency level
        kLocalOrLeader,  // never another node's follower, which may be cut off
        kLeader,         // without a barrier
        kReceiver,       // the replica to which a peer has sent it, without a barrier
        kLocalOnly,
    };

    Target target = Target::kLocalOrLeader;
    // Whether a shard that was closed for a split or merge still serves it.
    bool accepts_closed = false;
    Revision as_of{};  // the replica must have reached it; 0: none
    // The oldest revision that it needs, if known. Nothing below the shard's compaction is retried
    // on other replicas.
    std::optional<Revision> oldest{};
    // Another node's response counts for the caller's loan, and is decoded off the core.
    bool has_large_response = false;
};

// A request and its response without their types, so that routing is compiled once.
class ShardCall {
public:
    virtual ~ShardCall() = default;

    [[nodiscard]] virtual ReadPolicy policy() const = 0;
    virtual async::Task<Status> run(LocalRead* here) = 0;
    virtual void clear_response() = 0;
    // These encode or decode, as the stream decides.
    virtual void transfer_request(MessageStream& stream) = 0;
    virtual void transfer_response(MessageStream& stream) = 0;

    bool is_from_peer = false;
};

// Instantiated in read_codec.cc.
template <typename Request>
struct RequestCodec {
    static void transfer(MessageStream& stream, Request& request);
    static void transfer(MessageStream& stream,
                         const Request& request,
                         Request::Response& response);
};

template <typename Request>
concept LocalOnlyRequest = Request::kIsLocalOnly;

template <typename Request>
struct TypedCall final : ShardCall {
    explicit TypedCall(Request its_request = {}) : request(std::move(its_request)) {}

    [[nodiscard]] ReadPolicy policy() const override {
        if constexpr (LocalOnlyRequest<Request>) {
            return {.target = ReadPolicy::Target::kLocalOnly};
        } else if constexpr (requires { request.policy(); }) {
            return request.policy();
        } else {
            return {};
        }
    }
    async::Task<Status> run(LocalRead* here) override { return request.run(here, &response); }
    void clear_response() override { response = typename Request::Response(); }
    void transfer_request(MessageStream& stream) override {
        if constexpr (!LocalOnlyRequest<Request>) {
            RequestCodec<Request>::transfer(stream, request);
        }
    }
    void transfer_response(MessageStream& stream) override {
        if constexpr (!LocalOnlyRequest<Request>) {
            RequestCodec<Request>::transfer(stream, request, response);
        }
    }

    Request request;
    Request::Response response{};
};

}  // namespace kvstore::kv
