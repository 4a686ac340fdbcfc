// The certificates of the nodes, and those that the cluster signs.
#include <array>

#include "admin/internal/families.h"

namespace kvstore::admin {
namespace {

async::Deadline deadline_in(const Call& call, Duration wait) {
    return async::Deadline::after(call.env().clock.now(), wait);
}

Result<security::CertificateOffice*> office_of(const Call& call) {
    if (call.services().certificates == nullptr) {
        return Status(Code::kUnimplemented, "this node has no certificates");
    }
    return call.services().certificates;
}

json::object certificates_body(const security::TlsStatus& status) {
    // In the order of security::CertificateSource.
    constexpr std::array<std::string_view, 4> kSources{"none", "pending", "cluster", "operator"};
    json::object body{{"certificates", status.certificate_count()},
                      {"links", status.link_count()},
                      {"tls_links", status.tls_link_count()},
                      {"generation", status.generation},
                      {"rotating", status.is_rotating},
                      {"ca", status.node_authorities},
                      {"client_ca", status.client_authorities}};
    json::array& nodes = body["nodes"].emplace_array();
    for (const security::NodeTlsStatus& node : status.nodes) {
        const security::TlsReport report = node.report.value_or(security::TlsReport());
        nodes.push_back(json::object{
            {"name", node.name},
            {"certificate",
             node.report ? kSources.at(static_cast<std::size_t>(report.source)) : "unknown"},
            {"fingerprint", report.fingerprint},
            {"expires_ms", report.expires_at_ms},
            {"tls_links", report.tls_links}});
    }
    return body;
}

// A node that has not seen the first rules yet permits everything, so a login is required too.
Status check_may_certify(const Call& call, std::string_view action) {
    const security::CallerHandle& caller = call.context().caller;
    if (caller == nullptr || caller->credential.kind == security::Credential::Kind::kNone) {
        return {Code::kPermissionDenied,
                "this needs a login with the permission 'secure'; run `kvstore security enable`"};
    }
    return call.authorize(action);
}

// The audit log gets the fingerprint, by which the certificate can be revoked.
Reply hand_out(Call* call, std::string action, std::string certificate) {
    const crypto::CertificateFacts facts = crypto::describe_certificates(certificate).at(0);
    KVSTORE_CO_TRY_OK(check_may_certify(*call, action + " " + facts.fingerprint));
    const security::TlsStatus status = co_await call->services().certificates->status();
    json::object body{{"certificate", certificate},
                      {"fingerprint", facts.fingerprint},
                      {"expires_ms", facts.expires_at_ms},
                      {"ca", status.node_authorities}};
    if (facts.has_node_uri) {
        body["join"] = status.peer_addresses;
    }
    co_return body;
}

Reply list_certificates(Call* call) {
    KVSTORE_CO_TRY(security::CertificateOffice* const office, office_of(*call));
    co_return certificates_body(co_await office->status());
}

Reply sign_client_certificate(Call* call) {
    constexpr std::uint64_t kLifetimeMs = std::uint64_t{90} * 86'400'000;
    KVSTORE_CO_TRY(security::CertificateOffice* const office, office_of(*call));
    const Fields& fields = call->fields();
    const Bytes name = fields.text("name");
    const std::uint64_t span_ms = fields.duration_ms("expires", kLifetimeMs);
    KVSTORE_CO_TRY(std::string certificate,
                   office->sign_user(name, fields.text("public_key"), span_ms));
    co_return co_await hand_out(call, "cert create-client " + name, std::move(certificate));
}

Reply sign_invitation(Call* call) {
    KVSTORE_CO_TRY(security::CertificateOffice* const office, office_of(*call));
    const Bytes name = call->fields().text("name");
    KVSTORE_CO_TRY(std::string certificate,
                   office->sign_invitation(name, call->fields().text("public_key")));
    co_return co_await hand_out(call, "node invite " + name, std::move(certificate));
}

Reply rotate_certificates(Call* call) {
    const Bytes step = call->fields().text("step");
    if (step != "nodes" && step != "authority" && step != "finish") {
        co_return bad_request("'step' must be nodes, authority or finish");
    }
    using security::Rotation;
    const Rotation of_authority = step == "finish" ? Rotation::kFinish : Rotation::kAuthority;
    KVSTORE_CO_TRY_OK(check_may_certify(*call, "cert rotate " + step));
    KVSTORE_CO_TRY(security::CertificateOffice* const office, office_of(*call));
    KVSTORE_CO_TRY_OK(co_await office->rotate(step == "nodes" ? Rotation::kNodes : of_authority,
                                              deadline_in(*call, kCertificateWait)));
    co_return certificates_body(
        co_await office->settled_status(deadline_in(*call, kCertificateWait)));
}

}  // namespace

async::Task<void> add_certificates(Call* call, json::object* body, Duration wait) {
    if (security::CertificateOffice* const office = call->services().certificates) {
        const security::TlsStatus status =
            co_await office->settled_status(deadline_in(*call, wait));
        (*body)["tls"] = certificates_body(status);
    }
}

std::vector<Operation> certificate_operations() {
    constexpr Field kPublicKey = required({"public_key", kText, "the key to certify, as PEM"});
    // clang-format off
    return {
        {.name = "listCertificates", .permission = kObserve, .handler = list_certificates,
         .route = "GET /v1/certificates", .command = "cert list",
         .help = "List the nodes' certificates", .http = kLenient},
        {.name = "signClientCertificate", .permission = kSecure,
         .handler = sign_client_certificate,
         .route = "POST /v1/certificates/clients", .command = "cert create-client",
         .help = "Sign a client certificate",
         .fields = {required({"name", kText, "the user"}), kPublicKey,
                    span_field("expires", "how long it is valid [90d]")}},
        {.name = "signInvitation", .permission = kSecure, .handler = sign_invitation,
         .route = "POST /v1/certificates/invitations", .command = "node invite",
         .help = "Sign a certificate with which a node can join",
         .fields = {required({"name", kText, "the new node"}), kPublicKey}},
        {.name = "rotateCertificates", .permission = kSecure, .handler = rotate_certificates,
         .route = "POST /v1/certificates/rotate", .command = "cert rotate",
         .help = "Replace the nodes' certificates or the CA",
         .fields = {required({"step", kText, "nodes, authority or finish"})}},
    };
    // clang-format on
}

}  // namespace kvstore::admin
