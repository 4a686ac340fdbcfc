// The directory as a node uses it: up to 16 threads, a bounded queue, and failover between servers.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "env/env.h"
#include "ldap/connection.h"
#include "metrics/registry.h"
#include "security/ldap/directory.h"

namespace kvstore::ldap {

// Reads security.ldap.bind_password_file. May block, and runs on any thread.
using PasswordReader = Result<std::string> (*)(const std::string& path);

// Requests go to the server that answered last, and then to the others in order.
//
// Lifetime  `env` outlives it. No call is under way when it is destroyed.
// Runs on   The core of `env`. The threads start with the first request.
// Never     sends a user's password to a second server, since each try may count towards a lockout.
class Pool final : public security::LdapDirectory {
public:
    // Requires: settle() has accepted `settings`, or no request is made.
    Pool(env::Env& env, const Settings& settings, PasswordReader read_password);
    Pool(const Pool&) = delete;
    Pool& operator=(const Pool&) = delete;
    ~Pool() override;

    async::Task<Result<security::LdapAccount>> find(std::string name) override;
    async::Task<Result<bool>> check_password(std::string dn, Bytes password) override;
    void begin_stop() override;

    [[nodiscard]] metrics::Registration add_metric(metrics::Registry& registry);

private:
    struct Job;
    struct Shared;
    class Worker;

    // Returns: ok if a thread has finished the job. Only then may its results be read.
    async::Task<Status> run(std::shared_ptr<Job> job);

    env::Env& env_;
    std::shared_ptr<Shared> shared_;
    std::vector<std::thread> threads_;
    std::set<std::shared_ptr<Job>> waiting_;
};

}  // namespace kvstore::ldap
