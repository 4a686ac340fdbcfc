// The method Get.
#include <memory>
#include <optional>
#include <utility>

#include <kvstore/v1/kv.pb.h>

#include "access/reads/key_read.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/record_encoding.h"
#include "frontend/grpc/internal/route_hint.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

// A waiting GetCall is not counted in the memory budget once its client has cancelled it.
constexpr std::size_t kDirectRequestBytesMax = 4U << 10U;

bool reads_newest(const v1::GetRequest& request) {
    return request.revision() == 0 && request.position().empty();
}

Status check_get_reply(const http::Request& head, const mvcc::Record* record, std::size_t size) {
    if (record != nullptr) {
        KVSTORE_TRY_OK(kv::check_is_string(record->kind));
    }
    return ReplyRoom(head).take(size);
}

// Lifetime  Owns itself from run() until it has answered.
class GetCall final : public access::KeyRead {
public:
    GetCall(Shared& shared,
            const http::Request& head,
            Target target,
            Bytes key,
            http::UnaryAnswer& answer)
        : KeyRead(shared.access,
                  std::move(target.context),
                  std::move(target.keyspace),
                  std::move(key),
                  head.account),
          shared_(shared),
          head_(head),
          answer_(answer),
          span_(shared.begin_span(head)) {}

    static void run(std::unique_ptr<GetCall> call) {
        GetCall& self = *call;
        self.self_ = std::move(call);
        self.shared_.meter.count();
        self.shared_.meter.count_kind(kv::RequestKind::kRead);
        self.start(self.span_.context());
    }

private:
    void on_record(const mvcc::Record* record) override {
        const GetEncoder reply(key(), record, session_text(context()));
        if (const Status checked = check_get_reply(head_, record, reply.size()); !checked.ok()) {
            on_error(checked);
            return;
        }
        answer_.reply(reply);
        end();
    }

    void on_error(const Status& why) override {
        shared_.note_error(why.code(), span_);
        answer_.set(http::UnaryEnd{.end = end_of(why)});
        end();
    }

    void end() {
        const std::unique_ptr<GetCall> last = std::move(self_);
        shared_.meter.record_since(began(), kv::RequestKind::kRead);
    }

    Shared& shared_;
    const http::Request& head_;
    http::UnaryAnswer& answer_;
    trace::Span span_;
    std::unique_ptr<GetCall> self_;
};

}  // namespace

bool try_begin_get(Shared& shared,
                   const http::Request& head,
                   ByteView message,
                   async::Deadline deadline,
                   http::UnaryAnswer& answer) {
    v1::GetRequest request;
    if (message.size() > kDirectRequestBytesMax || !parse_request(message, request).ok() ||
        !reads_newest(request)) {
        return false;
    }
    std::optional<Target> target = find_target(shared.access, request.call(), head, deadline);
    if (!target) {
        return false;
    }
    add_route_hint(shared.access, head, target->context, *target->keyspace, request.key());
    GetCall::run(std::make_unique<GetCall>(
        shared, head, *std::move(target), std::move(*request.mutable_key()), answer));
    return true;
}

async::Task<Status> get(Shared* shared, http::Exchange* exchange) {
    v1::GetRequest request;
    env::ReadLoan loan(exchange->head().account);
    KVSTORE_CO_TRY(Target target, co_await begin_call(&shared->access, exchange, &request, &loan));
    kv::Position position;
    KVSTORE_CO_TRY_OK(read_at(request.position(), request.revision(), &position, target));
    add_route_hint(
        shared->access, exchange->head(), target.context, *target.keyspace, request.key());
    auto reading = reads_newest(request)
                       ? read_key(&shared->access, &target, request.key(), kReplyValuesBytesMax)
                       : shared->access.get(target.context,
                                            target.keyspace,
                                            request.key(),
                                            Revision(request.revision()),
                                            access::CacheUse::kIgnore);
    KVSTORE_CO_TRY(std::optional<kv::OwnedRecord> found, co_await std::move(reading));
    if (found) {
        found->record.value = found->value;
    }
    const mvcc::Record* const record = found ? &found->record : nullptr;
    const GetEncoder reply(request.key(), record, target.session());
    KVSTORE_CO_TRY_OK(check_get_reply(exchange->head(), record, reply.size()));
    exchange->write_encoded(reply);
    co_return Status();
}

}  // namespace kvstore::grpc
