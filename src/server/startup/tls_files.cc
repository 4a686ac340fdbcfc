#include "server/startup/tls_files.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <system_error>
#include <utility>

#include "crypto/fips.h"
#include "security/tls_records.h"
#include "server/tls/node_tls.h"

namespace kvstore::server {
namespace {

// A bundle of all public authorities takes a fifth of it.
constexpr std::size_t kPemFileBytesMax = 1U << 20U;

Result<Bytes> load_pem_file(const std::string& path) {
    if (path.contains("-----BEGIN")) {
        return wrong_setting("give the name of a file, not its content");
    }
    KVSTORE_TRY(Bytes content, read_small_file(path));
    if (content.size() > kPemFileBytesMax) {
        return wrong_setting(path + " has more than 1 MiB; is it the right file?");
    }
    return content;
}

// Its group may read it: that is how Debian and Kubernetes give a key to a service.
Result<Bytes> load_secret_file(const std::string& path) {
    namespace fs = std::filesystem;
    KVSTORE_TRY(Bytes content, load_pem_file(path));
    std::error_code error;
    const fs::file_status status = fs::status(path, error);
    if (fs::is_regular_file(status) &&
        (status.permissions() & (fs::perms::others_read | fs::perms::others_write)) !=
            fs::perms::none) {
        return wrong_setting(path + " is open to every account on this machine; run `chmod 600 " +
                             path + "`. For a mounted secret, set the owner and mode on the host");
    }
    return content;
}

Status load_join_token(std::string& token) {
    if (token.starts_with('@')) {
        KVSTORE_TRY(token, load_secret_file(token.substr(1)));
        // Blanks, byte-order marks, and what UTF-16 adds.
        std::erase_if(token, [](char c) { return c <= ' ' || c > '~'; });
        if (token.empty()) {
            return wrong_setting("the file is empty");
        }
    }
    return token.empty() ? Status() : security::decode_join_token(token).status();
}

}  // namespace

Result<std::string> read_small_file(const std::string& path) {
    Bytes content;
    std::FILE* const file = std::fopen(path.c_str(), "rb");
    int error = file == nullptr ? errno : 0;
    if (file != nullptr) {
        std::array<char, 4096> buffer{};
        for (std::size_t count = 1; count > 0 && content.size() < (2U << 20U);) {
            count = std::fread(buffer.data(), 1, buffer.size(), file);
            content.append(buffer.data(), count);
        }
        error = std::ferror(file) != 0 ? errno : 0;
        static_cast<void>(std::fclose(file));
    }
    if (error != 0) {
        return Status(Code::kInvalidArgument,
                      "cannot read " + path + ": " + std::generic_category().message(error));
    }
    return content;
}

Result<std::string> load_certificate_file(const std::string& path) {
    KVSTORE_TRY(const Bytes content, load_pem_file(path));
    auto pem = crypto::read_certificates(content);
    return pem.ok() ? pem : pem.status().with_context(path);
}

Result<std::string> load_authorities(const std::string& path, std::string_view setting) {
    auto pem = path.empty() ? std::string() : load_certificate_file(path);
    return pem.ok() ? pem : pem.status().with_context(setting);
}

Result<crypto::Identity> load_identity(const std::string& certificate, const std::string& key) {
    crypto::Identity identity;
    KVSTORE_TRY(identity.certificates, load_certificate_file(certificate));
    KVSTORE_TRY(const Bytes content, load_secret_file(key));
    auto pem = crypto::read_private_key(content);
    KVSTORE_TRY_OK(pem.status().with_context(key));
    identity.key = *std::move(pem);
    KVSTORE_TRY_OK(crypto::check_key_matches(identity).with_context(certificate + " and " + key));
    return identity;
}

Result<OperatorCertificates> load_operator_certificates(const config::TlsSettings& settings) {
    if (settings.cert.empty() != settings.key.empty()) {
        return wrong_setting("tls.cert and tls.key are needed together; give both, or neither");
    }
    OperatorCertificates loaded;
    if (!settings.cert.empty()) {
        auto identity = load_identity(settings.cert, settings.key);
        KVSTORE_TRY_OK(identity.status().with_context("tls.cert, tls.key"));
        loaded.identity = *std::move(identity);
    }
    KVSTORE_TRY(loaded.node_authorities, load_authorities(settings.ca, "tls.ca"));
    KVSTORE_TRY(loaded.client_authorities, load_authorities(settings.client_ca, "tls.client_ca"));
    if (settings.client_ca.empty()) {
        loaded.client_authorities = loaded.node_authorities;
    }
    return loaded;
}

Status prepare_server_tls(NodeOptions& config) {
    if (config.tls.requires_fips) {
        KVSTORE_TRY_OK(crypto::require_fips().with_context("tls.fips is required"));
    }
    KVSTORE_TRY_OK(load_join_token(config.tls.join_token).with_context("join_token"));
    KVSTORE_TRY(config.certificates, load_operator_certificates(config.tls));
    const auto now_ms = static_cast<std::uint64_t>(std::time(nullptr)) * 1000;
    return check_operator_certificates(config.certificates, config, now_ms);
}

}  // namespace kvstore::server
