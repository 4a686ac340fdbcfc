#include "crypto/certificate.h"

#include <algorithm>
#include <array>
#include <climits>
#include <ctime>
#include <utility>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/assert.h"
#include "base/parse.h"
#include "base/text/ascii.h"
#include "base/text_encoding.h"
#include "crypto/internal/octets.h"
#include "crypto/internal/x509.h"

namespace kvstore::crypto {
namespace {

using internal::Held;
using internal::HeldCertificate;
using internal::HeldKey;
using HeldBio = Held<BIO, BIO_free>;
using HeldNames = Held<GENERAL_NAMES, GENERAL_NAMES_free>;

// A node signs a new certificate at every start. If its clock is further ahead than this, its peers
// refuse it, and it cannot learn from them that its clock is wrong.
constexpr std::uint64_t kBackdatingMs = 7ULL * 24 * 3'600'000;

Status unusable(std::string why) {
    ERR_clear_error();
    return {Code::kInvalidArgument, std::move(why)};
}

HeldBio reader_of(ByteView text) {
    const std::size_t size = std::min<std::size_t>(text.size(), INT_MAX);
    return HeldBio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(size)));
}

// `write` gets a BIO, and answers 1 for success.
template <typename Write>
std::string written_by(Write write) {
    const HeldBio out(BIO_new(BIO_s_mem()));
    const int done = write(out.get());
    KVSTORE_ASSERT(done == 1);
    std::string text(BIO_ctrl_pending(out.get()), '\0');
    BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
    return text;
}

