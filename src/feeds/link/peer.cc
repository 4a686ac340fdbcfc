#include "feeds/link/peer.h"

#include <utility>

#include "base/reason.h"
#include "feeds/deliver/feed_actions.h"
#include "feeds/link/compare.h"
#include "feeds/link/inventory.h"
#include "feeds/link/link_rows.h"
#include "feeds/link/merger.h"
#include "feeds/link/ordered_copy.h"
#include "feeds/link/sender.h"
#include "feeds/link/two_way_check.h"
#include "http/feed.h"

namespace kvstore::feeds {
namespace {

using Kind = Request::Kind;
using Verdict = Reply::Verdict;

constexpr std::string_view kMessageType = "application/octet-stream";

LinkRecord record_of(const Request& request) {
    return {.name = request.link + "@" + request.site,
            .id = request.link_id,
            .definition = request.definition,
            .peer = request.site,
            .peer_id = request.site_id};
}

Status authorize_link(Shared& shared, const kv::CallContext& context, const LinkDefinition& link) {
    access::Authorizer& authorizer = shared.access.authorizer();
    KVSTORE_TRY_OK(
        authorizer.check_range(context, link.keyspace, security::Verb::kRead, link.range()));
    // `link` on a prefix allows writes, which a site that only pulls it should not be given.
    return link.receives()
               ? authorizer.check_range(context, link.keyspace, security::Verb::kLink, link.range())
               : authorizer.check_any(context, link.keyspace, security::Verb::kLink);
}

// The caller is authorized for the request's definition, so the row must have the same.
Result<LinkRecord> find_link(const metadata::Transaction& rows, const Request& request) {
    const LinkRecord wanted = record_of(request);
    KVSTORE_TRY(LinkRecord link, rows.load<LinkRecord>(wanted.name));
    if (link.id != wanted.id || link.peer_id != wanted.peer_id ||
        link.definition.keyspace != wanted.definition.keyspace ||
        link.definition.prefix != wanted.definition.prefix ||
        link.definition.direction != wanted.definition.direction) {
        KVSTORE_TRY_OK(check_new_link(rows, wanted));
    }
    link.definition = wanted.definition;
    return link;
}

// Reads the newest rows only if this node's are too old for the request.
async::Task<Result<LinkRecord>> find_current_link(Shared* shared, const Request* request) {
    Result<LinkRecord> link = find_link(shared->rows.known(), *request);
    if (!link.ok() || link->rejoin_count != request->rejoin_count) {
        KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
        link = find_link(rows, *request);
    }
    co_return link;
}

// ---- kSync, kBeginRejoin, kStartCopy ----

// What a request needs to be read before it changes the rows.
struct Prepared {
    Origin origin{};
    RangeRevisions exchanged{};
    FeedPosition copy{};
};

Verdict judge(const LinkRecord& link, const Request& request, const Origin& origin) {
    if (request.is_reset) {
        return Verdict::kOk;
    }
    if (link.origin != origin) {
        return Verdict::kRemoteRestored;
    }
    if (link.token == request.token || link.token == request.next_token) {
        return Verdict::kOk;
    }
    return link.token >> 32U < request.token >> 32U ? Verdict::kRemoteRestored
                                                    : Verdict::kOwnerRestored;
}

// Returns: whether the link's feed can go on.
Result<bool> store_progress(metadata::Transaction& rows,
                            const LinkRecord& link,
                            const Request& request) {
    Result<FeedRecord> feed = rows.load<FeedRecord>(link.feed_name());
    if (!feed.ok() || feed->is_lost()) {
        return false;
    }
    // The position of an earlier stream is of no use, and does no harm.
    if (!request.position.empty() && request.epoch == feed->epoch) {
        KVSTORE_TRY_OK(acknowledge(*feed, request.epoch, request.position));
        rows.store(*feed);
    }
    return true;
}

Result<Verdict> apply_sync(metadata::Transaction& rows,
                           const Request& request,
                           const Prepared& prepared) {
    KVSTORE_TRY(LinkRecord link, find_link(rows, request));
    Verdict verdict = judge(link, request, prepared.origin);
    if (verdict != Verdict::kOk) {
        return verdict;
    }
    link.token = request.next_token;
    link.origin = prepared.origin;
    link.is_paused_by_owner = false;
    link.peer_level = request.level;
    if (request.kind == Kind::kStartCopy) {
        set_ordered(rows, link, request.is_ordered);
    }
    // A repeat must not take in what the copy has written meanwhile.
    if (request.kind == Kind::kBeginRejoin && link.rejoin_count != request.rejoin_count) {
        link.rejoin_count = request.rejoin_count;
        link.exchanged = prepared.exchanged;
        rows.erase<FeedRecord>(link.feed_name());
    } else if (request.kind == Kind::kStartCopy && link.definition.sends()) {
        restart_feed(rows, link.feed_name(), feed_of(link.definition), prepared.copy);
    } else if (request.kind == Kind::kSync && link.definition.sends()) {
        KVSTORE_TRY(const bool goes_on, store_progress(rows, link, request));
        verdict = goes_on ? verdict : Verdict::kFeedLost;
    }
    rows.store(link);
    return verdict;
}

// A site that has dropped the link may have become the writer. A rejoin must not replace its keys.
async::Task<Status> add_remote_link(Shared* shared, const Request* request) {
    const bool was_dropped = request->token != 0;
    const Status added =
        co_await add_link(shared, record_of(*request), request->replaces && !was_dropped);
    if (was_dropped && added.reason() == Reason::kFeedState) {
        co_return state_conflict(
            "it no longer has the link, and its prefix has keys; run `kvstore "
            "link drop " +
            request->link + "`, and only to overwrite them `link create --replace`");
    }
    co_return added;
}

async::Task<Result<Verdict>> sync(Shared* shared, const Request* request) {
    kv::Kv& kv = shared->kv;
    const LinkDefinition& definition = request->definition;
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&kv, definition.keyspace));
    Prepared prepared{.origin = origin_of(kv, *keyspace)};
    const Result<LinkRecord> known = co_await find_current_link(shared, request);
    if (known.status().code() == Code::kNotFound) {
        if (request->kind != Kind::kBeginRejoin || (request->token != 0 && !request->is_reset)) {
            co_return Verdict::kRemoteRestored;
        }
        KVSTORE_CO_TRY_OK(co_await add_remote_link(shared, request));
    } else {
        KVSTORE_CO_TRY_OK(known.status());
    }
    if (request->kind == Kind::kBeginRejoin) {
        KVSTORE_CO_TRY_OK(co_await apply_rules(shared, definition.keyspace));
        KVSTORE_CO_TRY(prepared.exchanged, co_await current_revisions(&kv, definition));
        // A client may have written before the range became read-only.
        if (!request->replaces && (!known.ok() || known->rejoin_count == 0)) {
            KVSTORE_CO_TRY_OK(
                co_await check_target_is_empty(shared, keyspace, record_of(*request)));
        }
    } else if (request->kind == Kind::kStartCopy) {
        KVSTORE_CO_TRY(prepared.copy,
                       co_await start_position(&kv, feed_of(definition), Start::kCopy));
    } else if (request->position.empty() && request->token == request->next_token &&
               !known->is_paused_by_owner) {
        // The call of a quiet link changes nothing. A thousand of them must cost little.
        metadata::Transaction rows = shared->rows.known();
        const Result<Verdict> verdict = apply_sync(rows, *request, prepared);
        if (verdict.ok() && *verdict == Verdict::kOk) {
            co_return verdict;
        }
    }
    Verdict verdict = Verdict::kOk;
    metadata::Edit edit = [&](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(verdict, apply_sync(rows, *request, prepared));
        if (Result<LinkRecord> link = find_link(rows, *request); link.ok()) {
            link->contact_ms = kv.now_ms();
            rows.store(*link);
        }
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await shared->rows.change(std::move(edit)));
    if (request->kind == Kind::kStartCopy && !definition.sends()) {
        KVSTORE_CO_TRY_OK(co_await apply_rules(shared, definition.keyspace));
    }
    co_return verdict;
}

