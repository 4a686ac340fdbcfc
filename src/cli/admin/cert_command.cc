// `kvstore cert` and `kvstore node invite`. Private keys are made here, and never sent.
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

#include <boost/json/serialize.hpp>

#include "base/clean_text.h"
#include "base/parse.h"
#include "cli/admin/commands.h"
#include "cli/admin/response.h"
#include "cli/client/login.h"
#include "cli/client/security_calls.h"
#include "cli/terminal/output.h"
#include "cli/terminal/text_table.h"
#include "crypto/certificate.h"
#include "posix/private_files.h"
#include "security/tls_records.h"
#include "server/startup/tls_files.h"

namespace kvstore::cli {
namespace {

using crypto::CertificateKind;
using CertPath = std::filesystem::path;

constexpr FlagSpec kDirFlag{"dir", "DIR", "where to write the files [certs]"};
constexpr FlagSpec kCaDirFlag{"ca-dir", "DIR", "where ca.crt and ca.key are [--dir]"};
constexpr FlagSpec kOverwriteFlag{"overwrite", "", "replace existing files"};
constexpr FlagSpec kExpiresFlag{"expires", "TIME", "time until it expires [90d; 3650d for a CA]"};

std::string cert_field(const boost::json::object& from, std::string_view name) {
    return bytes_of(from, name).value_or("");
}

CertPath cert_folder(const ClientSession& session) {
    return session.arguments.value("dir").value_or("certs");
}

bool is_there(const CertPath& path) {
    std::error_code error;
    return std::filesystem::exists(path, error);
}

// Never replaces a file. Only a certificate may be read by other accounts.
Status write_new_pem(const CertPath& path, std::string_view text) {
    namespace fs = std::filesystem;
    std::error_code error;
    fs::create_directories(path.parent_path(), error);
    std::FILE* const file = std::fopen(path.c_str(), "wbx");
    const bool is_written =
        file != nullptr && std::fwrite(text.data(), 1, text.size(), file) == text.size();
    if (file == nullptr || std::fclose(file) != 0 || !is_written) {
        const std::string why = std::generic_category().message(errno);
        if (file != nullptr) {
            fs::remove(path, error);
        }
        return {Code::kIoError, "cannot write " + path.string() + ": " + why};
    }
    if (path.extension() == ".crt") {
        fs::permissions(
            path, fs::perms::group_read | fs::perms::others_read, fs::perm_options::add, error);
    }
    write_output(path.string() + "\n");
    return {};
}

Status check_files_are_new(const CertPath& folder, const std::string& name) {
    if (name.empty() || name.contains('/')) {
        return usage_error("the name is used as a file name, so it must not be empty or contain /");
    }
    for (const char* const ending : {".key", ".crt"}) {
        if (const CertPath path = folder / (name + ending); is_there(path)) {
            return {Code::kAlreadyExists,
                    path.string() + " already exists; remove it first, or give another --dir"};
        }
    }
    return {};
}

Result<crypto::CertificateOrder> read_order(const ClientSession& session, CertificateKind kind) {
    constexpr Duration kLifetimeMax = std::chrono::hours(24 * 3650);
    const bool is_authority = kind == CertificateKind::kAuthority;
    const std::string expires =
        session.arguments.value("expires").value_or(is_authority ? "3650d" : "90d");
    const std::optional<Duration> lifetime = parse_duration(expires);
    if (!lifetime || *lifetime < std::chrono::seconds(1) || *lifetime > kLifetimeMax) {
        return usage_error("--expires must be a time between 1s and 3650d, not '" +
                           clean_text(expires) + "'");
    }
    crypto::CertificateOrder order;
    order.kind = kind;
    order.name = is_authority
                     ? "kvstore " + std::to_string(session.env.entropy.next() % 1'000'000'000)
                     : session.word(0);
    order.now_ms = to_unix_ms(session.env.clock.wall_now());
    order.lifetime_ms = static_cast<std::uint64_t>(*lifetime / std::chrono::milliseconds(1));
    if (kind == CertificateKind::kNode) {
        order.hosts =
            split_at(session.arguments.value("hosts").value_or("localhost,127.0.0.1,::1"), ',');
        for (std::string& host : order.hosts) {
            std::erase(host, ' ');
        }
    }
    return order;
}

Result<crypto::Identity> sign_offline(const crypto::CertificateOrder& order,
                                      const CertPath& folder) {
    if (order.kind == CertificateKind::kAuthority) {
        return crypto::make_identity(order, /*issuer=*/nullptr);
    }
    if (!is_there(folder / "ca.key")) {
        return usage_error("there is no " + (folder / "ca.key").string() +
                           "; `kvstore cert create-ca` creates a CA");
    }
    KVSTORE_TRY(const crypto::Identity issuer,
                server::load_identity(folder / "ca.crt", folder / "ca.key"));
    return crypto::make_identity(order, &issuer);
}

// Has the cluster sign a new key. `body` names whose it is.
async::Task<Result<security::Invitation>> sign_online(ClientSession* session,
                                                      std::string path,
                                                      boost::json::object* body) {
    security::Invitation made;
    made.identity.key = crypto::make_private_key();
    KVSTORE_CO_TRY((*body)["public_key"], crypto::public_key_of(made.identity.key));
    auto answered =
        co_await call_admin_api(session, http::Method::kPost, "/v1/certificates/" + path, *body);
    KVSTORE_CO_TRY(*body, std::move(answered));
    KVSTORE_CO_TRY(made.identity.certificates,
                   crypto::read_certificates(cert_field(*body, "certificate")));
    KVSTORE_CO_TRY(made.authorities, crypto::read_certificates(cert_field(*body, "ca")));
    co_return made;
}

CommandTask create_certificate(ClientSession* session) {
    const std::string_view verb = session->row.last_word();
    const CertificateKind kind = verb == "create-ca"     ? CertificateKind::kAuthority
                                 : verb == "create-node" ? CertificateKind::kNode
                                                         : CertificateKind::kUser;
    KVSTORE_CO_TRY(const crypto::CertificateOrder order, read_order(*session, kind));
    const CertPath folder = cert_folder(*session);
    const std::string name = kind == CertificateKind::kAuthority ? "ca" : order.name;
    const std::optional<std::string> ca_folder = session->arguments.value("ca-dir");
    const Status are_new = check_files_are_new(folder, name);
    // An authority's key cannot be made again.
    const bool overwrites = are_new.code() == Code::kAlreadyExists &&
                            session->arguments.has("overwrite") && name != "ca";
    if (!are_new.ok() && !overwrites) {
        co_return are_new;
    }
    security::Invitation made;
    if (kind == CertificateKind::kUser && !ca_folder && !is_there(folder / "ca.key")) {
        boost::json::object body{{"name", name},
                                 {"expires", std::to_string(order.lifetime_ms) + "ms"}};
        KVSTORE_CO_TRY(made, co_await sign_online(session, "clients", &body));
    } else {
        KVSTORE_CO_TRY(made.identity, sign_offline(order, ca_folder.value_or(folder)));
    }
    if (overwrites) {
        std::error_code error;  // the writes report it
        std::filesystem::remove(folder / (name + ".key"), error);
        std::filesystem::remove(folder / (name + ".crt"), error);
    }
    posix::make_new_files_private();
    KVSTORE_CO_TRY_OK(write_new_pem(folder / (name + ".key"), made.identity.key));
    KVSTORE_CO_TRY_OK(write_new_pem(folder / (name + ".crt"), made.identity.certificates));
    if (made.authorities.empty()) {
        co_return ExitCode::kOk;
    }
    if (!is_there(folder / "ca.crt")) {
        KVSTORE_CO_TRY_OK(write_new_pem(folder / "ca.crt", made.authorities));
        co_return ExitCode::kOk;
    }
    const Result<std::string> kept = server::load_certificate_file(folder / "ca.crt");
    if (!kept.ok() || !kept->contains(made.authorities)) {
        write_error("note: " + (folder / "ca.crt").string() +
                    " was not changed, but is missing one of this cluster's CAs; `kvstore cert ca` "
                    "prints them\n");
    }
    co_return ExitCode::kOk;
}

std::string certificates_text(const boost::json::object& status) {
    constexpr std::size_t kShownDigits = 16;
    TextTable table({"NODE", "CERTIFICATE", "EXPIRES", "FINGERPRINT", "TLS LINKS"});
    const auto nodes = items_of(status, "nodes");
    for (const boost::json::object* const node : nodes) {
        const auto expires_at_ms = static_cast<std::uint64_t>(number_of(*node, "expires_ms"));
        table.add({clean_text(cert_field(*node, "name")),
                   clean_text(cert_field(*node, "certificate")),
                   expires_at_ms != 0 ? crypto::certificate_time_text(expires_at_ms) : "-",
                   expires_at_ms != 0
                       ? clean_text(cert_field(*node, "fingerprint").substr(0, kShownDigits))
                       : "-",
                   std::to_string(number_of(*node, "tls_links")) + " of " +
                       std::to_string(nodes.size() - 1)});
    }
    std::string text = table.text();
    for (const auto& facts : crypto::describe_certificates(cert_field(status, "ca"))) {
        text += "authority  " + facts.name + ", until " +
                crypto::certificate_time_text(facts.expires_at_ms) + "\n";
    }
    if (truth_of(status, "rotating")) {
        text +=
            "The old CA is still trusted. Give clients the output of `kvstore cert ca` and\n"
            "new certificates, then run `kvstore cert rotate --finish`.\n";
    }
    return text;
}

CommandTask show_certificates(ClientSession* session) {
    const std::string_view verb = session->row.last_word();
    const Arguments& arguments = session->arguments;
    if (arguments.has("ca") && arguments.has("finish")) {
        co_return report_usage(*session,
                               "use either --ca or --finish; --cacert names the CA to trust");
    }
    const boost::json::object body{{"step",
                                    arguments.has("ca")       ? "authority"
                                    : arguments.has("finish") ? "finish"
                                                              : "nodes"}};
    JsonAnswer request =
        verb == "rotate"
            ? call_admin_api(session, http::Method::kPost, "/v1/certificates/rotate", body)
            : call_admin_api(session, http::Method::kGet, "/v1/certificates");
    KVSTORE_CO_TRY(const boost::json::object status, co_await std::move(request));
    const ApiOptions& options = session->api.options();
    if (verb == "rotate" && options.tls != nullptr && !options.context_ca.empty()) {
        KVSTORE_CO_TRY_OK(save_context_ca(options.context, cert_field(status, "ca")));
    }
    if (verb != "ca") {
        co_return print_text_or_json(*session, status, certificates_text(status));
    }
    const auto pem = crypto::read_certificates(cert_field(status, "ca"));
    if (!pem.ok()) {
        co_return Status(
            Code::kNotFound,
            "the cluster has no certificate authority; `kvstore security enable` creates one");
    }
    write_output(*pem);
    co_return ExitCode::kOk;
}

// The word is a fingerprint, or a file with the certificate.
CommandTask run_revoke(ClientSession* session) {
    const http::Method method =
        session->row.last_word() == "revoke" ? http::Method::kPut : http::Method::kDelete;
    std::string fingerprint = session->word(0);
    if (fingerprint.find_first_not_of("0123456789abcdefABCDEF:") != std::string::npos) {
        KVSTORE_CO_TRY(const std::string pem, server::load_certificate_file(fingerprint));
        const crypto::CertificateFacts facts = crypto::describe_certificates(pem).at(0);
        if (facts.is_authority || facts.has_node_uri) {
            // `openssl req -x509` marks any certificate as an authority's.
            const std::string as_user =
                facts.has_node_uri
                    ? ""
                    : "\n  if a user logs in with this exact certificate, run `kvstore cert " +
                          std::string(session->row.last_word()) + " " + facts.fingerprint + "`";
            co_return report_usage(*session,
                                   "only a user's certificate can be revoked; to replace a node or "
                                   "CA certificate, run `cert rotate --ca` or change tls.ca" +
                                       as_user);
        }
        fingerprint = facts.fingerprint;
    }
    JsonAnswer change = call_admin_api(session, method, "/v1/security/revoked/" + fingerprint);
    const std::string done = method == http::Method::kPut ? "revoked" : "accepted again";
    co_return co_await run_change(session, std::move(change), done);
}

Commands creation_commands() {
    return {
        {.words = "cert create-ca",
         .summary = "Create your own CA",
         .flags = {kDirFlag, kExpiresFlag},
         .description = "Writes ca.crt and ca.key. It needs no server, and never replaces a CA.",
         .examples = {{"Create a CA in ./certs.", "kvstore cert create-ca"}},
         .handler = with_client<create_certificate, kPolicyTraits>()},
        {.words = "cert create-node",
         .summary = "Create a node certificate with your own CA",
         .arguments = "NAME",
         .flags = {{"hosts", "A,B", "names and addresses that clients connect to [localhost]"},
                   kDirFlag,
                   kCaDirFlag,
                   kExpiresFlag,
                   kOverwriteFlag},
         .description = "Writes NAME.crt and NAME.key for a node. It needs no server.",
         .examples = {{"Create a certificate for n1.",
                       "kvstore cert create-node n1 --hosts n1.example.com,10.0.0.1"}},
         .handler = with_client<create_certificate, kPolicyTraits>()},
        {.words = "cert create-client",
         .summary = "Create a client certificate for a user",
         .arguments = "NAME",
         .flags = {kDirFlag, kCaDirFlag, kExpiresFlag, kOverwriteFlag},
         .description =
             "Writes NAME.crt and NAME.key. Your own CA signs the certificate if the directory "
             "contains ca.key or you give --ca-dir; otherwise the cluster signs "
             "it. The private key never leaves this machine.",
         .examples = {{"Create a certificate for 30 days.",
                       "kvstore cert create-client alice --expires 30d"}},
         .handler = with_client<create_certificate, kPolicyTraits>()},
    };
}

}  // namespace

Commands cert_commands() {
    const Commands commands{
        {.words = "cert",
         .group = CommandGroup::kSecurity,
         .summary = "Create, list, rotate or revoke TLS certificates",
         .flags = {kDataDirFlag},
         .description = "A secured cluster issues its own certificates. To use your own "
                        "certificate authority (CA) instead, start with `create-ca`.",
         .tolerated_flags = {"dir", "ca-dir", "overwrite", "hosts", "expires", "finish"}},
        {.words = "cert list",
         .summary = "List the certificates of the nodes",
         .description = "Lists each node's certificate with its expiry time, and the trusted CAs.",
         .examples = {{"Check when certificates expire.", "kvstore cert list"}},
         .handler = with_client<show_certificates, kPolicyTraits>()},
        {.words = "cert ca",
         .summary = "Print the cluster's CA certificate",
         .description =
             "Prints the trusted CA certificates in PEM format, for a client's --cacert.",
         .examples = {{"Save the CA certificate.", "kvstore cert ca > ca.crt"}},
         .handler = with_client<show_certificates, kPolicyTraits>()},
        {.words = "cert rotate",
         .summary = "Renew the node certificates or the CA",
         .flags = {{"ca", "", "also create a new CA; the old one stays trusted until --finish"},
                   {"finish", "", "stop trusting the old CA"}},
         .description = "Issues new certificates to all nodes, without a restart.",
         .examples = {{"Start replacing the CA.", "kvstore cert rotate --ca"},
                      {"Finish once all clients have the new CA.", "kvstore cert rotate --finish"}},
         .handler = with_client<show_certificates, kPolicyTraits>()},
        {.words = "cert revoke",
         .summary = "Revoke a client certificate",
         .arguments = "FILE|SHA256",
         .description = "Rejects a user's certificate, given as a file or as the hash that the "
                        "audit log shows.",
         .examples = {{"Revoke a certificate.", "kvstore cert revoke certs/alice.crt"}},
         .handler = with_client<run_revoke, kPolicyTraits>()},
        {.words = "cert unrevoke",
         .summary = "Accept a revoked certificate again",
         .arguments = "FILE|SHA256",
         .description = "Reverses `kvstore cert revoke`.",
         .examples = {{"Accept a certificate again.", "kvstore cert unrevoke certs/alice.crt"}},
         .handler = with_client<run_revoke, kPolicyTraits>()},
    };
    return concatenate({commands, creation_commands()});
}

CommandTask invite_node(ClientSession* session) {
    const std::string name = session->word(0);
    boost::json::object body{{"name", name}};
    KVSTORE_CO_TRY(const security::Invitation made,
                   co_await sign_online(session, "invitations", &body));
    const std::string token = security::encode_join_token(made);
    const std::string join = clean_text(cert_field(body, "join"));
    if (session->format == OutputFormat::kJson) {
        const boost::json::object printed{{"id", name}, {"join", join}, {"join_token", token}};
        write_output(boost::json::serialize(printed) + "\n");
        co_return ExitCode::kOk;
    }
    write_error(
        "Start the node within an hour. The token is a secret; you can also pass it with "
        "--join-token.\n");
    write_output("KVSTORE_JOIN_TOKEN=" + token + " kvstore server --id " + name + " --join " +
                 join + "\n");
    co_return ExitCode::kOk;
}

}  // namespace kvstore::cli
