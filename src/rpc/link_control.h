// The connections of a transport, for the part of a node that puts them under TLS.
#pragma once

#include <vector>

#include "base/callback.h"
#include "base/id.h"
#include "base/status.h"
#include "base/time.h"
#include "env/network.h"
#include "rpc/transport.h"
#include "wire/handshake.h"

namespace kvstore::rpc {

// A connection behind its hellos.
struct LinkFacts {
    NodeId peer;
    MonotonicTime opened_at;
    bool is_tls = false;
    bool is_outgoing = false;
    bool is_current = false;  // it carries this node's messages and new calls to the peer
};

// Decides whether a connection proves its hello, whichever end connected. `tls` is null on a plain
// one. It is asked before AdmitPeer; an error refuses the peer, which is sent its words.
using CheckProof = Callback<Status(const wire::Hello& hello, const env::TlsPeer* tls)>;

// Runs on   The core of its transport.
class LinkControl {
public:
    virtual void set_proof_check(CheckProof check) = 0;
    // Calls on `topic` that come over a plain connection fail with kUnauthenticated.
    virtual void serve_only_with_tls(Topic topic) = 0;

    [[nodiscard]] virtual std::vector<LinkFacts> links() const = 0;

    // Replaces the connection to `peer` by a new one. No message is lost, no call fails, and the
    // peer reads all in their order. Does nothing when the peer is not connected, the last renewal
    // is not over, or the new connection cannot be made.
    // Requires: the peer's program knows wire::ConnectionUse::kSuccessor.
    virtual void renew_link(NodeId peer) = 0;
    // Ends connections as if they broke.
    virtual void end_links(Callback<bool(const LinkFacts& link)> is_meant, const Status& why) = 0;

protected:
    ~LinkControl() = default;
};

// Requires: Transport::make() has made `transport`.
[[nodiscard]] LinkControl& link_control(Transport& transport);

}  // namespace kvstore::rpc