// ---- kPull ----

class PullStream final : public http::Feed {
public:
    explicit PullStream(Shared& shared) : shared_(shared) {}

    async::Task<Status> open(kv::CallContext context,
                             const LinkRecord* link,
                             std::optional<CopyCursor> cursor) {
        Callback<void()> on_ready = [this] {
            if (outlet_ != nullptr) {
                outlet_->nudge();
            }
        };
        auto opening =
            Sender::open(&shared_, context, link, std::move(cursor), std::move(on_ready));
        KVSTORE_CO_TRY(sender_, co_await std::move(opening));
        context_ = std::move(context);
        definition_ = link->definition;
        co_return Status();
    }

    async::Task<void> run(http::FeedOutlet* outlet) override {
        outlet_ = outlet;
        Status going;
        while (going.ok()) {
            going = co_await step();
        }
        write({.end = going});
        outlet_ = nullptr;
    }

private:
    void write(Chunk chunk) {
        chunk.epoch = sender_->subscription().feed().epoch;
        const Bytes message = pack_message(encode_fields(chunk));
        Bytes frame;
        put_fixed(frame, static_cast<std::uint32_t>(message.size()));
        outlet_->write(frame + message);
        written_at_ = shared_.env().clock.now();
    }

    async::Task<Status> step() {
        KVSTORE_CO_TRY_OK(authorize_link(shared_, context_, definition_));
        KVSTORE_CO_TRY(std::optional<Chunk> chunk, co_await sender_->next());
        if (chunk) {
            write(*std::move(chunk));
            co_await async::next_turn(shared_.env().scheduler);
        } else if (shared_.env().clock.now() >= written_at_ + Subscription::kHeartbeatInterval) {
            write({});
        } else {
            KVSTORE_CO_TRY_OK(co_await outlet_->pause(Subscription::kCheckInterval));
            co_await async::next_turn(shared_.env().scheduler);
        }
        co_return co_await outlet_->wait_for_room();
    }

    Shared& shared_;
    kv::CallContext context_;
    LinkDefinition definition_;
    std::unique_ptr<Sender> sender_;
    http::FeedOutlet* outlet_ = nullptr;  // during run()
    MonotonicTime written_at_;
};

