// Calls between the cores of a node, gathered into one packet for each pair of cores and turn.
//
// A packet leaves at the end of the turn. Its receiver keeps it and sends its own calls and replies
// back in it, so a message costs one copy and no allocation.
//
// Cores::post() leaves at once, so it can overtake the calls and replies of its turn.
//
// No core waits for another. A caller counts the bytes of its unanswered calls and refuses new ones
// above a bound, and replies are always taken.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "async/scheduler.h"
#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/coding.h"
#include "base/status.h"
#include "env/env.h"

namespace kvstore::env {

// A status inside a reply.
void put_status(Bytes& to, const Status& status);
[[nodiscard]] Status take_status(Decoder& from);

// Lifetime  Lives until each of its calls has been answered by one of the two functions.
// Runs on   The calling core.
class CoreCaller {
public:
    // `reply` lasts until the function returns.
    virtual void on_reply(ByteView reply) = 0;
    // The other core has no server, so the call had no effect.
    virtual void on_unserved() = 0;

protected:
    ~CoreCaller() = default;
};

// The way back for one reply. A server only copies it.
struct ReplyPath {
    CoreId core;
    CoreCaller* caller = nullptr;
    std::size_t charge = 0;  // of the call against its sender's bound
};

class CoreServer {
public:
    // Must lead to exactly one CoreLink::reply(), at once or later. `request` lasts until the
    // function returns. The link does not bound the size of replies.
    virtual void on_call(ByteView request, const ReplyPath& path) = 0;
    // Announces an on_call() that is a few calls away, so that memory can fetch what it will need.
    virtual void on_call_ahead(ByteView /*request*/) {}
    // See CoreLink::tell(). `note` lasts until the function returns.
    virtual void on_note(ByteView /*note*/) {}

protected:
    ~CoreServer() = default;
};

class CoreLinks;

// One core's end of the links to all cores, itself included.
//
// Lifetime    Owned by CoreLinks.
// Runs on     Its core.
// Invariants  calls and replies from one core to another arrive in the order of sending
class alignas(64) CoreLink final : private async::TurnEndHook {
public:
    // Each call counts this much besides its bytes, so that empty calls are bounded too.
    static constexpr std::size_t kCallOverhead = 64;

    struct Statistics {
        std::uint64_t packets_sent = 0;
        std::uint64_t packets_allocated = 0;
    };

    CoreLink(CoreLinks& all, Env& env, std::uint32_t core_count, std::size_t bytes_max);

    // Null takes the server away. It still owes the replies to the calls that it has taken.
    void set_server(CoreServer* server) { server_ = server; }

    // Copies `request` into the packet for `core`. A request above the bound is taken when it is
    // the only one.
    // Errors: kOverloaded, kUnavailable (stopping). Both have no effect, and `caller` is not called.
    Status call(CoreId core, ByteView request, CoreCaller* caller);
    void reply(const ReplyPath& path, ByteView reply);
    // Sends bytes that need no reply, in order with the calls. The link does not bound them, and
    // drops them once it stops or where there is no server.
    void tell(CoreId core, ByteView note);

    [[nodiscard]] const Statistics& statistics() const { return statistics_; }

private:
    friend class CoreLinks;

    enum class Kind : std::uint8_t { kCall, kReply, kUnserved, kNote };
    struct Message {
        Kind kind;
        CoreCaller* caller;
        std::size_t charge;
        std::size_t size;
    };
    struct Packet {
        std::vector<Message> messages;
        Bytes bytes;  // of the messages, one behind the other
    };
    struct Peer {
        std::unique_ptr<Packet> open;  // null until this turn has a message for the peer
        std::size_t unanswered_bytes = 0;
    };

    void add(Kind kind, const ReplyPath& path, ByteView bytes);
    std::unique_ptr<Packet> take_empty_packet();
    void run_at_turn_end() override;
    void receive(CoreId from, std::unique_ptr<Packet> packet);
    void announce(std::span<const Message> messages, ByteView bytes);
    void deliver(CoreId from, const Message& message, ByteView bytes);

    CoreLinks& all_;
    Env& env_;
    const std::size_t bytes_max_;
    CoreServer* server_ = nullptr;
    std::vector<Peer> peers_;
    std::vector<CoreId> due_;  // the peers that have an open packet
    std::vector<std::unique_ptr<Packet>> spare_;
    async::Gate unanswered_;
    Statistics statistics_;
};

// Lifetime  Made, stopped and destroyed on one core. stop() before destruction.
class CoreLinks {
public:
    // `bytes_max` bounds the unanswered calls from one core to one other.
    CoreLinks(Env& env, std::size_t bytes_max);
    CoreLinks(const CoreLinks&) = delete;
    CoreLinks& operator=(const CoreLinks&) = delete;

    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] CoreLink& of(CoreId core) const { return *links_[core.value()]; }

    // Makes all cores refuse new calls.
    // Suspends: until every call is answered and no core is inside its link.
    async::Task<void> stop();

private:
    Env& env_;
    std::vector<std::unique_ptr<CoreLink>> links_;
};

}  // namespace kvstore::env
