#include "rpc/transport_ports.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/coding.h"
#include "env/on_core.h"
#include "rpc/internal/port.h"

namespace kvstore::rpc {
namespace {

using internal::Envelope;

constexpr std::size_t kKeptSliceBytesMax = 512U << 10U;
// A command leaves once for each follower and learner of its shard.
constexpr std::size_t kCopiesMax = 8;

Status stopping() {
    return {Code::kUnavailable, "the server is stopping"};
}

// A peer's call that another core serves. Owns itself until that core replies.
class IncomingCall final : public env::CoreCaller {
public:
    explicit IncomingCall(Responder its_responder) : responder(std::move(its_responder)) {}
    virtual ~IncomingCall() = default;

    void on_reply(ByteView reply) override {
        const std::unique_ptr<IncomingCall> self(this);
        const Result<ByteView> answer = internal::read_reply(reply);
        if (answer.ok()) {
            responder.answer(*answer);
        } else {
            responder.fail(answer.status());
        }
    }
    void on_unserved() override {
        const std::unique_ptr<IncomingCall> self(this);
        responder.fail(stopping());
    }

    Responder responder;
};

// Runs on the port's core.
async::Task<Result<Bytes>> serve_stream(internal::Port* port,
                                        Envelope from,
                                        Bytes header,
                                        IncomingStream* stream) {
    co_return co_await port->service(from.topic)
        .on_stream(from.peer, std::move(header), internal::read_from_afar(port->env(), stream));
}

}  // namespace

// Hands what arrives on one topic to the cores' services.
class TransportPorts::Dealer final : public Service {
public:
    Dealer(TransportPorts& all, Topic topic, Sorter* sorter)
        : all_(all), topic_(topic), sorter_(sorter), slices_(all.ports_.size()) {}

    [[nodiscard]] Topic topic() const { return topic_; }
    void set_home_service(Service* service) { home_ = service; }

    void on_messages(NodeId from, Received messages) override {
        if (all_.streams_.is_closing()) {
            return;
        }
        Sorter::TakeSlice take = [this, from](env::CoreId core, ByteView slice) {
            Bytes& note = slices_[core.value()];
            if (note.empty()) {
                put_fixed(note, Envelope{.peer = from, .topic = topic_});
                due_.push_back(core);
            }
            note.append(slice);
        };
        const bool is_sliced = sorter_->slice(messages.bytes, take);
        for (const env::CoreId core : due_) {
            Bytes& note = slices_[core.value()];
            if (is_sliced) {
                pass_on(from, core, note);
            }
            if (note.capacity() > kKeptSliceBytesMax) {
                Bytes().swap(note);
            }
            note.clear();
        }
        due_.clear();
        if (!is_sliced) {
            home_->on_messages(from, std::move(messages));
        }
    }

    void on_call(NodeId from, Received request, Responder responder) override {
        if (all_.streams_.is_closing()) {
            responder.fail(stopping());
            return;
        }
        const env::CoreId core = sorter_->core_of_call(request.bytes);
        if (core == env::kHomeCore) {
            home_->on_call(from, std::move(request), std::move(responder));
            return;
        }
        Bytes call;
        put_fixed(call, Envelope{.peer = from, .topic = topic_});
        call.append(request.bytes);
        auto caller = std::make_unique<IncomingCall>(std::move(responder));
        const Status sent = all_.links_.of(env::kHomeCore).call(core, call, caller.get());
        if (sent.ok()) {
            static_cast<void>(caller.release());
        } else {
            caller->responder.fail(sent);
        }
    }

    async::Task<Result<Bytes>> on_stream(NodeId from,
                                         Bytes header,
                                         std::unique_ptr<IncomingStream> stream) override {
        const async::GateGuard guard(all_.streams_);
        if (!guard.is_inside()) {
            co_return stopping();
        }
        const env::CoreId core = sorter_->core_of_stream(header);
        if (core == env::kHomeCore) {
            co_return co_await home_->on_stream(from, std::move(header), std::move(stream));
        }
        auto task = serve_stream(all_.ports_[core.value()].get(),
                                 {.peer = from, .topic = topic_},
                                 std::move(header),
                                 stream.get());
        co_return co_await env::on_core(&all_.env_, core, std::move(task));
    }

    void on_peer_state(NodeId peer, bool is_connected) override {
        if (all_.streams_.is_closing()) {
            return;
        }
        home_->on_peer_state(peer, is_connected);
        for (std::uint32_t core = 1; core < all_.ports_.size(); ++core) {
            all_.env_.cores.post(
                env::CoreId(core),
                [port = all_.ports_[core].get(), topic = topic_, peer, is_connected] {
                    port->on_peer_state(topic, peer, is_connected);
                });
        }
    }

private:
    void pass_on(NodeId from, env::CoreId core, const Bytes& note) {
        if (core == env::kHomeCore) {
            home_->on_messages(from, internal::copy_of(ByteView(note).substr(sizeof(Envelope))));
            return;
        }
        // Messages may be lost, and those for a core that does not keep up are.
        std::atomic<std::size_t>& waiting = all_.ports_[core.value()]->waiting_bytes();
        if (waiting <= all_.bytes_max_) {
            waiting += note.size();
            all_.links_.of(env::kHomeCore).tell(core, note);
        } else {
            all_.transport_.note_dropped(1);
        }
    }

    TransportPorts& all_;
    const Topic topic_;
    Sorter* const sorter_;
    Service* home_ = nullptr;
    std::vector<Bytes> slices_;     // by core, each behind its envelope
    std::vector<env::CoreId> due_;  // whose slices are not empty
};

// The main core's port, and its end of the others.
class TransportPorts::Desk final : public Messenger, private env::CoreServer {
public:
    explicit Desk(TransportPorts& all) : all_(all), link_(all.links_.of(env::kHomeCore)) {
        link_.set_server(this);
    }