// ---- the other requests ----

async::Task<Status> check_could_link(Shared* shared, const Request* request, Reply* reply) {
    KVSTORE_CO_TRY(const metadata::Transaction rows, co_await shared->rows.load());
    const LinkRecord link = record_of(*request);
    KVSTORE_CO_TRY_OK(find_link(rows, *request).ok() ? Status() : check_new_link(rows, link));
    KVSTORE_CO_TRY(reply->next,
                   co_await check_strings_from(shared, link.definition, request->chunk.from));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&shared->kv, link.definition.keyspace));
    if (request->replaces) {
        co_return Status();
    }
    co_return co_await check_target_is_empty(shared, keyspace, link);
}

async::Task<Status> note_pause(Shared* shared, const Request* request) {
    metadata::Edit note = [request](metadata::Transaction& rows) -> Status {
        KVSTORE_TRY(LinkRecord link, find_link(rows, *request));
        link.is_paused_by_owner = true;
        rows.store(link);
        return {};
    };
    co_return co_await shared->rows.change(std::move(note));
}

async::Task<Status> answer(Shared* shared,
                           const kv::CallContext* context,
                           const Request* request,
                           Reply* reply) {
    if (request->kind == Kind::kCheck) {
        co_return co_await check_could_link(shared, request, reply);
    }
    if (request->kind <= Kind::kStartCopy) {
        KVSTORE_CO_TRY(reply->verdict, co_await sync(shared, request));
        shared->contacts_ms[record_of(*request).name] = shared->kv.now_ms();
        co_return Status();
    }
    KVSTORE_CO_TRY(const LinkRecord link, co_await find_current_link(shared, request));
    if (request->kind == Kind::kLeave) {
        co_return co_await remove_link(shared, link.name);
    }
    if (request->kind == Kind::kPause) {
        co_return co_await note_pause(shared, request);
    }
    if (request->kind == Kind::kCompare) {
        if (request->details && request->details->wants_inventory) {
            KVSTORE_CO_TRY(reply->inventory, co_await take_inventory(shared, context, &link));
        }
        co_return co_await answer_compare(&shared->kv, request, reply);
    }
    if (link.rejoin_count != request->rejoin_count) {
        co_return state_conflict("the request is from before the link's last rejoin");
    }
    if (request->kind == Kind::kReadCursor) {
        KVSTORE_CO_TRY(reply->cursor,
                       co_await read_cursor(&shared->kv, &link, kv::Consistency::kLinearizable));
        co_return Status();
    }
    KVSTORE_CO_TRY(reply->answers, co_await merge_chunk(shared, &link, &request->chunk));
    co_return Status();
}

}  // namespace

async::Task<Result<http::Response>> serve_link(Shared* shared,
                                               kv::CallContext context,
                                               const http::Request* request) {
    KVSTORE_CO_TRY_OK(request->make_room(decoded_bytes_of(request->body)));
    KVSTORE_CO_TRY(Request asked, decode_request(request->body));
    const Level level = shared->kv.level();
    asked.level = peer_level_of(level, request->header(kLevelHeader));
    if (asked.level == Level() && (asked.is_ordered || asked.cursor || asked.chunk.order)) {
        co_return Status(Code::kUnavailable,
                         "an ordered link needs cluster version 4, and the header " +
                             std::string(kLevelHeader) + " must pass any proxy");
    }
    KVSTORE_CO_TRY_OK(authorize_link(*shared, context, asked.definition));
    if (asked.kind == Kind::kBeginRejoin || asked.kind == Kind::kLeave ||
        asked.kind == Kind::kMerge) {
        const kv::KeyspaceHandle keyspace = shared->kv.keyspaces().find(asked.definition.keyspace);
        // Unlike a check, this leaves an audit record.
        const auto verb =
            asked.definition.receives() ? security::Verb::kLink : security::Verb::kRead;
        KVSTORE_CO_TRY_OK(keyspace == nullptr
                              ? Status()
                              : shared->access.authorizer().authorize(
                                    context, *keyspace, verb, asked.definition.range()));
    }
    http::Response response{.content_type = std::string(kMessageType)};
    if (asked.kind == Kind::kPull) {
        KVSTORE_CO_TRY(const LinkRecord link, co_await find_current_link(shared, &asked));
        const auto stream = std::make_shared<PullStream>(*shared);
        context.loan = nullptr;  // it ends with this call
        KVSTORE_CO_TRY_OK(co_await stream->open(std::move(context), &link, asked.cursor));
        response.headers = {{"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}};
        response.feed = stream;
        co_return response;
    }
    Reply reply;
    KVSTORE_CO_TRY_OK(co_await answer(shared, &context, &asked, &reply));
    const SiteRecord site = load_site(shared->rows.known());
    KVSTORE_CO_TRY_OK(check_sites(site, asked.site));
    reply.site = site.name;
    reply.site_id = site.id;
    response.headers.emplace_back(kLevelHeader, std::to_string(level.value()));
    response.body = pack_message(encode_fields(reply));
    co_return response;
}

}  // namespace kvstore::feeds
