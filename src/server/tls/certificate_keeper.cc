#include "server/tls/certificate_keeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/log.h"
#include "crypto/digest.h"
#include "wire/topics.h"

namespace kvstore::server {
namespace {

constexpr Duration kKeeperPauseMin = std::chrono::milliseconds(20);
constexpr Duration kKeeperPauseMax = std::chrono::seconds(1);
constexpr Duration kReportTimeout = std::chrono::seconds(1);
// For peers to replace their links before those that a distrusted authority may have proven end.
constexpr Duration kRenewalTimeout = std::chrono::seconds(5);

}  // namespace

std::optional<security::HolderRecord> find_holder(const cluster::ClusterView& view, NodeId node) {
    auto holder =
        security::decode_holder(view.rows.find(security::holder_key(node)).value_or(Bytes()));
    return holder.ok() ? std::optional(*std::move(holder)) : std::nullopt;
}

CertificateKeeper::CertificateKeeper(Parts parts)
    : parts_(std::move(parts)),
      directory_(parts_.directory != nullptr ? *parts_.directory : own_directory_),
      desk_(*this, wire::kCertificateTopic),
      key_desk_(*this, wire::kAuthorityKeysTopic),
      wake_up_(parts_.env),
      worker_(parts_.env) {}

void CertificateKeeper::start() {
    if (parts_.transport != nullptr) {
        rpc::link_control(*parts_.transport).serve_only_with_tls(wire::kAuthorityKeysTopic);
        parts_.transport->add_service(wire::kAuthorityKeysTopic, &key_desk_);
        parts_.transport->add_service(wire::kCertificateTopic, &desk_);
    }
    directory_.add_listener([this](const cluster::ClusterView& view) { on_view(view); });
    on_view(*directory_.view());
}

async::Deadline CertificateKeeper::in(Duration span) const {
    return async::Deadline::after(parts_.env.clock.now(), span);
}

// ---- the loop ----

void CertificateKeeper::on_view(const cluster::ClusterView& view) {
    if (worker_.is_stopping()) {
        return;
    }
    parts_.tls.follow(view);
    // The loop may be waiting for another node, and a restart must not find an older stage.
    if (!parts_.tls.is_saved() && !std::exchange(is_saving_, true)) {
        worker_.spawn(save());
    }
    wake();
}

// An open cluster without certificates has nothing to do. A node that is alone is told of no rows.
void CertificateKeeper::wake() {
    const bool has_work = parts_.directory == nullptr || parts_.tls.has_peer_certificate() ||
                          parts_.tls.memory().stage.stage != security::Stage::kOpen;
    if (is_running_) {
        wake_up_.notify();
    } else if (has_work) {
        is_running_ = true;
        worker_.spawn(run());
    }
}

async::Task<void> CertificateKeeper::save() {
    Status saved;
    while (saved.ok() && !parts_.tls.is_saved()) {
        saved = co_await parts_.tls.save();
    }
    is_saving_ = false;
}

async::Task<void> CertificateKeeper::run() {
    co_await async::next_turn(parts_.env.scheduler);  // not from within a listener
    const env::Worker::StopListener on_stop(worker_, [this] { wake_up_.notify(); });
    Duration pause = 2 * kKeeperPauseMin;
    while (!worker_.is_stopping()) {
        if (auto rows = parts_.store.read_local(directory_.version())) {
            static_cast<void>(directory_.update(*std::move(rows)));  // Members logs damage
        }
        parts_.tls.renew_if_due();
        const Status kept = co_await keep_authorities();
        note_trouble(kept);
        co_await keep_links();
        const bool has_news = co_await wake_up_.wait(pause);
        pause = std::min(2 * (has_news ? kKeeperPauseMin : pause), kKeeperPauseMax);
    }
}

// Most troubles pass with the next round.
void CertificateKeeper::note_trouble(const Status& trouble) {
    constexpr std::size_t kQuietRounds = 8;
    constexpr std::size_t kRoundsBetweenWords = 60;
    trouble_count_ = trouble.ok() ? 0 : trouble_count_ + 1;
    if (trouble_count_ % kRoundsBetweenWords == kQuietRounds) {
        log_warning("the certificates of this node are not ready yet",
                    {{"reason", trouble.message()}});
    }
}

std::vector<CertificateKeeper::Member> CertificateKeeper::members(
    const cluster::ClusterView& view) const {
    std::vector<Member> all;
    for (const cluster::NodeRecord& node : view.metadata.nodes) {
        if (parts_.transport != nullptr && cluster::is_member(node.state)) {
            all.push_back({.id = node.id, .name = node.name});
        }
    }
    if (std::ranges::find(all, parts_.self, &Member::id) == all.end()) {
        all.push_back({.id = parts_.self, .name = parts_.name});
    }
    return all;
}

// ---- links ----

async::Task<void> CertificateKeeper::keep_links() {
    if (parts_.transport == nullptr || !parts_.tls.has_peer_certificate()) {
        co_return;
    }
    rpc::LinkControl& control = rpc::link_control(*parts_.transport);
    end_plain_links();
    const std::vector<Member> all = members(*directory_.view());
    end_distrusted_links(all);
    const std::vector<rpc::LinkFacts> links = control.links();
    for (const Member& member : all) {
        const auto link = std::ranges::find_if(links, [&member](const rpc::LinkFacts& one) {
            return one.is_current && one.peer == member.id;
        });
        if (member.id == parts_.self || worker_.is_stopping()) {
            continue;
        }
        if (link != links.end() && link->is_tls) {
            if (link->opened_at < std::max(parts_.tls.changed_at(), renew_before_[member.id])) {
                control.renew_link(member.id);
            }
            continue;
        }
        // The question also makes the connection where there was nothing to say yet.
        std::optional<security::TlsReport> report;
        co_await ask_for_report(member.id, &report);
        if (link != links.end() && report && report->source != security::CertificateSource::kNone) {
            control.renew_link(member.id);
        }
    }
}

// Once every member has a certificate, a plain connection that nobody replaces is a stranger's.
void CertificateKeeper::end_plain_links() {
    const MonotonicTime now = parts_.env.clock.now();
    const bool has_everyone = parts_.tls.report().source == security::CertificateSource::kCluster &&
                              parts_.tls.memory().awaited.empty();
    complete_since_ = has_everyone ? std::optional(complete_since_.value_or(now)) : std::nullopt;
    if (parts_.tls.refuses_plain_peers() ||
        (has_everyone && now >= *complete_since_ + 2 * kRenewalTimeout)) {
        rpc::link_control(*parts_.transport)
            .end_links([](const rpc::LinkFacts& link) { return !link.is_tls; },
                       Status(Code::kUnavailable, "nodes use TLS now"));
    }
}

// A connection does not tell which authority proved it, so all of the time before are replaced.
void CertificateKeeper::end_distrusted_links(const std::vector<Member>& all) {
    const std::optional<MonotonicTime> since = parts_.tls.distrusted_at();
    const MonotonicTime now = parts_.env.clock.now();
    if (!distrust_told_at_) {
        // Handshakes that began with the old trust are over by then.
        if (since == distrust_done_ || now < *since + security::TlsNetwork::kHandshakeTimeMax) {
            return;
        }
        distrust_done_ = since;
        distrust_told_at_ = now;
        for (const Member& member : all) {
            renew_before_[member.id] = now;
            worker_.spawn(ask_to_renew(member.id));
        }
    } else if (now >= *distrust_told_at_ + kRenewalTimeout) {
        const auto is_old = [told_at = *distrust_told_at_](const rpc::LinkFacts& link) {
            return link.is_tls && link.opened_at < told_at;
        };
        rpc::link_control(*parts_.transport)
            .end_links(is_old, Status(Code::kUnavailable, "a CA is no longer trusted"));
        distrust_told_at_.reset();
    }
}

async::Task<void> CertificateKeeper::ask_to_renew(NodeId peer) {
    Bytes request(1, static_cast<char>(Call::kRenew));
    // A peer that does not hear it loses its connection, and makes a new one.
    static_cast<void>(co_await parts_.transport->call(
        peer, wire::kCertificateTopic, std::move(request), in(kReportTimeout)));
}

// ---- reports ----

security::TlsReport CertificateKeeper::own_report() const {
    security::TlsReport report = parts_.tls.report();
    if (report.source == security::CertificateSource::kCluster && !parts_.tls.is_saved()) {
        report.generation = 0;
    }
    if (parts_.transport == nullptr) {
        return report;
    }
    const std::vector<Member> all = members(*directory_.view());
    for (const rpc::LinkFacts& link : rpc::link_control(*parts_.transport).links()) {
        if (link.is_outgoing && std::ranges::find(all, link.peer, &Member::id) != all.end()) {
            report.tls_links += link.is_tls && link.is_current ? 1 : 0;
            report.plain_links += link.is_tls ? 0 : 1;
        }
    }
    return report;
}

async::Task<void> CertificateKeeper::ask_for_report(NodeId peer,
                                                    std::optional<security::TlsReport>* report) {
    Bytes request(1, static_cast<char>(Call::kReport));
    const auto answered = co_await parts_.transport->call(
        peer, wire::kCertificateTopic, std::move(request), in(kReportTimeout));
    if (answered.ok()) {
        if (auto decoded = security::decode_tls_report(answered->bytes); decoded.ok()) {
            *report = *std::move(decoded);
        }
    }
}

async::Task<security::TlsStatus> CertificateKeeper::status() {
    if (auto rows = parts_.store.read_local(directory_.version())) {
        static_cast<void>(directory_.update(*std::move(rows)));
    }
    const View view = directory_.view();
    security::TlsStatus status;
    for (const Member& member : members(*view)) {
        const auto holder = find_holder(*view, member.id);
        status.nodes.push_back(
            {.id = member.id,
             .name = member.name,
             .report = std::nullopt,
             .holds_keys = holder && holder->holds.size() == crypto::kDigestSize});
    }
    for (const cluster::NodeRecord& node : view->metadata.nodes) {
        if (cluster::is_member(node.state)) {
            status.peer_addresses += (status.peer_addresses.empty() ? "" : ",") + node.peer_address;
        }
    }
    status.node_authorities = parts_.tls.node_authorities();
    status.client_authorities = parts_.tls.client_authorities();
    status.generation = parts_.tls.memory().authorities.generation;
    status.is_rotating = parts_.tls.memory().authorities.all.size() > 1;
    async::Gate asking(parts_.env.scheduler);
    for (security::NodeTlsStatus& node : status.nodes) {
        if (node.id == parts_.self) {
            node.report = own_report();
        } else {
            asking.spawn(ask_for_report(node.id, &node.report));
        }
    }
    co_await asking.close();
    co_return status;
}

async::Task<security::TlsStatus> CertificateKeeper::settled_status(async::Deadline deadline) {
    while (true) {
        security::TlsStatus seen = co_await status();
        if (seen.is_settled() || deadline.has_passed(parts_.env.clock.now())) {
            co_return seen;
        }
        co_await parts_.env.clock.sleep(2 * kKeeperPauseMin);
    }
}

// ---- what other nodes ask ----

void CertificateKeeper::Desk::on_call(NodeId from,
                                      rpc::Received request,
                                      rpc::Responder responder) {
    if (keeper_.worker_.is_stopping()) {
        responder.fail(Status(Code::kUnavailable, "the node is stopping"));
        return;
    }
    keeper_.worker_.spawn(keeper_.serve(topic_, from, Bytes(request.bytes), std::move(responder)));
}

async::Task<void> CertificateKeeper::serve(rpc::Topic topic,
                                           NodeId from,
                                           Bytes request,
                                           rpc::Responder responder) {
    const Result<Bytes> answered = co_await answer(topic, from, std::move(request));
    if (answered.ok()) {
        responder.answer(*answered);
    } else {
        responder.fail(answered.status());
    }
}

async::Task<Result<Bytes>> CertificateKeeper::answer(rpc::Topic topic, NodeId from, Bytes request) {
    const std::vector<Member> all = members(*directory_.view());
    const auto member = std::ranges::find(all, from, &Member::id);
    if (member == all.end()) {
        co_return Status(Code::kUnavailable, "the caller is not known as a member here");
    }
    // The transport has checked that the caller's certificate is that of the member.
    if (topic == wire::kAuthorityKeysTopic) {
        const security::AuthorityKeys* const keys = parts_.tls.find_keys(request);
        if (keys == nullptr) {
            co_return Status(Code::kUnavailable, "this node does not have those keys");
        }
        log_info("sending the keys of a CA to a member", {{"node", member->name}});
        co_return security::encode_authority_keys(*keys);
    }
    const auto is_call = [&request](Call call) {
        return request.starts_with(static_cast<char>(call));
    };
    if (is_call(Call::kReport)) {
        co_return security::encode_tls_report(own_report());
    }
    if (is_call(Call::kClaim)) {
        co_return co_await grant_claim(*member, request.substr(1));
    }
    if (is_call(Call::kRenew)) {
        renew_before_[from] = parts_.env.clock.now();
        wake();
        co_return Bytes();
    }
    co_return Status(Code::kUnimplemented, "unknown certificate request");
}

}  // namespace kvstore::server
