#include "server/node/node_store_provider.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "backup/stores/folder_store.h"
#include "backup/stores/s3_store.h"
#include "http/message.h"

namespace kvstore::server {
namespace {

bool is_absolute_path(std::string_view path) {
    constexpr std::size_t kPathBytesMax = 1024;
    return path.starts_with('/') && path.size() <= kPathBytesMax &&
           std::ranges::none_of(path, [](unsigned char c) { return c < ' '; });
}

std::string with_last_slash(const std::string& path) {
    return path.ends_with('/') ? path : path + "/";
}

// Moving or deleting the outer repository would take the inner one with it.
async::Task<Status> check_is_in_no_repository(env::Disk* disk, std::string root) {
    for (std::size_t end = root.find('/'); end != std::string::npos;
         end = root.find('/', end + 1)) {
        const std::string above = root.substr(0, end);
        const Result<bool> has_marker = co_await disk->exists(above + "/repo");
        const Result<bool> has_index = co_await disk->exists(above + "/index");
        if (has_marker.ok() && *has_marker && has_index.ok() && *has_index) {
            co_return Status(Code::kInvalidArgument,
                             "/" + above + " is a repository; choose a directory outside it");
        }
    }
    co_return Status();
}

}  // namespace

Result<KeyLocator> resolve_backup_key(std::string text, const config::BackupKeySettings& settings) {
    // The parser refuses a field that stands twice, so the text cannot replace what is appended.
    const bool has_query = text.contains('?');
    if (text.starts_with("vault:")) {
        if (has_query || settings.vault_addr.empty() || settings.vault_token_file.empty()) {
            return Status(Code::kInvalidArgument,
                          "write vault:MOUNT/NAME, and give the nodes the settings "
                          "backup.vault.addr and backup.vault.token_file");
        }
        text += "?addr=" + http::percent_encode(settings.vault_addr) +
                "&token-file=" + http::percent_encode(settings.vault_token_file);
    } else if (text.starts_with("pkcs11:")) {
        if (has_query || settings.pkcs11_module.empty() || settings.pkcs11_pin_file.empty()) {
            return Status(Code::kInvalidArgument,
                          "write pkcs11:token=LABEL;object=LABEL, and give the nodes the settings "
                          "backup.pkcs11.module and backup.pkcs11.pin_file");
        }
        text += "?module-path=" + http::percent_encode(settings.pkcs11_module) +
                "&pin-source=" + http::percent_encode(settings.pkcs11_pin_file);
    } else if (!text.starts_with("awskms:") &&
               !(text.starts_with("file:") && is_absolute_path(text.substr(text.find(':') + 1)))) {
        return Status(Code::kInvalidArgument,
                      "write the key as file:/ABSOLUTE/PATH, awskms:alias/NAME, vault:MOUNT/NAME "
                      "or pkcs11:token=LABEL;object=LABEL");
    }
    return parse_key_locator(text);
}

async::Task<void> NodeStoreProvider::start() {
    if (check_has_machine().ok()) {
        co_await shelf_.remove_leftovers();
    }
}

Status NodeStoreProvider::check_has_machine() const {
    return config_.machine.disk != nullptr
               ? Status()
               : Status(Code::kInvalidArgument,
                        "only `kvstore server` can access backup repositories and keys");
}

async::Task<Result<std::unique_ptr<backup::ObjectStore>>> NodeStoreProvider::open_store(
    std::string url, backup::Opening opening) {
    KVSTORE_CO_TRY_OK(check_has_machine());
    if (url.starts_with(backup::kS3Scheme)) {
        co_return co_await backup::open_s3_store(
            &env_, url, config_.backup_s3, config_.machine.aws);
    }
    KVSTORE_CO_TRY(const std::string root, co_await resolve_folder(std::move(url)));
    if (opening == backup::Opening::kNew) {
        KVSTORE_CO_TRY_OK(co_await check_is_in_no_repository(config_.machine.disk, root));
    }
    co_return co_await backup::open_folder_store(&env_, config_.machine.disk, root, opening);
}

async::Task<Result<std::string>> NodeStoreProvider::resolve_folder(std::string url) {
    constexpr std::string_view kScheme = "file://";
    url.erase(0, url.starts_with(kScheme) ? kScheme.size() : 0);
    // Behind a folder that does not exist, ".." could lead back to a link that was not followed.
    if (!is_absolute_path(url) || with_last_slash(url).contains("/../")) {
        co_return Status(Code::kInvalidArgument,
                         "give the absolute path of a directory on the nodes, without '..', or "
                         "write s3://BUCKET/PREFIX");
    }
    Result<std::string> asked = url;
    Result<std::string> own = config_.data_dir;
    const auto resolve = [&] {
        asked = config_.machine.resolve_path(*asked);
        own = config_.machine.resolve_path(*own);
    };
    co_await config_.machine.disk->run_blocking(resolve);
    KVSTORE_CO_TRY_OK(asked.status());
    KVSTORE_CO_TRY_OK(own.status());
    const std::string folder = with_last_slash(*asked);
    const std::string data = with_last_slash(*own);
    if (folder.starts_with(data) || data.starts_with(folder)) {
        co_return Status(
            Code::kInvalidArgument,
            url + " is inside the data directory or contains it; choose a directory outside");
    }
    co_return folder.substr(1, folder.size() - 2);
}

async::Task<Result<std::unique_ptr<backup::ObjectStore>>> NodeStoreProvider::open_file(
    std::string name, backup::Opening opening) {
    if (opening == backup::Opening::kNew && config_.encryption != nullptr) {
        co_return Status(
            Code::kInvalidArgument,
            "the data directory is encrypted, and the file would hold unencrypted values; use "
            "`kvstore backup init FOLDER --key KEY` and `kvstore backup create`");
    }
    co_return co_await shelf_.open(std::move(name), opening);
}

async::Task<Result<std::unique_ptr<KeyService>>> NodeStoreProvider::open_key_service(
    std::string text) {
    KVSTORE_CO_TRY_OK(check_has_machine());
    KVSTORE_CO_TRY(KeyLocator locator, resolve_backup_key(std::move(text), config_.backup_keys));
    KeyAccess access{.read_secret = config_.machine.read_secret,
                     .aws_sources = config_.machine.aws};
    // The credentials for another maker's store are of no use to KMS.
    if (config_.backup_s3.endpoint.empty()) {
        access.aws_settings = config_.backup_s3;
    }
    co_return make_key_service(env_, std::move(locator), access);
}

async::Task<Result<Bytes>> NodeStoreProvider::wrap(std::string locator, crypto::SecretKey key) {
    KVSTORE_CO_TRY(const auto service, co_await open_key_service(std::move(locator)));
    co_return co_await service->wrap(key);
}

async::Task<Result<Bytes>> NodeStoreProvider::unwrap(std::string locator, Bytes wrapped) {
    KVSTORE_CO_TRY(const auto service, co_await open_key_service(std::move(locator)));
    Result<Bytes> key = co_await service->unwrap(std::move(wrapped));
    // To backup jobs, kConflict would mean that another node has taken over.
    if (key.status().code() == Code::kConflict) {
        co_return Status(Code::kInvalidArgument, std::string(key.status().message()));
    }
    if (key.ok() && key->size() != crypto::kSecretKeySize) {
        co_return Status(Code::kUnauthenticated, "the key service did not return a 256-bit key");
    }
    co_return key;
}

}  // namespace kvstore::server
