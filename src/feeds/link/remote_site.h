// The owner's connections to the other site of a link.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "feeds/base/outbound.h"
#include "feeds/link/protocol.h"

namespace kvstore::feeds {

// Lifetime  As Outbound. Calls may overlap, but only one read_chunks().
// Errors    Those of the network, and those that the other site reports. The message names it.
class RemoteSite {
public:
    // Requires: `link` has an owner.
    static async::Task<Result<std::unique_ptr<RemoteSite>>> open(Shared* shared,
                                                                 const LinkRecord* link,
                                                                 env::Worker* stop);
    RemoteSite(kv::Kv& kv, std::unique_ptr<Outbound> outbound, env::Worker& stop)
        : kv_(kv), env_(kv.env()), outbound_(std::move(outbound)), stop_(stop) {}

    // With the members that name the link and its sites.
    [[nodiscard]] Request request(Request::Kind kind) const;
    // Errors: also kInvalidArgument: another site has answered than the link's.
    async::Task<Result<Reply>> call(const Request* request);

    // `cursor` is that of this site if the link is ordered.
    async::Task<Status> open_pull(std::optional<CopyCursor> cursor);
    // Suspends: until there is a chunk. Returns: all that have come whole, or a few MiB of them.
    async::Task<Result<std::vector<Chunk>>> read_chunks();

private:
    [[nodiscard]] http::ClientRequest http_request(const Request& request) const;
    [[nodiscard]] Status named(const Status& why) const;
    // Keeps the average of one direction within the link's rate.
    async::Task<void> pace(MonotonicTime* free_at, std::size_t bytes);

    kv::Kv& kv_;
    env::Env& env_;
    std::unique_ptr<Outbound> outbound_;
    env::Worker& stop_;
    Request head_;
    std::string authorization_;
    std::string peer_;
    std::uint64_t peer_id_ = 0;  // 0: not known yet
    Bytes received_;
    MonotonicTime may_send_at_;
    MonotonicTime may_read_at_;
};

}  // namespace kvstore::feeds
