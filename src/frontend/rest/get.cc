// GET /v1/keys/{key}.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "access/reads/key_read.h"
#include "frontend/rest/event_source.h"
#include "frontend/rest/internal/answer.h"
#include "frontend/rest/internal/etag.h"
#include "frontend/rest/internal/keys.h"
#include "frontend/rest/internal/names.h"
#include "frontend/rest/internal/record_text.h"
#include "frontend/rest/internal/route.h"
#include "frontend/rest/service.h"
#include "services/point_in_time.h"

namespace kvstore::rest {
namespace {

// The form in which a request asks for its record.
class RecordForm {
public:
    explicit RecordForm(const http::Request& request)
        : none_match_(request.header("If-None-Match")) {
        if (const auto accept = request.header("Accept")) {
            is_raw_ = http::is_media_type(accept->substr(0, accept->find(',')), kRawType);
        }
    }

    [[nodiscard]] http::Response response_for(ByteView key,
                                              const mvcc::Record& record,
                                              const Etag& etag,
                                              std::uint64_t now_ms) const {
        if (mvcc::is_collection(record.kind)) {
            return problem(kv::check_is_string(record.kind));
        }
        http::Response response;
        const bool has_tag = etag.revision != Revision();  // a quorum keyspace has none
        if (has_tag && none_match_ && lists_etag(*none_match_, etag)) {
            response.status = 304;
        } else if (is_raw_) {
            response.content_type = kRawType;
            response.body = record.value;
        } else {
            response.content_type = kJsonType;
            response.body = record_text(key, record, now_ms);
        }
        if (has_tag) {
            response.headers.reserve(2);  // also for the session
            response.headers.emplace_back("ETag", etag.text());
        }
        return response;
    }

private:
    std::optional<std::string> none_match_;
    bool is_raw_ = false;
};

bool is_get_of_newest(const http::Request& request) {
    return (request.method == http::Method::kGet || request.method == http::Method::kHead) &&
           request.path.starts_with(kKeysPrefix) && request.body.empty() &&
           !request.parameter("revision") && !request.parameter("position") &&
           !request.parameter("at");
}

}  // namespace

// Lifetime  Owns itself from run() until it responds.
class RestService::GetRequest final : public access::KeyRead {
public:
    GetRequest(RestService& service,
               const http::Request& request,
               kv::CallContext context,
               kv::KeyspaceHandle keyspace,
               Bytes key,
               http::Responder& responder)
        : KeyRead(service.backend_.access,
                  std::move(context),
                  std::move(keyspace),
                  std::move(key),
                  request.account),
          service_(service),
          responder_(responder),
          form_(request),
          span_(service.meter_.begin_span_of(request, "GET /v1/keys/{name}")) {}

    static void run(std::unique_ptr<GetRequest> get) {
        GetRequest& self = *get;
        self.self_ = std::move(get);
        self.start(self.span_.context());
    }

private:
    void on_record(const mvcc::Record* record) override {
        if (record == nullptr) {
            end(key_not_found(key()));
            return;
        }
        const Etag etag = service_.backend_.etag_of(keyspace(), shard(), record->mod_revision);
        const std::uint64_t now_ms =
            record->expires_at_ms != 0 ? service_.backend_.access.now_ms() : 0;
        end(form_.response_for(key(), *record, etag, now_ms));
    }

    void on_error(const Status& why) override { end(problem(why)); }

    void end(http::Response response) {
        put_session(response, *context().session);
        service_.note_status(response.status, span_);
        service_.record_since(began(), kv::RequestKind::kRead);
        http::Responder& responder = responder_;
        // The read's loan must end before the connection's account can.
        std::exchange(self_, nullptr).reset();
        responder.respond(std::move(response));
    }

    RestService& service_;
    http::Responder& responder_;
    const RecordForm form_;
    trace::Span span_;
    std::unique_ptr<GetRequest> self_;
};

// Leaves to get_key() requests with an error or a warning, reads of the past, requests of browsers,
// and those that must wait for their login or keyspace.
bool RestService::try_begin_request(const http::Request& request, http::Responder& responder) {
    if (!is_get_of_newest(request) || !guard_.passes_at_once(request) ||
        is_from_event_source(request)) {
        return false;
    }
    static const RouteNames& names = std::ranges::find(routes(), &get_key, &Route::handler)->names;
    if (const auto warning = check_names(request, names, 0); !warning.ok() || !warning->empty()) {
        return false;
    }
    Result<kv::CallContext> context = backend_.context_of(request, /*caller=*/nullptr);
    Result<kv::KeyspaceHandle> keyspace = backend_.keyspace_of(request);
    Result<Bytes> key = rest_of_path(request, kKeysPrefix);
    if (!context.ok() || !keyspace.ok() || !key.ok() || !context->is_monitored ||
        !try_log_in(request, *context) ||
        !backend_.access.authorizer().may_know(*context, (*keyspace)->info().name)) {
        return false;
    }
    GetRequest::run(std::make_unique<GetRequest>(
        *this, request, *std::move(context), *std::move(keyspace), *std::move(key), responder));
    return true;
}

Reply get_key(const Backend* backend, http::Request request, kv::CallContext context) {
    KVSTORE_CO_TRY(const auto key, rest_of_path(request, kKeysPrefix));
    KVSTORE_CO_TRY(const auto time_ms, asked_time(request, backend->access.now_ms()));
    KVSTORE_CO_TRY(const auto revision, number_parameter(request, "revision", 1, ~0ULL));
    KVSTORE_CO_TRY(const auto position, position_of(request));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace, backend->keyspace_of(request));
    const Revision as_of(revision.value_or(0));
    context.at = position.has_value() ? &*position : nullptr;
    std::optional<services::PointInTime> past;
    auto reading =
        time_ms != 0 ? past.emplace(backend->access, std::move(context), keyspace).get(key, time_ms)
                     : backend->access.get(std::move(context), keyspace, key, as_of);
    KVSTORE_CO_TRY(const auto found, co_await std::move(reading));
    if (!found.has_value()) {
        co_return key_not_found(key);
    }
    mvcc::Record record = found->record;
    record.value = found->value;
    const Etag etag = backend->etag_of(*keyspace, found->shard, record.mod_revision);
    co_return RecordForm(request).response_for(
        key, record, etag, past ? time_ms : backend->access.now_ms());
}

std::vector<Route> get_routes() {
    return {row("GET /v1/keys/{name}",
                kKeys,
                get_key,
                kWarned,
                {kData, kUrlOfPut, kKeyInPath, "?revision ?position ?at"})};
}

}  // namespace kvstore::rest
