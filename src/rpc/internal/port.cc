#include "rpc/internal/port.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/coding.h"
#include "env/on_core.h"
#include "rpc/internal/answer_shot.h"

namespace kvstore::rpc::internal {
namespace {

// A note is sent once it is this long, and its memory is kept up to twice as much.
constexpr std::size_t kNoteBytes = 256U << 10U;

// A call to a peer. Owns itself until home replies.
class OutgoingCall final : public env::CoreCaller {
public:
    explicit OutgoingCall(CallSink* sink) : sink_(sink) {}
    virtual ~OutgoingCall() = default;

    void on_reply(ByteView reply) override {
        const std::unique_ptr<OutgoingCall> self(this);
        const Result<ByteView> answer = read_reply(reply);
        if (answer.ok()) {
            sink_->on_answer(copy_of(*answer));
        } else {
            sink_->on_failed(answer.status());
        }
    }
    void on_unserved() override {
        const std::unique_ptr<OutgoingCall> self(this);
        sink_->on_failed({Code::kUnavailable, "the server is stopping"});
    }

private:
    CallSink* sink_;
};

// Answers one call of a peer, through the main core.
class AnswerToHome final : public AnswerRoute {
public:
    AnswerToHome(env::CoreLink& link, const env::ReplyPath& path) : link_(link), path_(path) {}

    void send_answer(std::uint64_t /*call*/, ByteView answer) override {
        reply_with_answer(link_, path_, answer);
    }
    void send_error(std::uint64_t /*call*/, const Status& why) override {
        reply_with_failure(link_, path_, why);
    }

private:
    env::CoreLink& link_;
    env::ReplyPath path_;
};

// ---- streams; their functions are called on the main core ----

async::Task<Result<Bytes>> read_at_home(IncomingStream* stream) {
    co_return co_await stream->read();
}

async::Task<Status> write_at_home(OutgoingStream* stream, Bytes chunk) {
    co_return co_await stream->write(std::move(chunk));
}

async::Task<Result<Bytes>> finish_at_home(OutgoingStream* stream, async::Deadline deadline) {
    co_return co_await stream->finish(deadline);
}

async::Task<Result<std::unique_ptr<OutgoingStream>>> open_at_home(Messenger* transport,
                                                                  Envelope to,
                                                                  Bytes header) {
    const async::Deadline deadline{.at = to.deadline};
    co_return co_await transport->open_stream(to.peer, to.topic, std::move(header), deadline);
}

class FarIncoming final : public IncomingStream {
public:
    FarIncoming(env::Env& env, IncomingStream* stream) : env_(env), stream_(stream) {}

    async::Task<Result<Bytes>> read() override {
        return env::on_core(&env_, env::kHomeCore, read_at_home(stream_));
    }
    void cancel() override {
        env_.cores.post(env::kHomeCore, [stream = stream_] { stream->cancel(); });
    }

private:
    env::Env& env_;
    IncomingStream* stream_;
};

class FarOutgoing final : public OutgoingStream {
public:
    FarOutgoing(env::Env& env, std::unique_ptr<OutgoingStream> stream)
        : env_(env), stream_(std::move(stream)) {}
    FarOutgoing(const FarOutgoing&) = delete;
    FarOutgoing& operator=(const FarOutgoing&) = delete;
    ~FarOutgoing() override {
        env_.cores.post(env::kHomeCore,
                        [stream = std::move(stream_)]() mutable { stream.reset(); });
    }