std::string certificate_pem(X509* certificate) {
    return written_by([certificate](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

std::string private_key_pem(EVP_PKEY* key) {
    return written_by([key](BIO* out) {
        return PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
    });
}

// Without it OpenSSL asks at the terminal.
// NOLINTNEXTLINE(readability-non-const-parameter): OpenSSL's signature
int give_no_password(char* /*to*/, int /*size*/, int /*is_writing*/, void* /*context*/) {
    return -1;
}

ByteView text_of_asn1(const ASN1_STRING* text) {
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
            static_cast<std::size_t>(ASN1_STRING_length(text))};
}

bool has_control_character(ByteView text) {
    return std::ranges::any_of(
        text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
}

std::string common_name_of(X509* certificate) {
    const X509_NAME* const subject = X509_get_subject_name(certificate);
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) {
        return {};
    }
    unsigned char* utf8 = nullptr;
    const int size =
        ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size < 0) {
        return {};
    }
    const std::string name(reinterpret_cast<const char*>(utf8), static_cast<std::size_t>(size));
    OPENSSL_free(utf8);
    return has_control_character(name) ? std::string() : name;
}

// Returns: what follows `prefix` in each URI that begins with it.
std::vector<std::string> uri_names_of(X509* certificate, std::string_view prefix) {
    const HeldNames names(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    std::vector<std::string> found;
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        int type = 0;
        const void* const value =
            GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
        const ByteView uri =
            type == GEN_URI ? text_of_asn1(static_cast<const ASN1_STRING*>(value)) : ByteView();
        if (uri.starts_with(prefix)) {
            found.emplace_back(uri.substr(prefix.size()));
        }
    }
    return found;
}

std::uint64_t unix_ms_of(const ASN1_TIME* time) {
    std::tm parts = {};
    const std::time_t seconds = ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0;
    return static_cast<std::uint64_t>(std::max<std::time_t>(seconds, 0)) * 1000;
}

std::time_t seconds_of(std::uint64_t unix_ms) {
    return static_cast<std::time_t>(unix_ms / 1000);
}

// `tool` is the command of openssl that converts such a file.
Result<Bytes> pem_text_of(ByteView file, std::string_view tool) {
    constexpr char kDerSequence = 0x30;
    if (file.empty()) {
        return unusable("the file is empty");
    }
    if (file.front() == kDerSequence && !file.contains("-----BEGIN")) {
        return unusable(
            "the file is binary (DER or PKCS#12), and PEM is needed; convert it with "
            "`openssl " +
            std::string(tool) + " -inform der -in FILE`, or `openssl pkcs12`");
    }
    return to_plain_text(file).value_or(Bytes());
}

bool is_ip_address(const std::string& host) {
    const Held<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
    return address != nullptr;
}

Status check_order(const CertificateOrder& order) {
    if (order.name.empty() || order.name.size() > kCertificateNameMax ||
        has_control_character(order.name)) {
        return unusable(
            "the name in a certificate must have 1 to 64 bytes and no control characters");
    }
    if (order.kind == CertificateKind::kNode && !has_letters_or(order.name, "._-")) {
        return unusable("'" + order.name +
                        "' is not a valid node id: use 1 to 64 of a-z A-Z 0-9 . _ -");
    }
    const auto wrong = std::ranges::find_if_not(order.hosts, is_certificate_host);
    if (wrong != order.hosts.end()) {
        return unusable("'" + *wrong + "' is neither a DNS name nor an IP address; omit the port");
    }
    return {};
}

std::vector<std::pair<int, std::string>> extensions_of(const CertificateOrder& order) {
    const bool is_authority = order.kind == CertificateKind::kAuthority;
    std::vector<std::pair<int, std::string>> extensions{
        {NID_basic_constraints, is_authority ? "critical,CA:TRUE" : "critical,CA:FALSE"},
        {NID_key_usage,
         is_authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature"},
        {NID_subject_key_identifier, "hash"},
        {NID_authority_key_identifier, "keyid"}};
    if (order.kind == CertificateKind::kUser) {
        extensions.emplace_back(NID_ext_key_usage, "clientAuth");
    } else if (order.kind == CertificateKind::kNode) {
        // check_order() has made sure that no part holds a comma.
        std::string names = "URI:" + std::string(kNodeUriPrefix) + order.name;
        for (const std::string& host : order.hosts) {
            names += (is_ip_address(host) ? ",IP:" : ",DNS:") + host;
        }
        extensions.emplace_back(NID_ext_key_usage, "serverAuth,clientAuth");
        extensions.emplace_back(NID_subject_alt_name, std::move(names));
    }
    return extensions;
}

bool fill_certificate(X509* made, const CertificateOrder& order, EVP_PKEY* key, X509* issuer) {
    constexpr int kSerialBits = 127;
    const Held<BIGNUM, BN_free> serial(BN_new());
    const std::uint64_t begins_ms = order.now_ms - std::min(order.now_ms, kBackdatingMs);
    bool is_filled = X509_set_version(made, X509_VERSION_3) == 1 &&
                     BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                     BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made)) != nullptr &&
                     X509_NAME_add_entry_by_NID(X509_get_subject_name(made),
                                                NID_commonName,
                                                MBSTRING_UTF8,
                                                const_octets(order.name),
                                                static_cast<int>(order.name.size()),
                                                -1,
                                                0) == 1 &&
                     X509_set_issuer_name(made, X509_get_subject_name(issuer)) == 1 &&
                     ASN1_TIME_set(X509_getm_notBefore(made), seconds_of(begins_ms)) != nullptr &&
                     ASN1_TIME_set(X509_getm_notAfter(made),
                                   seconds_of(order.now_ms + order.lifetime_ms)) != nullptr &&
                     X509_set_pubkey(made, key) == 1;
    X509V3_CTX context = {};
    X509V3_set_ctx(&context, issuer, made, nullptr, nullptr, 0);
    for (const auto& [id, value] : extensions_of(order)) {
        const Held<X509_EXTENSION, X509_EXTENSION_free> extension(
            is_filled ? X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()) : nullptr);
        is_filled = extension != nullptr && X509_add_ext(made, extension.get(), -1) == 1;
    }
    return is_filled;
}

// A null `issuer` is the new certificate itself.
Result<std::string> sign_certificate(const CertificateOrder& order,
                                     EVP_PKEY* key,
                                     X509* issuer,
                                     EVP_PKEY* issuer_key) {
    KVSTORE_TRY_OK(check_order(order));
    const HeldCertificate made(X509_new());
    // Without a digest, OpenSSL takes the one that fits the key.
    if (!fill_certificate(made.get(), order, key, issuer != nullptr ? issuer : made.get()) ||
        X509_sign(made.get(), issuer_key, nullptr) <= 0) {
        return unusable("cannot create the certificate: " + internal::take_openssl_error());
    }
    ERR_clear_error();
    return certificate_pem(made.get());
}

}  // namespace

