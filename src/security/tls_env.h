// An env like another one, with a TlsNetwork on every core. A program that is built on it can move
// TLS connections between its cores without knowing of them.
#pragma once

#include <memory>
#include <vector>

#include "crypto/tls.h"
#include "env/env.h"
#include "security/tls_network.h"

namespace kvstore::security {

// Lifetime  Outlives everything built on env(), and ends before the inner env.
// Runs on   The core of the inner env, but where said.
class TlsEnv {
public:
    explicit TlsEnv(env::Env& inner,
                    const std::shared_ptr<const crypto::TlsContext>& context = nullptr,
                    const std::shared_ptr<TlsCounts>& counts = nullptr);
    TlsEnv(const TlsEnv&) = delete;
    TlsEnv& operator=(const TlsEnv&) = delete;
    ~TlsEnv();

    [[nodiscard]] env::Env& env() const;
    // Any core may ask, but only `core` may use the result.
    [[nodiscard]] TlsNetwork& network(env::CoreId core) const;

    // Reaches the other cores before whatever this one posts to them later.
    // Requires: they run that before this object ends (env::wait_for_all_cores()).
    void set_context(const std::shared_ptr<const crypto::TlsContext>& context);

private:
    class Core;

    env::Env& inner_;
    std::vector<std::unique_ptr<Core>> cores_;
};

}  // namespace kvstore::security
