#include "env/core_link.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"

namespace kvstore::env {
namespace {

// A packet that has grown beyond this is freed, so that one burst does not hold memory for good.
constexpr std::size_t kSparePacketBytesMax = 256U << 10U;
constexpr std::size_t kLookAhead = 16;

}  // namespace

void put_status(Bytes& to, const Status& status) {
    put_fixed(to, status.code());
    put_fixed(to, status.effect());
    put_fixed(to, status.reason());
    put_length_prefixed(to, status.message());
}

Status take_status(Decoder& from) {
    const auto code = from.fixed<Code>();
    const auto effect = from.fixed<Effect>();
    const auto reason = from.fixed<Reason>();
    return Status(code, effect, std::string(from.length_prefixed())).with_reason(reason);
}

CoreLink::CoreLink(CoreLinks& all, Env& env, std::uint32_t core_count, std::size_t bytes_max)
    : TurnEndHook(WithGuests::kBefore),
      all_(all),
      env_(env),
      bytes_max_(bytes_max),
      peers_(core_count),
      unanswered_(env.scheduler) {}

Status CoreLink::call(CoreId core, ByteView request, CoreCaller* caller) {
    if (unanswered_.is_closing()) {
        return {Code::kUnavailable, "the server is stopping"};
    }
    Peer& peer = peers_[core.value()];
    const std::size_t charge = request.size() + kCallOverhead;
    if (peer.unanswered_bytes > 0 && peer.unanswered_bytes + charge > bytes_max_) {
        return {Code::kOverloaded, "too many requests are waiting for another core; try again"};
    }
    const bool has_entered = unanswered_.try_enter();
    KVSTORE_ASSERT(has_entered);
    peer.unanswered_bytes += charge;
    add(Kind::kCall, {.core = core, .caller = caller, .charge = charge}, request);
    return {};
}

void CoreLink::reply(const ReplyPath& path, ByteView reply) {
    add(Kind::kReply, path, reply);
}

void CoreLink::tell(CoreId core, ByteView note) {
    if (!unanswered_.is_closing()) {
        add(Kind::kNote, {.core = core}, note);
    }
}

void CoreLink::add(Kind kind, const ReplyPath& path, ByteView bytes) {
    KVSTORE_DEBUG_ASSERT(async::Scheduler::current() == &env_.scheduler);
    std::unique_ptr<Packet>& packet = peers_[path.core.value()].open;
    if (packet == nullptr) {
        packet = take_empty_packet();
        due_.push_back(path.core);
        env_.scheduler.at_turn_end(*this, Phase::kFlush);
    }
    packet->messages.push_back(
        {.kind = kind, .caller = path.caller, .charge = path.charge, .size = bytes.size()});
    packet->bytes.append(bytes);
}

std::unique_ptr<CoreLink::Packet> CoreLink::take_empty_packet() {
    if (spare_.empty()) {
        ++statistics_.packets_allocated;
        return std::make_unique<Packet>();
    }
    std::unique_ptr<Packet> packet = std::move(spare_.back());
    spare_.pop_back();
    return packet;
}

void CoreLink::run_at_turn_end() {
    const CoreId self = env_.cores.self();
    for (const CoreId core : due_) {
        env_.cores.post(
            core,
            [link = &all_.of(core), self, packet = std::move(peers_[core.value()].open)]() mutable {
                link->receive(self, std::move(packet));
            });
    }
    statistics_.packets_sent += due_.size();
    due_.clear();
}

void CoreLink::receive(CoreId from, std::unique_ptr<Packet> packet) {
    ByteView rest = packet->bytes;
    for (std::span<const Message> left = packet->messages; !left.empty();) {
        const std::span<const Message> next = left.first(std::min(left.size(), kLookAhead));
        left = left.subspan(next.size());
        announce(next, rest);
        for (const Message& message : next) {
            deliver(from, message, rest.substr(0, message.size));
            rest.remove_prefix(message.size);
        }
    }
    const std::size_t held =
        packet->bytes.capacity() + (packet->messages.capacity() * sizeof(Message));
    if (held <= kSparePacketBytesMax && spare_.size() < 2 * peers_.size()) {
        packet->messages.clear();
        packet->bytes.clear();
        spare_.push_back(std::move(packet));
    }
}

void CoreLink::announce(std::span<const Message> messages, ByteView bytes) {
    if (server_ == nullptr || messages.size() == 1) {
        return;
    }
    for (const Message& message : messages) {
        if (message.kind == Kind::kCall) {
            server_->on_call_ahead(bytes.substr(0, message.size));
        }
        bytes.remove_prefix(message.size);
    }
}

void CoreLink::deliver(CoreId from, const Message& message, ByteView bytes) {
    if (message.kind == Kind::kNote) {
        if (server_ != nullptr) {
            server_->on_note(bytes);
        }
        return;
    }
    if (message.kind == Kind::kCall) {
        const ReplyPath path{.core = from, .caller = message.caller, .charge = message.charge};
        if (server_ != nullptr) {
            server_->on_call(bytes, path);
        } else {
            add(Kind::kUnserved, path, {});
        }
        return;
    }
    Peer& peer = peers_[from.value()];
    KVSTORE_ASSERT(peer.unanswered_bytes >= message.charge);
    peer.unanswered_bytes -= message.charge;
    unanswered_.leave();
    if (message.kind == Kind::kReply) {
        message.caller->on_reply(bytes);
    } else {
        message.caller->on_unserved();
    }
}

CoreLinks::CoreLinks(Env& env, std::size_t bytes_max) : env_(env) {
    const std::uint32_t count = env.cores.count();
    for (std::uint32_t core = 0; core < count; ++core) {
        links_.push_back(
            std::make_unique<CoreLink>(*this, env.cores.env_of(CoreId(core)), count, bytes_max));
    }
}

async::Task<void> CoreLinks::stop() {
    const auto close = [this](Env* env) {
        return of(env->cores.self()).unanswered_.close();
    };
    co_await run_on_all_cores(&env_, close);
    // A core that closed early has answered others since, and may still be sending the last packet.
    co_await run_on_all_cores(&env_, close);
}

}  // namespace kvstore::env
