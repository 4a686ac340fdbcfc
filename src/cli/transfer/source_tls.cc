#include "cli/transfer/source_tls.h"

#include <utility>

#include "server/startup/tls_files.h"

namespace kvstore::cli {

Result<crypto::TlsContext::Options> read_source_tls_options(const Arguments& arguments) {
    crypto::TlsContext::Options options;
    options.counterpart = crypto::Counterpart::kServer;
    KVSTORE_TRY(
        options.authorities,
        server::load_authorities(arguments.value("from-cacert").value_or(""), "--from-cacert"));
    if (const auto certificate = arguments.value("from-cert")) {
        auto identity =
            server::load_identity(*certificate, arguments.value("from-cert-key").value_or(""));
        KVSTORE_TRY_OK(identity.status().with_context("--from-cert, --from-cert-key"));
        options.identity = *std::move(identity);
    }
    return options;
}

}  // namespace kvstore::cli
