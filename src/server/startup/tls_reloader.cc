#include "server/startup/tls_reloader.h"

#include <atomic>
#include <chrono>
#include <csignal>
#include <utility>

#include "base/log.h"
#include "posix/path_facts.h"
#include "server/startup/tls_files.h"

namespace kvstore::server {
namespace {

constexpr Duration kTlsCheckInterval = std::chrono::seconds(1);
constexpr Duration kTlsRetryInterval = std::chrono::seconds(10);

// Returns: nullopt if one of the files is a pipe or a device, which cannot be read again.
std::optional<std::string> load_tls_stamp(const config::TlsSettings& settings) {
    std::string stamp;
    for (const auto* const path :
         {&settings.cert, &settings.key, &settings.ca, &settings.client_ca}) {
        const std::optional<std::string> own = posix::load_file_stamp(*path);
        if (!own) {
            return std::nullopt;
        }
        stamp += *own + ";";
    }
    return stamp;
}

std::atomic<bool>& has_come_early() {
    static constinit std::atomic<bool> flag = false;
    return flag;
}

}  // namespace

TlsReloader::TlsReloader(env::Env& env, const NodeOptions& config, NodeTls& tls)
    : env_(env), settings_(config.tls), tls_(tls), in_use_(config.certificates), worker_(env) {
    if (settings_.names_files()) {
        worker_.spawn(run());
    }
}

void TlsReloader::request() {
    is_requested_ = true;
    worker_.wake();
}

async::Task<void> TlsReloader::run() {
    while (true) {
        const bool goes_on = co_await worker_.wait(kTlsCheckInterval);
        if (!goes_on) {
            break;
        }
        const bool is_requested = std::exchange(is_requested_, false);
        const bool is_due = co_await check_is_due();
        if (is_requested || is_due) {
            co_await reload(is_requested);
        }
    }
}

// The first stable stamp counts as a change, since the files may have changed during the start.
async::Task<bool> TlsReloader::check_is_due() {
    std::optional<std::string> stamp;
    const auto load = [this, &stamp] {
        stamp = load_tls_stamp(settings_);
    };
    co_await env_.disk.run_blocking(load);
    if (std::exchange(seen_stamp_, stamp) != stamp || !stamp) {
        co_return false;
    }
    const bool has_changed = std::exchange(read_stamp_, *stamp) != *stamp;
    // A certificate that is not valid yet becomes usable without a change of its file.
    co_return has_changed || (!failure_.ok() && env_.clock.now() >= retry_at_);
}

async::Task<void> TlsReloader::reload(bool is_requested) {
    Result<OperatorCertificates> loaded = OperatorCertificates();
    const auto load = [this, &loaded] {
        loaded = load_operator_certificates(settings_);
    };
    co_await env_.disk.run_blocking(load);
    if (!is_requested && loaded.ok() && *loaded == in_use_) {
        failure_ = Status();
        co_return;
    }
    const Status before =
        std::exchange(failure_, loaded.ok() ? tls_.reload(*loaded) : loaded.status());
    retry_at_ = env_.clock.now() + kTlsRetryInterval;
    if (failure_.ok()) {
        in_use_ = *std::move(loaded);
        log_info("reloaded the TLS files");
    } else if (is_requested || before.to_string() != failure_.to_string()) {
        log_error("cannot reload the TLS files; the old certificates stay in use",
                  {{"reason", failure_.message()}});
    }
}

void defer_hang_up(const config::TlsSettings& settings) {
    if (settings.names_files()) {
        static_cast<void>(std::signal(SIGHUP, [](int /*number*/) { has_come_early() = true; }));
    }
}

void TlsReloader::handle_hang_up(posix::Runtime& runtime) {
    if (settings_.names_files()) {
        static_cast<void>(runtime.on_signal(SIGHUP, [this] { request(); }));
        if (has_come_early()) {
            static_cast<void>(std::raise(SIGHUP));
        }
    } else if (std::signal(SIGHUP, SIG_IGN) != SIG_IGN) {
        static_cast<void>(runtime.on_signal(SIGHUP, [&runtime] { runtime.stop(); }));
    }
}

}  // namespace kvstore::server
