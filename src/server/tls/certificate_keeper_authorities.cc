// The authorities of a cluster: making them, passing their keys on, and signing with them.
#include <algorithm>
#include <chrono>
#include <utility>

#include "crypto/digest.h"
#include "server/tls/certificate_keeper.h"
#include "wire/topics.h"

namespace kvstore::server {
namespace {

using security::Authority;
using security::CertificateSource;
using security::Rotation;

constexpr std::uint64_t kAuthorityMs = kHourMs * 24 * 3650;
constexpr Duration kAuthorityTimeout = std::chrono::seconds(2);

void store_holder(metadata::Transaction& changes,
                  NodeId node,
                  const security::HolderRecord& record) {
    changes.set(security::holder_key(node), security::encode_holder(record));
}

// Without authorities where there is no row.
Result<security::AuthoritiesRecord> authorities_in(const cluster::ClusterView& view) {
    const std::optional<Bytes> row = view.rows.find(security::kAuthoritiesKey);
    return row ? security::decode_authorities(*row) : security::AuthoritiesRecord();
}

}  // namespace

async::Task<Result<CertificateKeeper::View>> CertificateKeeper::read_newest(
    async::Deadline deadline) {
    KVSTORE_CO_TRY(metadata::SystemRows rows, co_await parts_.store.read(deadline));
    KVSTORE_CO_TRY_OK(directory_.update(std::move(rows)));
    co_return directory_.view();
}

async::Task<Status> CertificateKeeper::write(metadata::Transaction changes,
                                             async::Deadline deadline) {
    KVSTORE_CO_TRY_OK(co_await parts_.store.commit(std::move(changes), deadline));
    static_cast<void>(co_await read_newest(deadline));  // else the rows come by themselves
    co_return Status();
}

bool CertificateKeeper::is_held(const cluster::ClusterView& view, ByteView id) const {
    return std::ranges::any_of(members(view), [&](const Member& member) {
        const auto holder = find_holder(view, member.id);
        return holder && holder->holds == id;
    });
}

async::Task<Status> CertificateKeeper::keep_authorities() {
    NodeTls& tls = parts_.tls;
    KVSTORE_CO_TRY_OK(co_await tls.save());
    const View view = directory_.view();
    if (!view->rows.find(security::kStageKey) ||
        tls.memory().stage.stage == security::Stage::kOpen ||
        tls.report().source == CertificateSource::kOperator) {
        co_return Status();
    }
    KVSTORE_CO_TRY(const security::AuthoritiesRecord record, authorities_in(*view));
    const Authority* const signer = tls.find_signer();
    const Bytes holds = signer != nullptr ? signer->id() : Bytes();
    const Bytes noted = find_holder(*view, parts_.self).value_or(security::HolderRecord()).holds;
    const bool is_current = !record.all.empty() && record == tls.memory().authorities;
    const bool is_noted =
        holds == noted || (holds.empty() && noted == security::HolderRecord::kLost);
    if (is_current && !is_noted && tls.is_saved()) {
        security::HolderRecord holder;
        holder.holds = holds.empty() ? Bytes(security::HolderRecord::kLost) : holds;
        metadata::Transaction changes(view->rows);
        store_holder(changes, parts_.self, holder);
        co_return co_await write(std::move(changes), in(kAuthorityTimeout));
    }
    if (record.all.empty() || !is_held(*view, record.all.back().id())) {
        if (parts_.transport != nullptr && !parts_.store.is_leader()) {
            co_return Status();
        }
        co_return co_await repair_authorities();
    }
    if (is_current && holds != record.all.back().id()) {
        co_return co_await fetch_keys(view, record.all.back());
    }
    co_return Status();
}

// There is no authority yet, or no member has the keys of the newest: its maker has left too early.
async::Task<Status> CertificateKeeper::repair_authorities() {
    const security::TlsStatus seen = co_await status();
    for (const security::NodeTlsStatus& node : seen.nodes) {
        if (node.report && node.report->source == CertificateSource::kOperator) {
            co_return Status(
                Code::kConflict,
                "node " + node.name +
                    " has tls.cert, so the cluster issues no certificates; give every node one");
        }
    }
    KVSTORE_CO_TRY(const View view, co_await read_newest(in(kAuthorityTimeout)));
    KVSTORE_CO_TRY(security::AuthoritiesRecord record, authorities_in(*view));
    if (!record.all.empty() && is_held(*view, record.all.back().id())) {
        co_return Status();
    }
    metadata::Transaction changes(view->rows);
    if (record.all.size() > 1) {
        record.all.pop_back();
    } else {
        KVSTORE_CO_TRY(Authority made, co_await make_authority(std::nullopt));
        for (const Member& member : members(*view)) {
            security::HolderRecord holder;
            holder.holds = member.id == parts_.self ? made.id() : Bytes();
            store_holder(changes, member.id, holder);
        }
        record.all = {std::move(made)};
    }
    ++record.generation;
    changes.set(security::kAuthoritiesKey, security::encode_authorities(record));
    co_return co_await write(std::move(changes), in(kAuthorityTimeout));
}

// Its keys are on the disk before any row names it.
async::Task<Result<Authority>> CertificateKeeper::make_authority(
    std::optional<crypto::Identity> before) {
    // Clients that trust several authorities tell them apart by their names.
    const std::string mark = std::to_string(parts_.env.entropy.next() % 1'000'000'000);
    crypto::CertificateOrder order{.kind = crypto::CertificateKind::kAuthority,
                                   .name = "kvstore users " + mark,
                                   .now_ms = parts_.tls.now_ms(),
                                   .lifetime_ms = kAuthorityMs};
    KVSTORE_CO_TRY(const crypto::Identity clients,
                   crypto::make_identity(order, /*issuer=*/nullptr));
    order.name = "kvstore nodes " + mark;
    KVSTORE_CO_TRY(const crypto::Identity nodes, crypto::make_identity(order, /*issuer=*/nullptr));
    Authority made{.nodes = nodes.certificates, .clients = clients.certificates, .bridge = {}};
    if (before) {
        KVSTORE_CO_TRY(const std::string public_key, crypto::public_key_of(nodes.key));
        KVSTORE_CO_TRY(made.bridge, crypto::issue_certificate(order, public_key, *before));
    }
    parts_.tls.add_keys({.id = made.id(), .nodes = nodes.key, .clients = clients.key});
    KVSTORE_CO_TRY_OK(co_await parts_.tls.save());
    co_return made;
}

// ---- passing the keys on ----

async::Task<Status> CertificateKeeper::fetch_keys(View view, Authority authority) {
    NodeTls& tls = parts_.tls;
    Status failure(Code::kUnavailable, "no member that has the keys of the CA responds");
    const std::vector<rpc::PeerStatus> peers =
        parts_.transport != nullptr ? parts_.transport->peers() : std::vector<rpc::PeerStatus>();
    for (const rpc::PeerStatus& peer : peers) {
        const auto holder = find_holder(*view, peer.id);
        if (!holder || holder->holds != authority.id() || worker_.is_stopping()) {
            continue;
        }
        if (tls.find_signer() == nullptr && tls.report().expires_at_ms <= tls.now_ms()) {
            failure = co_await claim_certificate(peer.id);
            if (!failure.ok()) {
                continue;
            }
        }
        // On a connection of its own, since that for messages may still be plain.
        const auto answered = co_await parts_.transport->call_address(
            peer.address, wire::kAuthorityKeysTopic, authority.id(), in(kAuthorityTimeout));
        auto keys = answered.ok() ? security::decode_authority_keys(answered->bytes)
                                  : Result<security::AuthorityKeys>(answered.status());
        failure = keys.status();
        if (failure.ok()) {
            failure =
                crypto::check_key_matches({.certificates = authority.nodes, .key = keys->nodes});
        }
        if (failure.ok()) {
            keys->id = authority.id();
            tls.add_keys(*std::move(keys));
            wake_up_.notify();
            co_return co_await tls.save();
        }
    }
    co_return failure;
}

async::Task<Status> CertificateKeeper::claim_certificate(NodeId holder) {
    crypto::Identity identity;
    identity.key = parts_.tls.claim_key();
    KVSTORE_CO_TRY_OK(co_await parts_.tls.save());
    KVSTORE_CO_TRY(const std::string public_key, crypto::public_key_of(identity.key));
    Bytes request = static_cast<char>(Call::kClaim) + public_key;
    auto answered = co_await parts_.transport->call(
        holder, wire::kCertificateTopic, std::move(request), in(2 * kAuthorityTimeout));
    KVSTORE_CO_TRY(const rpc::Received answer, std::move(answered));
    KVSTORE_CO_TRY(identity.certificates, crypto::read_certificates(answer.bytes));
    KVSTORE_CO_TRY_OK(crypto::check_key_matches(identity));
    parts_.tls.set_pending(std::move(identity));
    co_return Status();
}

// The caller is not proven. So this works for one key of a node that was a member before there were
// certificates, and the real node says loudly if another was quicker.
async::Task<Result<Bytes>> CertificateKeeper::grant_claim(Member member, Bytes public_key) {
    const async::Deadline deadline = in(kAuthorityTimeout);
    KVSTORE_CO_TRY(const View view, co_await read_newest(deadline));
    KVSTORE_CO_TRY(std::string certificate, sign_invitation(member.name, public_key));
    std::optional<security::HolderRecord> holder = find_holder(*view, member.id);
    const Bytes claim = crypto::sha256(public_key);
    if (!holder || !holder->holds.empty() || (!holder->claim.empty() && holder->claim != claim)) {
        co_return Status(
            Code::kUnauthenticated,
            "the first certificate of node " + member.name +
                " can no longer be issued; start it with a token from `kvstore node invite " +
                member.name +
                "`. If it never lost its file 'tls', another process may have impersonated it: "
                "then run `kvstore cert rotate --ca` too");
    }
    holder->claim = claim;
    metadata::Transaction changes(view->rows);
    store_holder(changes, member.id, *holder);
    KVSTORE_CO_TRY_OK(co_await parts_.store.commit(std::move(changes), deadline));
    co_return certificate;
}

// ---- what operators ask ----

Result<const Authority*> CertificateKeeper::find_newest_signer() const {
    const NodeTls& tls = parts_.tls;
    if (tls.report().source == CertificateSource::kOperator) {
        return Status(Code::kConflict,
                      "this node has tls.cert, so certificates come from your own CA; a node "
                      "reloads its files when they change");
    }
    if (tls.memory().stage.stage == security::Stage::kOpen) {
        return Status(Code::kConflict,
                      "the cluster has no CA; `kvstore security enable` creates one");
    }
    const Authority* const signer = tls.find_signer();
    if (signer == nullptr || signer != &tls.memory().authorities.all.back()) {
        return Status(Code::kUnavailable, "this node does not have the keys of the CA yet");
    }
    return signer;
}

Result<std::string> CertificateKeeper::sign_user(const std::string& name,
                                                 const std::string& public_key,
                                                 std::uint64_t lifetime_ms) {
    KVSTORE_TRY(const Authority* const signer, find_newest_signer());
    if (lifetime_ms == 0 || lifetime_ms > kAuthorityMs) {
        return Status(Code::kInvalidArgument,
                      "a certificate's validity must be between 1s and 3650d");
    }
    return crypto::issue_certificate(
        {.name = name, .now_ms = parts_.tls.now_ms(), .lifetime_ms = lifetime_ms},
        public_key,
        {.certificates = signer->clients, .key = parts_.tls.find_keys(signer->id())->clients});
}

Result<std::string> CertificateKeeper::sign_invitation(const std::string& name,
                                                       const std::string& public_key) {
    KVSTORE_TRY(const Authority* const signer, find_newest_signer());
    return crypto::issue_certificate({.kind = crypto::CertificateKind::kNode,
                                      .name = name,
                                      .now_ms = parts_.tls.now_ms(),
                                      .lifetime_ms = kHourMs},
                                     public_key,
                                     parts_.tls.node_issuer(*signer));
}

Status CertificateKeeper::check_may_rotate(Rotation rotation,
                                           const cluster::ClusterView& view) const {
    KVSTORE_TRY(const Authority* const signer, find_newest_signer());
    const bool is_rotating = parts_.tls.memory().authorities.all.size() > 1;
    if (rotation == Rotation::kAuthority && is_rotating) {
        return {Code::kConflict,
                "the last rotation is not finished; `kvstore cert rotate --finish` completes it"};
    }
    if (rotation == Rotation::kFinish && !is_rotating) {
        return {Code::kConflict,
                "no rotation is in progress; `kvstore cert rotate --ca` starts one"};
    }
    for (const Member& member : members(view)) {
        const auto holder = find_holder(view, member.id);
        if (rotation == Rotation::kFinish && (!holder || holder->holds != signer->id())) {
            return {Code::kConflict,
                    "node " + member.name +
                        " has no certificate from the new CA yet, and would be locked out; start "
                        "it, or remove it from the cluster"};
        }
    }
    return {};
}

async::Task<Status> CertificateKeeper::rotate(Rotation rotation, async::Deadline deadline) {
    KVSTORE_CO_TRY(const View view, co_await read_newest(deadline));
    KVSTORE_CO_TRY_OK(check_may_rotate(rotation, *view));
    security::AuthoritiesRecord record = parts_.tls.memory().authorities;
    metadata::Transaction changes(view->rows);
    if (rotation == Rotation::kAuthority) {
        crypto::Identity before = parts_.tls.node_issuer(record.all.back());
        KVSTORE_CO_TRY(Authority made, co_await make_authority(std::move(before)));
        store_holder(changes, parts_.self, {.holds = made.id(), .claim = {}});
        record.all.push_back(std::move(made));
    } else if (rotation == Rotation::kFinish) {
        record.all.erase(record.all.begin());
        record.all.back().bridge.clear();
    }
    ++record.generation;
    changes.set(security::kAuthoritiesKey, security::encode_authorities(record));
    co_return co_await write(std::move(changes), deadline);
}

}  // namespace kvstore::server