namespace internal {

std::vector<HeldCertificate> parse_certificates(ByteView pem) {
    ERR_clear_error();
    const HeldBio in = reader_of(pem);
    std::vector<HeldCertificate> all;
    while (X509* const next = PEM_read_bio_X509(in.get(), nullptr, give_no_password, nullptr)) {
        all.emplace_back(next);
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        all.clear();
    }
    ERR_clear_error();
    return all;
}

HeldKey parse_private_key(ByteView pem) {
    HeldKey key(PEM_read_bio_PrivateKey(reader_of(pem).get(), nullptr, give_no_password, nullptr));
    ERR_clear_error();
    return key;
}

CertificateFacts facts_of(X509* certificate) {
    CertificateFacts facts;
    facts.name = common_name_of(certificate);
    if (const auto ids = uri_names_of(certificate, "spiffe://"); ids.size() == 1) {
        facts.spiffe_id = "spiffe://" + ids.front();
    }
    const std::vector<std::string> nodes = uri_names_of(certificate, kNodeUriPrefix);
    facts.has_node_uri = !nodes.empty();
    if (nodes.size() == 1 && !has_control_character(nodes.front())) {
        facts.node = nodes.front();
    }
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest = {};
    unsigned size = 0;
    // Not of the whole: its holder can write an ECDSA signature in a second way.
    X509_pubkey_digest(certificate, EVP_sha256(), digest.data(), &size);
    facts.fingerprint = hex_text(Bytes(digest.begin(), digest.begin() + size));
    facts.begins_ms = unix_ms_of(X509_get0_notBefore(certificate));
    facts.expires_at_ms = unix_ms_of(X509_get0_notAfter(certificate));
    facts.is_authority = X509_check_ca(certificate) != 0;
    ERR_clear_error();
    return facts;
}

std::string take_openssl_error() {
    const char* const words = ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    return words != nullptr ? words : "OpenSSL gives no reason";
}

}  // namespace internal

Result<std::string> read_certificates(ByteView file) {
    KVSTORE_TRY(const Bytes text, pem_text_of(file, "x509"));
    std::string pem;
    for (const HeldCertificate& certificate : internal::parse_certificates(text)) {
        pem += certificate_pem(certificate.get());
    }
    if (!pem.empty()) {
        return pem;
    }
    if (text.contains("-----BEGIN CERTIFICATE-----")) {
        return unusable("a certificate in the file is corrupt or truncated; copy the file again");
    }
    if (text.contains("PRIVATE KEY-----")) {
        return unusable("the file holds a key and no certificate; are the two files swapped?");
    }
    return unusable("the file holds no certificate: no line is -----BEGIN CERTIFICATE-----");
}

Result<std::string> read_private_key(ByteView file) {
    KVSTORE_TRY(const Bytes text, pem_text_of(file, "pkey"));
    if (const HeldKey key = internal::parse_private_key(text); key != nullptr) {
        return private_key_pem(key.get());
    }
    if (text.contains("ENCRYPTED PRIVATE KEY") || text.contains("4,ENCRYPTED")) {
        return unusable(
            "the key is encrypted with a password; make an unencrypted copy with `openssl pkey -in "
            "FILE -out COPY`");
    }
    if (text.contains("PRIVATE KEY-----")) {
        return unusable("the key in the file is corrupt, truncated, or of an unknown type");
    }
    if (text.contains("-----BEGIN CERTIFICATE-----")) {
        return unusable("the file holds a certificate and no key; are the two files swapped?");
    }
    return unusable("the file holds no key: no line is -----BEGIN PRIVATE KEY-----");
}

std::vector<CertificateFacts> describe_certificates(ByteView pem) {
    std::vector<CertificateFacts> all;
    for (const HeldCertificate& certificate : internal::parse_certificates(pem)) {
        all.push_back(internal::facts_of(certificate.get()));
    }
    return all;
}

Status check_key_matches(const Identity& identity) {
    const std::vector<HeldCertificate> chain = internal::parse_certificates(identity.certificates);
    const HeldKey key = internal::parse_private_key(identity.key);
    if (chain.empty() || key == nullptr || X509_check_private_key(chain[0].get(), key.get()) != 1) {
        return unusable(
            "the key does not match the certificate; use the matching key, and put the certificate "
            "before the CA certificates in its file");
    }
    return {};
}

Status check_node_chain(ByteView certificates, ByteView authorities, std::uint64_t now_ms) {
    const std::vector<HeldCertificate> chain = internal::parse_certificates(certificates);
    if (chain.empty()) {
        return unusable("there is no certificate");
    }
    const Held<X509_STORE, X509_STORE_free> trusted(X509_STORE_new());
    for (const HeldCertificate& authority : internal::parse_certificates(authorities)) {
        X509_STORE_add_cert(trusted.get(), authority.get());
    }
    STACK_OF(X509)* const between = sk_X509_new_null();
    for (const HeldCertificate& certificate : chain) {
        sk_X509_push(between, certificate.get());
    }
    Status verdict;
    for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
        const Held<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
        X509_STORE_CTX_init(check.get(), trusted.get(), chain[0].get(), between);
        X509_STORE_CTX_set_purpose(check.get(), purpose);
        X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN);
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()),
                                         internal::kSecurityLevelMin);
        X509_STORE_CTX_set_time(check.get(), 0, seconds_of(now_ms));
        if (X509_verify_cert(check.get()) != 1) {
            const int error = X509_STORE_CTX_get_error(check.get());
            verdict = unusable(error == X509_V_ERR_INVALID_PURPOSE
                                   ? "its extended key usage needs serverAuth and clientAuth"
                                   : X509_verify_cert_error_string(error));
        }
    }
    sk_X509_free(between);
    return verdict;
}

