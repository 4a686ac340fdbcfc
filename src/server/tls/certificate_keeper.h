// Keeps the certificates of a node in order: makes the cluster's authorities or fetches their keys,
// changes the links to other nodes over, and does what operators ask. docs/internals/tls.md has
// the steps, and what they protect against.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/sync.h"
#include "async/task.h"
#include "cluster/directory.h"
#include "env/env.h"
#include "env/worker.h"
#include "metadata/store.h"
#include "rpc/link_control.h"
#include "rpc/streamless_service.h"
#include "security/certificate_office.h"
#include "server/tls/node_tls.h"

namespace kvstore::server {

// Lifetime  Owned by the node. stop() before the store stops; the transport stops before its end.
// Runs on   The main core.
class CertificateKeeper final : public security::CertificateOffice {
public:
    struct Parts {
        env::Env& env;
        NodeTls& tls;
        metadata::Store& store;
        NodeId self;
        std::string name;
        // Both are null on a node that is alone.
        cluster::Directory* directory = nullptr;
        rpc::Transport* transport = nullptr;
    };
    explicit CertificateKeeper(Parts parts);
    CertificateKeeper(const CertificateKeeper&) = delete;
    CertificateKeeper& operator=(const CertificateKeeper&) = delete;
    virtual ~CertificateKeeper() = default;

    void start();
    async::Task<void> stop() { return worker_.stop(); }

    async::Task<security::TlsStatus> status() override;
    async::Task<security::TlsStatus> settled_status(async::Deadline deadline) override;
    Result<std::string> sign_user(const std::string& name,
                                  const std::string& public_key,
                                  std::uint64_t lifetime_ms) override;
    Result<std::string> sign_invitation(const std::string& name,
                                        const std::string& public_key) override;
    async::Task<Status> rotate(security::Rotation rotation, async::Deadline deadline) override;

private:
    using View = std::shared_ptr<const cluster::ClusterView>;

    // The first byte of a call on wire::kCertificateTopic.
    enum class Call : std::uint8_t {
        kReport = 1,  // answer: a security::TlsReport
        kClaim = 2,   // a public key; answer: a certificate for the caller, for an hour
        kRenew = 3,   // the caller wants a new connection from this node
    };

    struct Member {
        NodeId id;
        std::string name;
    };

    // Passes the calls on one topic to the keeper.
    class Desk final : public rpc::StreamlessService {
    public:
        Desk(CertificateKeeper& keeper, rpc::Topic topic)
            : StreamlessService("the certificate service accepts no streams"),
              keeper_(keeper),
              topic_(topic) {}

        void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;

    private:
        CertificateKeeper& keeper_;
        const rpc::Topic topic_;
    };

    // ---- certificate_keeper.cc: the loop, the links, and the calls of other nodes ----
    void on_view(const cluster::ClusterView& view);
    void wake();
    async::Task<void> run();
    async::Task<void> save();
    void note_trouble(const Status& trouble);
    async::Task<void> keep_links();
    void end_plain_links();
    void end_distrusted_links(const std::vector<Member>& all);
    async::Task<void> ask_to_renew(NodeId peer);
    async::Task<void> ask_for_report(NodeId peer, std::optional<security::TlsReport>* report);
    [[nodiscard]] security::TlsReport own_report() const;
    [[nodiscard]] std::vector<Member> members(const cluster::ClusterView& view) const;
    async::Task<void> serve(rpc::Topic topic, NodeId from, Bytes request, rpc::Responder responder);
    async::Task<Result<Bytes>> answer(rpc::Topic topic, NodeId from, Bytes request);
    [[nodiscard]] async::Deadline in(Duration span) const;

    // ---- certificate_keeper_authorities.cc ----
    async::Task<Status> keep_authorities();
    async::Task<Result<View>> read_newest(async::Deadline deadline);
    async::Task<Status> write(metadata::Transaction changes, async::Deadline deadline);
    async::Task<Status> repair_authorities();
    async::Task<Result<security::Authority>> make_authority(std::optional<crypto::Identity> before);
    async::Task<Status> fetch_keys(View view, security::Authority authority);
    async::Task<Status> claim_certificate(NodeId holder);
    async::Task<Result<Bytes>> grant_claim(Member member, Bytes public_key);
    Result<const security::Authority*> find_newest_signer() const;
    [[nodiscard]] bool is_held(const cluster::ClusterView& view, ByteView id) const;
    Status check_may_rotate(security::Rotation rotation, const cluster::ClusterView& view) const;

    Parts parts_;
    cluster::Directory own_directory_;  // of a node that is alone
    cluster::Directory& directory_;
    Desk desk_;
    Desk key_desk_;
    env::Signal wake_up_;
    env::Worker worker_;
    bool is_running_ = false;
    bool is_saving_ = false;
    std::size_t trouble_count_ = 0;                 // rounds that have failed in a row
    std::map<NodeId, MonotonicTime> renew_before_;  // an older link to the node is replaced
    std::optional<MonotonicTime> complete_since_;   // no member has been awaited
    // Of NodeTls::distrusted_at(): the last that was dealt with, and when peers were told of it.
    std::optional<MonotonicTime> distrust_done_;
    std::optional<MonotonicTime> distrust_told_at_;
};

// Nullopt: there is none, or it cannot be read.
[[nodiscard]] std::optional<security::HolderRecord> find_holder(const cluster::ClusterView& view,
                                                                NodeId node);

}  // namespace kvstore::server