    async::Task<Status> write(Bytes chunk) override {
        return env::on_core(&env_, env::kHomeCore, write_at_home(stream_.get(), std::move(chunk)));
    }
    async::Task<Result<Bytes>> finish(async::Deadline deadline) override {
        return env::on_core(&env_, env::kHomeCore, finish_at_home(stream_.get(), deadline));
    }
    void cancel() override {
        env_.cores.post(env::kHomeCore, [stream = stream_.get()] { stream->cancel(); });
    }

private:
    env::Env& env_;
    std::unique_ptr<OutgoingStream> stream_;
};

}  // namespace

Received copy_of(ByteView bytes) {
    auto owner = std::make_shared<const Bytes>(bytes);
    const ByteView view = *owner;
    return {.owner = std::move(owner), .bytes = view};
}

void reply_with_answer(env::CoreLink& link, const env::ReplyPath& path, ByteView answer) {
    link.reply(path, Bytes(1, '\0').append(answer));
}

void reply_with_failure(env::CoreLink& link, const env::ReplyPath& path, const Status& why) {
    Bytes reply(1, '\1');
    env::put_status(reply, why);
    link.reply(path, reply);
}

Result<ByteView> read_reply(ByteView reply) {
    Decoder decoder(reply);
    if (decoder.fixed<std::uint8_t>() != 0) {
        return env::take_status(decoder);
    }
    return decoder.rest();
}

std::unique_ptr<IncomingStream> read_from_afar(env::Env& env, IncomingStream* stream) {
    return std::make_unique<FarIncoming>(env, stream);
}

Port::Port(env::Env& env, env::CoreLink& link, Messenger& transport, Outflow& outflow)
    : env_(env), link_(link), transport_(transport), outflow_(outflow) {
    link.set_server(this);
}

// ---- to peers ----

Bytes* Port::message_buffer(NodeId peer, Topic topic) {
    if (open_.peer != peer || open_.topic != topic || messages_.size() >= kNoteBytes) {
        run_at_turn_end();
    }
    if (messages_.empty()) {
        if (outflow_.waiting_bytes > outflow_.bytes_max) {
            ++outflow_.dropped_count;
            return nullptr;
        }
        open_ = {.peer = peer, .topic = topic};
        put_fixed(messages_, open_);
        env_.scheduler.at_turn_end(*this, Phase::kSubmit);
    }
    return &messages_;
}

void Port::run_at_turn_end() {
    if (messages_.size() > sizeof(Envelope)) {
        outflow_.waiting_bytes += messages_.size();
        link_.tell(env::kHomeCore, messages_);
    }
    if (messages_.capacity() > 2 * kNoteBytes) {
        Bytes().swap(messages_);
    }
    messages_.clear();
}

Status Port::start_call(
    NodeId peer, Topic topic, ByteView request, async::Deadline deadline, CallSink* sink) {
    // Or everything that waits for a dead leader would go to the main core and back with each tick.
    const auto known = std::ranges::find(peers_, peer, &PeerStatus::id);
    if (known != peers_.end() && !known->is_connected && !known->last_failure.ok()) {
        return {Code::kUnavailable, "node " + std::to_string(peer.value()) + " cannot be reached"};
    }
    Bytes call;
    put_fixed(call, Envelope{.peer = peer, .deadline = deadline.at, .topic = topic});
    call.append(request);
    auto caller = std::make_unique<OutgoingCall>(sink);
    KVSTORE_TRY_OK(link_.call(env::kHomeCore, call, caller.get()));
    static_cast<void>(caller.release());
    return {};
}

async::Task<Result<Received>> Port::call(NodeId peer,
                                         Topic topic,
                                         Bytes request,
                                         async::Deadline deadline) {
    AnswerShot awaited(env_.scheduler);
    KVSTORE_CO_TRY_OK(start_call(peer, topic, request, deadline, &awaited));
    co_return co_await awaited.shot();
}

async::Task<Result<std::unique_ptr<OutgoingStream>>> Port::open_stream(NodeId peer,
                                                                       Topic topic,
                                                                       Bytes header,
                                                                       async::Deadline deadline) {
    const Envelope to{.peer = peer, .deadline = deadline.at, .topic = topic};
    auto task = open_at_home(&transport_, to, std::move(header));
    auto opened = co_await env::on_core(&env_, env::kHomeCore, std::move(task));
    KVSTORE_CO_TRY(std::unique_ptr<OutgoingStream> stream, std::move(opened));
    co_return std::unique_ptr<OutgoingStream>(
        std::make_unique<FarOutgoing>(env_, std::move(stream)));
}

// ---- from peers ----

void Port::on_call(ByteView request, const env::ReplyPath& path) {
    Decoder call(request);
    const auto from = call.fixed<Envelope>();
    service(from.topic)
        .on_call(from.peer,
                 copy_of(call.rest()),
                 Responder(std::make_shared<AnswerToHome>(link_, path), /*call=*/0));
}

void Port::on_note(ByteView note) {
    waiting_bytes_ -= note.size();
    Decoder messages(note);
    const auto from = messages.fixed<Envelope>();
    service(from.topic).on_messages(from.peer, copy_of(messages.rest()));
}

void Port::on_peer_state(Topic topic, NodeId peer, bool is_connected) {
    if (const auto known = std::ranges::find(peers_, peer, &PeerStatus::id);
        known != peers_.end()) {
        known->is_connected = is_connected;
    }
    service(topic).on_peer_state(peer, is_connected);
}

}  // namespace kvstore::rpc::internal