    void add_service(Topic topic, Service* service) override {
        const auto dealer = std::ranges::find(all_.dealers_, topic, &Dealer::topic);
        if (dealer != all_.dealers_.end()) {
            (*dealer)->set_home_service(service);
        } else {
            all_.transport_.add_service(topic, service);
        }
    }
    [[nodiscard]] std::vector<PeerStatus> peers() const override { return all_.transport_.peers(); }
    [[nodiscard]] Bytes* message_buffer(NodeId peer, Topic topic) override {
        return all_.transport_.message_buffer(peer, topic);
    }
    Status start_call(NodeId peer,
                      Topic topic,
                      ByteView request,
                      async::Deadline deadline,
                      CallSink* sink) override {
        return all_.transport_.start_call(peer, topic, request, deadline, sink);
    }
    async::Task<Result<Received>> call(NodeId peer,
                                       Topic topic,
                                       Bytes request,
                                       async::Deadline deadline) override {
        return all_.transport_.call(peer, topic, std::move(request), deadline);
    }
    async::Task<Result<std::unique_ptr<OutgoingStream>>> open_stream(
        NodeId peer, Topic topic, Bytes header, async::Deadline deadline) override {
        return all_.transport_.open_stream(peer, topic, std::move(header), deadline);
    }

    void stop() {
        link_.set_server(/*server=*/nullptr);
        while (!relayed_.empty()) {
            relayed_.begin()->second->give_up();
        }
    }

private:
    // Another core's call to a peer. Owns itself until the transport has told it.
    class Relayed final : public CallSink {
    public:
        Relayed(Desk& desk, const env::ReplyPath& path)
            : desk_(&desk), path_(path), number_(++desk.relayed_count_) {
            desk.relayed_.emplace(number_, this);
        }
        virtual ~Relayed() = default;

        void on_answer(Received answer) override {
            const std::unique_ptr<Relayed> self(this);
            if (desk_ != nullptr) {
                internal::reply_with_answer(leave(), path_, answer.bytes);
            }
        }
        void on_failed(const Status& why) override {
            const std::unique_ptr<Relayed> self(this);
            if (desk_ != nullptr) {
                internal::reply_with_failure(leave(), path_, why);
            }
        }
        void give_up() {
            internal::reply_with_failure(leave(), path_, stopping().with_unknown_effect());
        }

    private:
        env::CoreLink& leave() {
            desk_->relayed_.erase(number_);
            return std::exchange(desk_, nullptr)->link_;
        }

        Desk* desk_;  // null: its core has been told
        env::ReplyPath path_;
        std::uint64_t number_;
    };

    void on_call(ByteView request, const env::ReplyPath& path) override {
        Decoder call(request);
        const auto to = call.fixed<Envelope>();
        Relayed* const sink = std::make_unique<Relayed>(*this, path).release();
        const Status started =
            start_call(to.peer, to.topic, call.rest(), {.at = to.deadline}, sink);
        if (started.code() == Code::kOverloaded) {
            // A caller would take that for the peer's answer, and give up.
            sink->on_failed({Code::kUnavailable, std::string(started.message())});
        } else if (!started.ok()) {
            sink->on_failed(started);
        }
    }
    void on_note(ByteView note) override {
        internal::Outflow& outflow = *all_.outflow_;
        outflow.waiting_bytes -= note.size();
        if (outflow.dropped_count != 0) {
            all_.transport_.note_dropped(outflow.dropped_count.exchange(0));
        }
        Decoder messages(note);
        const auto to = messages.fixed<Envelope>();
        if (Bytes* const buffer = message_buffer(to.peer, to.topic)) {
            buffer->append(messages.rest());
        }
    }

    TransportPorts& all_;
    env::CoreLink& link_;
    std::map<std::uint64_t, Relayed*> relayed_;  // under way, by their numbers
    std::uint64_t relayed_count_ = 0;
};

TransportPorts::TransportPorts(env::Env& home, Messenger& transport, std::size_t bytes_max)
    : env_(home),
      transport_(transport),
      bytes_max_(bytes_max),
      links_(home, bytes_max),
      outflow_(std::make_unique<internal::Outflow>(kCopiesMax * bytes_max)),
      desk_(std::make_unique<Desk>(*this)),
      ports_(home.cores.count()),
      streams_(home.scheduler) {
    for (std::uint32_t number = 1; number < ports_.size(); ++number) {
        const env::CoreId core(number);
        ports_[number] = std::make_unique<internal::Port>(
            home.cores.env_of(core), links_.of(core), transport, *outflow_);
    }
}

TransportPorts::~TransportPorts() = default;

void TransportPorts::share(Topic topic, Sorter* sorter) {
    transport_.add_service(
        topic, dealers_.emplace_back(std::make_unique<Dealer>(*this, topic, sorter)).get());
}

Messenger& TransportPorts::of(env::CoreId core) const {
    if (core == env::kHomeCore) {
        return *desk_;
    }
    return *ports_[core.value()];
}

void TransportPorts::tell_peers(env::CoreId core) {
    env_.cores.post(core,
                    [port = ports_[core.value()].get(), peers = transport_.peers()]() mutable {
                        port->set_peers(std::move(peers));
                    });
}

async::Task<void> TransportPorts::stop() {
    co_await streams_.close();
    desk_->stop();
    co_await links_.stop();
}

}  // namespace kvstore::rpc
