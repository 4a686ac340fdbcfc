// A certificate authority for tests.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "crypto/certificate.h"
#include "crypto/tls.h"

namespace kvstore::crypto::testing {

inline constexpr std::uint64_t kDayMs = 86'400'000;

class TestAuthority {
public:
    explicit TestAuthority(std::uint64_t now_ms, std::string name = "test authority")
        : now_ms_(now_ms) {
        const CertificateOrder order{.kind = CertificateKind::kAuthority,
                                     .name = std::move(name),
                                     .now_ms = now_ms,
                                     .lifetime_ms = 100 * kDayMs};
        own_ = *make_identity(order, /*issuer=*/nullptr);
    }

    [[nodiscard]] const Identity& own() const { return own_; }

    // Valid for a day. A node is also the host of its name.
    [[nodiscard]] Identity make(CertificateKind kind, const std::string& name) const {
        CertificateOrder order{
            .kind = kind, .name = name, .now_ms = now_ms_, .lifetime_ms = kDayMs};
        if (kind == CertificateKind::kNode) {
            order.hosts = {name, "127.0.0.1"};
        }
        return *make_identity(order, &own_);
    }

    // Trusts this authority alone.
    [[nodiscard]] std::shared_ptr<const TlsContext> context(Counterpart counterpart,
                                                            Identity identity = {}) const {
        return *TlsContext::make({.counterpart = counterpart,
                                  .identity = std::move(identity),
                                  .authorities = own_.certificates});
    }

private:
    std::uint64_t now_ms_;
    Identity own_;
};

}  // namespace kvstore::crypto::testing
