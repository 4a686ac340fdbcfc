// One blocking connection to an LDAP server.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "ldap/accounts.h"
#include "ldap/settings.h"

struct ldap;  // NOLINT(readability-identifier-naming): libldap's handle

namespace kvstore::ldap {

// What ends a wait for the server.
struct Limits {
    const std::atomic<bool>* is_stopping = nullptr;
    std::chrono::steady_clock::time_point deadline{};
    std::size_t bytes_left = 0;
    bool has_timed_out = false;
};

// The calls are listed in the order of their use. Each fails with kUnavailable and a message that
// says what to check, and the connection is of no use afterwards.
//
// Lifetime  The arguments of the constructor outlive it.
// Runs on   One thread, which it blocks.
class Connection final : public Searcher {
public:
    // `is_stopping` may be null.
    Connection(const Settings& settings,
               const Server& server,
               const std::atomic<bool>* is_stopping);
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    ~Connection();

    // Gives all following calls together one `timeout`. The constructor does so too.
    void restart_timeout();

    // Resolving the host name is the only wait that the timeout cannot end.
    Status connect();
    [[nodiscard]] bool uses_tls() const { return server_.is_ldaps || settings_.uses_start_tls; }
    // Verifies the certificate and its host name. Does nothing unless uses_tls().
    Status start_tls();
    // Errors: also kUnauthenticated: the server refuses the password.
    Status bind_as_service(const Bytes& password);
    Result<std::vector<Entry>> search(const Search& search) override;
    // Returns: whether the server accepts the password. An empty one is wrong, and is not sent.
    Result<bool> bind(const std::string& dn, const Bytes& password);

private:
    // Returns: the result code if the server accepts or refuses the login.
    Result<int> send_bind(const std::string& dn, const Bytes& password);
    [[nodiscard]] std::string diagnostic() const;
    [[nodiscard]] Status failure(const std::string& step, int code, std::string advice) const;

    const Settings& settings_;
    const Server& server_;
    Limits limits_;
    ::ldap* handle_ = nullptr;
};

}  // namespace kvstore::ldap
