// The TLS flags of the server that an import reads from.
#pragma once

#include "cli/terminal/arguments.h"
#include "crypto/tls.h"

namespace kvstore::cli {

// Of --from-cacert, --from-cert and --from-cert-key. Errors: kInvalidArgument.
Result<crypto::TlsContext::Options> read_source_tls_options(const Arguments& arguments);

}  // namespace kvstore::cli
