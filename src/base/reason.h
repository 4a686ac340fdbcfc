// The cause of an error, for code that handles some errors of one Code differently.
//
// Code must never decide by the text of a message; tools/check_source.py rejects that. Add a
// Reason instead. The numbers are not stored or sent, so the order is free.
#pragma once

#include <cstdint>

#include "base/status.h"

namespace kvstore {

enum class Reason : std::uint8_t {
    kNone,

    kNewerFormat,  // a newer version wrote the data, so they are not damaged

    kKeyNotFound,       // the key is absent, as opposed to its keyspace or the route
    kUnknownKeyspace,   // the keyspace is absent; HTTP has a problem type for it
    kKeyspaceNotFound,  // the request names a keyspace that does not exist
    kUnknownRoute,      // the server has no such HTTP path
    kNoLeader,          // the shard has no leader, but a weaker read would succeed
    kLockUndecided,     // a key is locked, and the shard that decides its transaction is down
    kReplicaSilent,     // history is gone, except perhaps on a replica that did not respond
    kNodeRemoved,       // the cluster has removed this node
    kNoServer,          // no endpoint answered
    kNotGrpc,           // a proxy or a web server answered the gRPC call
    kNeedsCliOption,    // the request needs an option that only the command line has
    kRequestIdRefused,  // the time in the request ID is too far from the shard's clock
    kFeedState,         // the feed or link is paused, or has another reader
    kSchemaViolation,   // a value does not match the schema of its table

    kTlsHandshakeFailed,      // for a cause other than the next two
    kPeerCertificateRefused,  // this end does not trust the peer's certificate
    kOwnCertificateRefused,   // the peer does not trust this end's certificate
};

// Restores the reason of an error that was sent or stored as a code and a text: by another node,
// by the server to the command line, through RocksDB, or in the record of a job. This is the only
// function that reads a message. Released versions send the texts that it looks for.
[[nodiscard]] Status recover_reason(Status error);

}  // namespace kvstore
