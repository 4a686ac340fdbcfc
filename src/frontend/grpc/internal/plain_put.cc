// A Put without condition, lease, request id and previous record, which needs no coroutine.
#include <memory>
#include <string>
#include <utility>

#include <kvstore/v1/kv.pb.h>

#include "env/timer.h"
#include "frontend/grpc/internal/messages.h"
#include "frontend/grpc/internal/methods.h"
#include "frontend/grpc/internal/route_hint.h"
#include "frontend/grpc/internal/translate.h"

namespace kvstore::grpc {
namespace {

// Lifetime  Owns itself from its proposal until its outcome, which may come after its call's end.
class PlainPut final : public kv::Proposal {
public:
    PlainPut(Shared& shared,
             const http::Request& head,
             kv::SessionToken session,
             access::TimedCall timed,
             http::UnaryAnswer& answer)
        : shared_(shared),
          session_(std::move(session)),
          timed_(std::move(timed)),
          answer_(&answer),
          timer_(shared.access.env().clock),
          begin_(shared.access.env().clock.now()),
          span_(shared.begin_span(head)) {
        trace = span_.context();
    }
    virtual ~PlainPut() = default;

    static void propose(std::unique_ptr<PlainPut> put,
                        const kv::CallContext& context,
                        const kv::Keyspace& keyspace,
                        const mvcc::Operation& operation,
                        async::Deadline deadline) {
        PlainPut& self = *put;
        self.self_ = std::move(put);
        if (deadline.at != MonotonicTime::max()) {
            self.timer_.start(deadline.at,
                              [&self] { self.tell_failure(kv::late_outcome_status()); });
        }
        const Status taken =
            self.shared_.access.submit(context, keyspace, operation, &self, &self.shard_);
        if (!taken.ok()) {
            self.on_failed(taken);
        }
    }

private:
    void on_operation(std::size_t /*at*/, const mvcc::OperationResult& result) override {
        code_ = result.code;
        is_created_ = !result.had_previous;
    }

    void on_command(const mvcc::CommandResult& result) override {
        if (code_ != Code::kOk) {
            on_failed({code_, std::string(code_name(code_))});
            return;
        }
        const std::unique_ptr<PlainPut> last = std::move(self_);
        if (answer_ == nullptr) {
            return;
        }
        session_.note(shard_, result.revision);
        v1::PutResponse reply;
        reply.set_revision(result.revision.value());
        reply.set_session(session_.text());
        reply.set_created(is_created_);
        shared_.writes.add();
        tell({.reply = reply.SerializeAsString()});
    }

    void on_failed(const Status& why) override {
        const std::unique_ptr<PlainPut> last = std::move(self_);
        if (answer_ == nullptr) {
            return;
        }
        // The keyspace may have been recreated or the shard split, which Writes::execute() finds out.
        if ((why.code() == Code::kNotFound || why.code() == Code::kMoved) &&
            why.effect() == Effect::kNone) {
            answer_->set(std::nullopt);
        } else {
            tell_failure(why);
        }
    }

    void tell_failure(const Status& why) {
        shared_.note_error(why.code(), span_);
        tell({.end = end_of(why)});
    }

    void tell(http::UnaryEnd end) {
        span_.end();
        shared_.meter.count();
        shared_.meter.count_kind(kv::RequestKind::kWrite);
        shared_.meter.record_since(begin_, kv::RequestKind::kWrite);
        timed_.end(shared_.access.activity(), begin_);
        std::exchange(answer_, nullptr)->set(std::move(end));
    }

    Shared& shared_;
    kv::SessionToken session_;
    access::TimedCall timed_;
    http::UnaryAnswer* answer_;  // null once it is told; `shared_` may be gone then
    env::Timer timer_;
    MonotonicTime begin_;
    trace::Span span_;
    ShardId shard_;
    Code code_ = Code::kOk;
    bool is_created_ = false;
    std::unique_ptr<PlainPut> self_;
};

}  // namespace

bool try_put(Shared& shared,
             const http::Request& head,
             ByteView message,
             async::Deadline deadline,
             http::UnaryAnswer& answer) {
    v1::PutRequest request;
    if (!parse_request(message, request).ok() || request.has_only_if() || request.previous() ||
        request.lease() != 0 || !request.call().request_id().empty()) {
        return false;
    }
    mvcc::Operation operation{
        .kind = mvcc::OperationKind::kPut, .key = request.key(), .argument = request.value()};
    const kv::KeyspaceHandle keyspace = find_keyspace(shared.access, request.call());
    if (keyspace == nullptr || !keyspace->has(kv::Capability::kShardLog) ||
        !set_lifetime(request.ttl_ms(), /*lease=*/0, operation).ok()) {
        return false;
    }
    if (keyspace->is_closing(operation)) {
        return false;  // the session must note the shard that takes the write
    }
    kv::SessionToken session;
    if (request.has_call()) {
        const Result<kv::CallContext> context = context_of(request.call());
        if (!context.ok()) {
            return false;
        }
        session = std::move(*context->session);
    }
    kv::CallContext authenticated;
    if (!try_log_in(shared.access, head, authenticated) ||
        !shared.access.authorizer().may(
            authenticated, security::Verb::kWrite, keyspace->info().name, operation.key)) {
        return false;
    }
    add_route_hint(shared.access, head, authenticated, *keyspace, operation.key);
    access::TimedCall timed = shared.access.count_put(authenticated, keyspace, operation);
    PlainPut::propose(
        std::make_unique<PlainPut>(shared, head, std::move(session), std::move(timed), answer),
        authenticated,
        *keyspace,
        operation,
        deadline);
    return true;
}

}  // namespace kvstore::grpc
