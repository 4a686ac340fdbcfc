// Certificates and keys in files that users name.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "crypto/certificate.h"
#include "server/options.h"

namespace kvstore::server {

// Errors of all: kInvalidArgument, with the file and what to do.

// Returns: the first 2 MiB of a file or a pipe.
Result<std::string> read_small_file(const std::string& path);

// Refuses a key that every account may read.
Result<crypto::Identity> load_identity(const std::string& certificate, const std::string& key);

Result<std::string> load_certificate_file(const std::string& path);

// Returns: empty text if `path` is empty. Errors start with `setting`.
Result<std::string> load_authorities(const std::string& path, std::string_view setting);

// Blocks on the files.
Result<OperatorCertificates> load_operator_certificates(const config::TlsSettings& settings);
// Turns FIPS on where it is required, and reads and checks the files of `config` into it.
Status prepare_server_tls(NodeOptions& config);

}  // namespace kvstore::server
