// Starts a node's PolicySync from its settings and its data directory, and secures its cluster.
#pragma once

#include <memory>
#include <string>

#include "access/policy_sync.h"
#include "async/task.h"
#include "security/certificate_office.h"
#include "server/options.h"

namespace kvstore::server {

// `cores`, `config` and `certificates` outlive the PolicySync. `http` is where the node listens.
// Errors: kCorruption: the saved rules are damaged or gone, so that the node might open; kIoError.
//         kInvalidArgument: an invited node has public addresses, and logins are not required.
// `*started` may be set also after an error. The caller stops it, and keeps it until `kv` has stopped.
async::Task<Status> start_policy_sync(kv::Kv* kv,
                                      const access::AccessByCore* cores,
                                      const NodeOptions* config,
                                      env::Address http,
                                      security::CertificateOffice* certificates,
                                      std::unique_ptr<access::PolicySync>* started);

// Applies `security.bootstrap` and `resp.password_file`, before this node serves its first client.
// Both take a cluster from any stage to required logins. The first user gets `first_password`, or
// a drawn one. Existing users stay as they are, except for the password of `default`. Several nodes
// may do this at once.
// Suspends: until logins are required, which needs every member, and until a new password is
//           stored, which needs a majority.
// Returns:  the drawn password, if it was stored; else nothing.
// Errors:   kInvalidArgument: the cluster has not ended its upgrade. kTooLarge, kDiskFull, kIoError.
async::Task<Result<std::string>> bootstrap_security(kv::Kv* kv,
                                                    access::PolicySync* policy_sync,
                                                    const NodeOptions* config);

}  // namespace kvstore::server
