#include "cli/hang_up.h"

#include <atomic>
#include <csignal>
#include <utility>

#include "base/log.h"
#include "cli/tls_files.h"

namespace kvstore::cli {
namespace {

std::atomic<bool>& has_come_early() {
    static constinit std::atomic<bool> flag = false;
    return flag;
}

}  // namespace

void HangUp::defer_until_ready(const server::TlsSettings& settings) {
    if (settings.names_files()) {
        static_cast<void>(std::signal(SIGHUP, [](int /*number*/) { has_come_early() = true; }));
    }
}

HangUp::HangUp(posix::Runtime& runtime, const server::TlsSettings& settings, server::NodeTls& tls)
    : env_(runtime.env()), settings_(settings), tls_(tls), gate_(env_.scheduler) {
    if (settings.names_files()) {
        static_cast<void>(runtime.on_signal(SIGHUP, [this] {
            is_asked_ = true;
            if (gate_.count() == 0) {
                gate_.spawn(reload());
            }
        }));
        if (has_come_early()) {
            static_cast<void>(std::raise(SIGHUP));
        }
    } else if (std::signal(SIGHUP, SIG_IGN) != SIG_IGN) {
        static_cast<void>(runtime.on_signal(SIGHUP, [&runtime] { runtime.stop(); }));
    }
}

async::Task<void> HangUp::reload() {
    while (std::exchange(is_asked_, false)) {
        Result<server::OperatorCertificates> loaded = server::OperatorCertificates();
        const auto load = [this, &loaded] {
            loaded = load_operator_certificates(settings_);
        };
        co_await env_.disk.run_blocking(load);
        const Status taken = loaded.ok() ? tls_.reload(*std::move(loaded)) : loaded.status();
        if (taken.ok()) {
            log_info("the files for TLS were read again");
        } else {
            log_error("the files for TLS cannot be used, so the old certificates stay",
                      {{"reason", taken.message()}});
        }
    }
}

}  // namespace kvstore::cli