std::string make_private_key() {
    const HeldKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    KVSTORE_ASSERT(key != nullptr);
    return private_key_pem(key.get());
}

Result<std::string> public_key_of(ByteView private_key) {
    const HeldKey key = internal::parse_private_key(private_key);
    if (key == nullptr) {
        return unusable("the private key cannot be read");
    }
    return written_by([&key](BIO* out) { return PEM_write_bio_PUBKEY(out, key.get()); });
}

bool is_certificate_host(std::string_view host) {
    constexpr std::size_t kHostBytesMax = 253;
    if (host.contains(':')) {
        return has_letters_or(host, ":.") && is_ip_address(std::string(host));
    }
    host.remove_prefix(host.starts_with("*.") ? 2 : 0);
    return !host.empty() && host.size() <= kHostBytesMax && has_letters_or(host, "._-") &&
           !host.starts_with('.') && !host.ends_with('.') && !host.contains("..");
}

Result<std::string> issue_certificate(const CertificateOrder& order,
                                      ByteView public_key,
                                      const Identity& issuer) {
    constexpr int kSecurityBitsMin = 112;
    const HeldKey key(
        PEM_read_bio_PUBKEY(reader_of(public_key).get(), nullptr, give_no_password, nullptr));
    if (key == nullptr || EVP_PKEY_get_security_bits(key.get()) < kSecurityBitsMin) {
        return unusable("the public key is not a PEM key as strong as P-256 or RSA-2048");
    }
    KVSTORE_TRY_OK(check_key_matches(issuer));
    const std::vector<HeldCertificate> chain = internal::parse_certificates(issuer.certificates);
    const CertificateFacts signer = internal::facts_of(chain[0].get());
    if (!signer.is_authority) {
        return unusable("'" + signer.name + "' is not a certificate authority");
    }
    if (signer.expires_at_ms <= order.now_ms) {
        return unusable("the CA expired on " + certificate_time_text(signer.expires_at_ms));
    }
    const HeldKey issuer_key = internal::parse_private_key(issuer.key);
    KVSTORE_TRY(std::string pem,
                sign_certificate(order, key.get(), chain[0].get(), issuer_key.get()));
    for (const HeldCertificate& authority : chain) {
        if (X509_self_signed(authority.get(), 0) != 1) {
            pem += certificate_pem(authority.get());
        }
    }
    return pem;
}

Result<Identity> make_identity(const CertificateOrder& order, const Identity* issuer) {
    Identity made{.certificates = {}, .key = make_private_key()};
    if (issuer != nullptr) {
        KVSTORE_TRY(const std::string public_key, public_key_of(made.key));
        KVSTORE_TRY(made.certificates, issue_certificate(order, public_key, *issuer));
    } else {
        const HeldKey key = internal::parse_private_key(made.key);
        KVSTORE_TRY(made.certificates, sign_certificate(order, key.get(), nullptr, key.get()));
    }
    return made;
}

std::vector<Bytes> pem_to_der(std::string_view pem) {
    std::vector<Bytes> blocks;
    std::string body;
    while (!pem.empty()) {
        const std::string_view line = take_until(pem, '\n');
        if (line.starts_with("-----BEGIN")) {
            body.clear();
        } else if (line.starts_with("-----END")) {
            blocks.push_back(base64_decode(body).value_or(Bytes()));
        } else {
            body += line;
        }
    }
    return blocks;
}

std::string der_to_pem(std::string_view label, ByteView der) {
    constexpr std::size_t kBytesOfALine = 48;
    std::string pem = "-----BEGIN " + std::string(label) + "-----\n";
    for (std::size_t at = 0; at < der.size(); at += kBytesOfALine) {
        pem += base64_encode(der.substr(at, kBytesOfALine)) + "\n";
    }
    return pem + "-----END " + std::string(label) + "-----\n";
}

std::string certificate_time_text(std::uint64_t unix_ms) {
    const std::time_t seconds = seconds_of(unix_ms);
    std::tm parts = {};
    std::array<char, 48> text = {};
    ::gmtime_r(&seconds, &parts);
    return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M UTC", &parts)};
}

}  // namespace kvstore::crypto
