// Keeps a copy of all keys as Kubernetes does: a list in pages, and then a watch that it resumes.
//
// Each revision must come once, whole and in order, with the records that it replaces. A progress
// response must follow all events up to its revision. The copy must equal a list at its revision.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "simulation/internal/etcd/client.h"

namespace kvstore::simulation::internal::etcd {

// Lifetime  Of one run.
// Runs on   The clients' machine.
class Watcher {
public:
    explicit Watcher(Shared& shared) : shared_(shared), client_(shared) {}

    // Until the clients stop.
    async::Task<void> run();
    // Until its copy was found equal to a list at `revision` or later.
    async::Task<void> catch_up(std::int64_t revision);

private:
    struct Copy {
        std::int64_t revision = 0;       // 0: the keys must be listed
        std::map<Bytes, Bytes> records;  // encoded
    };

    async::Task<void> run_once();
    // At the newest revision for 0. Nullopt: a call failed.
    async::Task<std::optional<Copy>> list(std::int64_t revision);
    async::Task<void> follow();
    // `minimum` is a revision that a client had seen before the stream began.
    void check_response(const pb::WatchResponse& response, std::int64_t minimum);
    void apply(const mvccpb::Event& event);
    void fail(const std::string& what);

    Shared& shared_;
    Client client_;
    Copy copy_;
    std::int64_t compared_ = 0;
};

}  // namespace kvstore::simulation::internal::etcd
