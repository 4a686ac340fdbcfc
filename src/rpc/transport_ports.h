// Lets every core of a node talk to other nodes through the main core's transport.
//
// Messages, calls and answers cross between cores in the packets of a CoreLink, so those of one core
// keep their order. A stream crosses chunk by chunk. Other nodes never learn of cores.
//
// A port may accept a call that the transport then refuses. The sink is told so with effect none, and
// kUnavailable stands for kOverloaded. Messages to or from a core that does not keep up are dropped
// and counted, as those to a peer are.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "env/core_link.h"
#include "env/env.h"
#include "rpc/transport.h"

namespace kvstore::rpc {

namespace internal {
class Port;
struct Outflow;
}  // namespace internal

// Says which core serves what arrives on one topic. The main core gets whatever cannot be read.
//
// Runs on   The main core.
class Sorter {
public:
    using TakeSlice = Callback<void(env::CoreId core, ByteView messages)>;

    virtual env::CoreId core_of_call(ByteView /*request*/) { return env::kHomeCore; }
    virtual env::CoreId core_of_stream(ByteView /*header*/) { return env::kHomeCore; }
    // Cuts a run into whole messages, and hands each to `take`.
    // Returns: false: home gets the whole run, and what was handed over is discarded.
    virtual bool slice(ByteView /*messages*/, TakeSlice& /*take*/) { return false; }

protected:
    ~Sorter() = default;
};

// Lifetime  stop() before destruction. As any service, it ends after the transport has stopped.
// Runs on   The main core, but for of().
class TransportPorts {
public:
    // `bytes_max` bounds the calls under way between two cores, and the messages that wait for
    // one. Eight times as many may wait for the main core.
    TransportPorts(env::Env& home, Messenger& transport, std::size_t bytes_max);
    TransportPorts(const TransportPorts&) = delete;
    TransportPorts& operator=(const TransportPorts&) = delete;
    ~TransportPorts();

    // Lets each core have its own service for `topic`. Only the main core can serve other topics.
    // Requires: no service was added for it yet. `sorter` lives until stop() has ended.
    void share(Topic topic, Sorter* sorter);

    // Any core may ask, but only `core` may use the result. Services are added before the cores
    // begin to use their ports.
    [[nodiscard]] Messenger& of(env::CoreId core) const;

    // Posts the states of the peers to `core`, whose peers() shows them until the next call.
    void tell_peers(env::CoreId core);

    // Fails the calls under way, and refuses what comes.
    // Requires: the services have answered their calls, and no core has a stream open.
    // Suspends: until no core is inside its port.
    async::Task<void> stop();

private:
    class Desk;
    class Dealer;

    env::Env& env_;
    Messenger& transport_;
    const std::size_t bytes_max_;
    env::CoreLinks links_;
    std::unique_ptr<internal::Outflow> outflow_;
    std::unique_ptr<Desk> desk_;
    std::vector<std::unique_ptr<internal::Port>> ports_;  // by core; null for the main core
    std::vector<std::unique_ptr<Dealer>> dealers_;
    async::Gate streams_;  // that other cores read; closed by stop()
};

}  // namespace kvstore::rpc
