#include "feeds/link/remote_site.h"

#include <algorithm>
#include <utility>

#include "base/clean_text.h"
#include "base/reason.h"
#include "feeds/read/subscription.h"
#include "http/json.h"

namespace kvstore::feeds {
namespace {

// The other site may wait twice for its shards.
constexpr Duration kRemoteTimeout = std::chrono::seconds(25);
constexpr Duration kSilenceMax = 2 * Subscription::kHeartbeatInterval;
constexpr std::size_t kDetailBytesMax = 600;

Direction reversed(Direction direction) {
    if (direction == Direction::kBoth) {
        return direction;
    }
    return direction == Direction::kPull ? Direction::kPush : Direction::kPull;
}

// A proxy may serve the site below a path.
std::string path_at(const Outbound& node, std::string_view path) {
    const std::string& base = node.url().target;
    return base.substr(0, base.find_last_not_of('/') + 1).append(path);
}

Status error_of(const http::Response& response) {
    const Result<boost::json::object> problem = http::parse_json_object(response.body);
    const auto text_of = [&problem](std::string_view name) {
        const boost::json::value* const member =
            problem.ok() ? problem->if_contains(name) : nullptr;
        return member != nullptr && member->is_string() ? std::string_view(member->get_string())
                                                        : "";
    };
    if (!text_of("type").starts_with("urn:kvstore:")) {
        if (response.status == 413) {
            return {Code::kUnavailable, "HTTP status 413; let the proxy accept bodies of 60 MiB"};
        }
        return {Code::kUnavailable,
                "HTTP status " + std::to_string(response.status) +
                    (response.status >= 500 ? "" : "; the URL must lead to a node's HTTP port")};
    }
    if (text_of("title") == "no such path") {
        return {Code::kUnimplemented, "it has no links; upgrade it, and check the path in the URL"};
    }
    Code code = Code::kUnavailable;
    for (auto number = static_cast<unsigned>(Code::kReadOnly); number > 0; --number) {
        code = code_name(static_cast<Code>(number)) == text_of("title") ? static_cast<Code>(number)
                                                                        : code;
    }
    return {text_of("title") == "keyspace not found" ? Code::kNotFound : code,
            clean_text(text_of("detail").substr(0, kDetailBytesMax))};
}

// Returns: the last one that it tries, if no other is ready.
async::Task<Result<std::unique_ptr<Outbound>>> open_ready_node(Shared* shared,
                                                               std::vector<Destination> nodes,
                                                               http::ClientOptions options,
                                                               env::Worker* stop) {
    constexpr Duration kProbeTimeout = std::chrono::seconds(2);
    const std::size_t first = shared->env().entropy.next() % nodes.size();
    for (std::size_t tried = 1;; ++tried) {
        KVSTORE_CO_TRY(
            std::unique_ptr<Outbound> node,
            co_await Outbound::open(shared, nodes[(first + tried) % nodes.size()], options, stop));
        if (tried == nodes.size()) {
            co_return node;
        }
        const http::ClientRequest probe{.target = path_at(*node, "/readyz")};
        const Result<http::Response> response = co_await node->request(probe, kProbeTimeout);
        if (response.ok() && response->status == 200) {
            co_return node;
        }
    }
}

}  // namespace

async::Task<Result<std::unique_ptr<RemoteSite>>> RemoteSite::open(Shared* shared,
                                                                  const LinkRecord* link,
                                                                  env::Worker* stop) {
    const LinkOwner owner = link->owner.value_or(LinkOwner());
    // It also works at 10 KB a second.
    const http::ClientOptions options{.body_bytes_max = kMessageBytesMax,
                                      .time_of_a_byte = std::chrono::microseconds(100)};
    KVSTORE_CO_TRY(std::unique_ptr<Outbound> outbound,
                   co_await open_ready_node(shared, nodes_of(owner.remote), options, stop));
    auto remote = std::make_unique<RemoteSite>(shared->kv, std::move(outbound), *stop);
    const SiteRecord site = load_site(shared->rows.known());
    remote->head_ = {.site = site.name,
                     .site_id = site.id,
                     .link = link->name,
                     .link_id = link->id,
                     .definition = link->definition,
                     .rejoin_count = link->rejoin_count,
                     .replaces = owner.replaces};
    remote->head_.definition.keyspace = owner.remote_keyspace;
    remote->head_.definition.direction = reversed(link->definition.direction);
    remote->authorization_ = owner.remote.secret.empty() ? "" : "Bearer " + owner.remote.secret;
    remote->peer_ = link->peer;
    remote->peer_id_ = link->peer_id;
    co_return remote;
}

Request RemoteSite::request(Request::Kind kind) const {
    Request made = head_;
    made.kind = kind;
    return made;
}

http::ClientRequest RemoteSite::http_request(const Request& request) const {
    http::ClientRequest made{.method = http::Method::kPost,
                             .target = path_at(*outbound_, kMergePath),
                             .headers = {{"Content-Type", "application/octet-stream"}},
                             .body = pack_message(encode_fields(request))};
    made.headers.emplace_back(kLevelHeader, std::to_string(kv_.level().value()));
    if (!authorization_.empty()) {
        made.headers.emplace_back("Authorization", authorization_);
    }
    return made;
}

Status RemoteSite::named(const Status& why) const {
    if (why.ok()) {
        return why;
    }
    std::string advice;
    if (why.reason() == Reason::kPeerCertificateRefused) {
        advice = "; give its CA with --remote-cacert";
    } else if (why.code() == Code::kUnauthenticated) {
        advice = " (a link sends the key of --remote-api-key-file)";
    } else if (why.code() == Code::kPermissionDenied && head_.definition.prefix.empty()) {
        advice = "; without --prefix, a link has all keys";
    }
    // Every request of a link may be repeated, so its effect is of no interest.
    return {why.code(),
            "the remote site at " + outbound_->url().authority() + ": " +
                std::string(why.message()) + advice};
}

async::Task<void> RemoteSite::pace(MonotonicTime* free_at, std::size_t bytes) {
    if (head_.definition.rate == 0) {
        co_return;
    }
    const MonotonicTime now = env_.clock.now();
    const MonotonicTime start = std::max(*free_at, now);
    *free_at = start + std::chrono::microseconds(bytes * 1'000'000 / head_.definition.rate);
    if (start > now) {
        co_await stop_.sleep(start - now);
    }
}

async::Task<Result<Reply>> RemoteSite::call(const Request* request) {
    const Level level = kv_.level();
    http::ClientRequest sent = http_request(*request);
    if (request->kind == Request::Kind::kMerge) {
        co_await pace(&may_send_at_, sent.body.size());
    }
    Result<http::Response> response = co_await outbound_->request(sent, kRemoteTimeout);
    // The other end may have closed an idle connection just now.
    if (response.status().code() == Code::kUnavailable &&
        response.status().effect() == Effect::kUnknown) {
        response = co_await outbound_->request(std::move(sent), kRemoteTimeout);
    }
    KVSTORE_CO_TRY_OK(named(response.status()));
    KVSTORE_CO_TRY_OK(response->status == 200 ? Status() : named(error_of(*response)));
    Result<Reply> reply = decode_reply(response->body);
    KVSTORE_CO_TRY_OK(named(reply.status()));
    if (peer_id_ != 0 && (reply->site != peer_ || reply->site_id != peer_id_)) {
        co_return named({Code::kInvalidArgument,
                         "it is not the site '" + peer_ +
                             "' for which the link was created; correct the URL, or drop the link "
                             "and create it again from the site that has the data"});
    }
    reply->level = peer_level_of(level, http::find_header(response->headers, kLevelHeader));
    co_return reply;
}

async::Task<Status> RemoteSite::open_pull(std::optional<CopyCursor> cursor) {
    Request pull = request(Request::Kind::kPull);
    pull.cursor = std::move(cursor);
    const Result<http::Response> head =
        co_await outbound_->open_stream(http_request(pull), kRemoteTimeout);
    KVSTORE_CO_TRY_OK(named(head.status()));
    co_return head->status == 200 ? Status() : named(error_of(*head));
}

async::Task<Result<std::vector<Chunk>>> RemoteSite::read_chunks() {
    constexpr std::size_t kLengthBytes = sizeof(std::uint32_t);
    constexpr std::size_t kReadBytesMax = 4U << 20U;
    std::vector<Chunk> chunks;
    for (;;) {
        ByteView rest = received_;
        for (std::size_t bytes = 0; rest.size() >= kLengthBytes && bytes < kReadBytesMax;) {
            const auto size = load_fixed<std::uint32_t>(&rest.front());
            if (size > kMessageBytesMax) {
                co_return named({Code::kInvalidArgument, "its response is not that of a link"});
            }
            if (rest.size() - kLengthBytes < size) {
                break;
            }
            Result<Chunk> chunk = decode_chunk(rest.substr(kLengthBytes, size));
            KVSTORE_CO_TRY_OK(named(chunk.status()));
            chunk->end = named(chunk->end);
            chunks.push_back(*std::move(chunk));
            bytes += decoded_bytes_of(rest.substr(kLengthBytes, size));
            rest.remove_prefix(kLengthBytes + size);
        }
        received_.erase(0, received_.size() - rest.size());
        if (!chunks.empty()) {
            co_return chunks;
        }
        const Result<Bytes> piece = co_await outbound_->stream().read(
            async::Deadline::after(env_.clock.now(), kSilenceMax));
        KVSTORE_CO_TRY_OK(named(piece.status()));
        if (piece->empty()) {
            co_return named({Code::kUnavailable, "it has closed the connection"});
        }
        received_ += *piece;
        co_await pace(&may_read_at_, piece->size());
    }
}

}  // namespace kvstore::feeds
