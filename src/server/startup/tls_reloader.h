// Puts a server's renewed certificate files into use.
#pragma once

#include <optional>
#include <string>

#include "async/sync.h"
#include "async/task.h"
#include "env/env.h"
#include "env/worker.h"
#include "posix/runtime.h"
#include "server/options.h"
#include "server/tls/node_tls.h"

namespace kvstore::server {

// Checks the files every second, and reads them once a change has been stable for one check. So it
// is unlikely to read files that are half replaced. Files that are refused are retried.
//
// Lifetime  stop() before the node stops.
// Runs on   The main core.
class TlsReloader {
public:
    // Does nothing if `config` names no files. Requires: `config` outlives this.
    TlsReloader(env::Env& env, const NodeOptions& config, NodeTls& tls);

    // Makes SIGHUP reload the files. A server without files stops instead, as when its terminal is
    // closed, unless it runs under nohup.
    // Requires: `runtime` runs no turn after this is destroyed.
    void handle_hang_up(posix::Runtime& runtime);
    async::Task<void> stop() { return worker_.stop(); }

private:
    // Reads the files at once, even if they look unchanged.
    void request();
    async::Task<void> run();
    async::Task<bool> check_is_due();
    async::Task<void> reload(bool is_requested);

    env::Env& env_;
    const config::TlsSettings& settings_;
    NodeTls& tls_;
    OperatorCertificates in_use_;
    std::optional<std::string> seen_stamp_;  // of the files at the last check
    std::string read_stamp_;                 // of the files when they were last found due
    Status failure_;                         // of the last reload
    MonotonicTime retry_at_;
    bool is_requested_ = false;
    env::Worker worker_;
};

// Keeps a SIGHUP for handle_hang_up(): a tool that renews certificates may send it during the start.
void defer_hang_up(const config::TlsSettings& settings);

}  // namespace kvstore::server
