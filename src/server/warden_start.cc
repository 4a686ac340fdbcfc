#include "server/warden_start.h"

#include <chrono>
#include <string>
#include <utility>

#include "http/client.h"
#include "security/policy_file.h"
#include "server/advertised.h"
#include "server/security_settings.h"

namespace kvstore::server {
namespace {

async::Task<Result<Bytes>> fetch_token_keys(env::Env* env, const Config* config) {
    KVSTORE_CO_TRY(const KeysPlace place, parse_keys_place(config->token_keys));
    if (place.server.host.empty()) {
        Result<Bytes> text = Status(Code::kUnimplemented, "this program reads no file of keys");
        const auto read = [&] {
            text = config->read_file(place.path);
        };
        if (config->read_file != nullptr) {
            co_await env->disk.run_blocking(read);
        }
        co_return text;
    }
    http::Client client(*env, place.server, {.body_bytes_max = 1U << 20U});
    const http::ClientRequest request{.target = place.path};
    const auto deadline = async::Deadline::after(env->clock.now(), std::chrono::seconds(5));
    KVSTORE_CO_TRY(http::Response answer, co_await client.request(request, deadline));
    if (answer.status != 200) {
        co_return Status(Code::kUnavailable, "HTTP status " + std::to_string(answer.status));
    }
    co_return std::move(answer.body);
}

}  // namespace

async::Task<Result<std::unique_ptr<kv::Warden>>> start_warden(kv::Kv* kv,
                                                              const Config* config,
                                                              env::Address http) {
    const std::string repair = "; put the file `policy` of a backup or of another node there";
    Result<security::Policy> saved = co_await security::read_policy_file(&kv->env().disk);
    if (!saved.ok()) {
        co_return Status(saved.status().code(), std::string(saved.status().message()) + repair);
    }
    if (config->is_secured && saved->stage.stage != security::Stage::kRequired) {
        co_return Status(Code::kCorruption,
                         "the data directory is secured, and its access rules are gone" + repair);
    }
    kv::WardenOptions options{.settings = config->security, .saved = *std::move(saved)};
    options.owner_address = {.host = is_any_interface(http) ? "127.0.0.1" : http.host,
                             .port = http.port};
    if (!config->tokens.issuer.empty()) {
        options.tokens.rules = config->tokens;
        options.tokens.fetch_keys = [env = &kv->env(), config] {
            return fetch_token_keys(env, config);
        };
    }
    auto warden = std::make_unique<kv::Warden>(*kv, std::move(options));
    co_await warden->start();
    co_return warden;
}

}  // namespace kvstore::server
