#include "server/encryption/encryption.h"

#include <chrono>
#include <utility>

#include "backup/stores/file_shelf.h"
#include "base/log.h"
#include "crypto/digest.h"
#include "env/retry.h"
#include "env/twin_file.h"

namespace kvstore::server {
namespace {

constexpr const char* kKeysFileName = "keys";
constexpr std::uint64_t kKeysFileBytesMax = 64U << 10U;

constexpr Duration kKeyPauseMin = std::chrono::milliseconds(250);
constexpr Duration kKeyPauseMax = std::chrono::seconds(10);

Result<std::uint64_t> judge_keys_copy(ByteView content) {
    KVSTORE_TRY(const KeysFile keys, decode_keys_file(content));
    return keys.generation;
}

Result<std::unique_ptr<KeyService>> service_of_setting(env::Env& env,
                                                       std::string_view setting,
                                                       std::string_view text,
                                                       const KeyAccess& access) {
    Result<KeyLocator> locator = parse_key_locator(text);
    KVSTORE_TRY_OK(locator.status().with_context(setting));
    auto service = make_key_service(env, *std::move(locator), access);
    KVSTORE_TRY_OK(service.status().with_context(setting));
    return service;
}

// They are meant for other clusters, so they cannot be sealed.
async::Task<Status> check_has_no_saved_files(env::Disk* disk) {
    KVSTORE_CO_TRY(const bool has_folder, co_await disk->exists(backup::kShelfFolder));
    if (!has_folder) {
        co_return Status();
    }
    co_return Status(Code::kInvalidArgument,
                     "the directory files/ of save-to-file holds unencrypted values; move it out "
                     "of the data directory first");
}

}  // namespace

Result<std::unique_ptr<Encryption>> Encryption::make(env::Env& plain,
                                                     const EncryptionOptions& options) {
    auto made = std::make_unique<Encryption>(plain, options.waits);
    KVSTORE_TRY(made->service_,
                service_of_setting(plain, "--encryption-key", options.key, options.access));
    if (!options.previous_key.empty()) {
        auto previous = service_of_setting(
            plain, "--encryption-previous-key", options.previous_key, options.access);
        KVSTORE_TRY(made->previous_, std::move(previous));
    }
    return made;
}

Encryption::Encryption(env::Env& plain, bool waits)
    : sealed_(plain), waits_(waits), worker_(plain) {}

// ---- the keys ----

// A service that may wrap and not unwrap would lose all data at the next start.
async::Task<Result<Bytes>> Encryption::wrap(crypto::SecretKey key) {
    KVSTORE_CO_TRY(Bytes wrapped, co_await service_->wrap(key));
    KVSTORE_CO_TRY(const Bytes again, co_await service_->unwrap(wrapped));
    if (wrapped.size() > kWrappedKeyBytesMax || !crypto::is_same_secret(again, key.view())) {
        co_return Status(Code::kInvalidArgument,
                         "the key service did not return the key that it had wrapped");
    }
    co_return wrapped;
}

async::Task<Result<crypto::SecretKey>> Encryption::unwrap(Bytes* wrapped) {
    Result<Bytes> bytes = co_await service_->unwrap(*wrapped);
    bool is_previous = service_->has_used_former_key();
    const Code code = bytes.status().code();
    if (previous_ != nullptr && (code == Code::kUnauthenticated || code == Code::kConflict)) {
        Result<Bytes> second = co_await previous_->unwrap(*wrapped);
        // A refused key version explains more than a previous key that does not fit.
        if (code == Code::kUnauthenticated || second.status().code() != Code::kUnauthenticated) {
            bytes = std::move(second);
        }
        is_previous = true;
    }
    if (bytes.status().code() == Code::kUnauthenticated) {
        co_return Status(Code::kInvalidArgument,
                         "the data directory was not encrypted with this key: " +
                             std::string(bytes.status().message()) +
                             ". To change keys, pass the old one with --encryption-previous-key");
    }
    KVSTORE_CO_TRY_OK(bytes.status());
    if (bytes->size() != crypto::kSecretKeySize) {
        co_return Status(Code::kInvalidArgument, "the key service did not return a 32-byte key");
    }
    const crypto::SecretKey key = crypto::SecretKey::take(*bytes);
    if (is_previous) {
        KVSTORE_CO_TRY(*wrapped, co_await wrap(key));
    }
    co_return key;
}

async::Task<Status> Encryption::save_keys(KeysFile keys, crypto::SecretKey last_key) {
    // Also when it fails: it may stand in one copy then.
    keys.generation = ++keys_.generation;
    Bytes content = encode_keys_file(keys, store_, last_key);
    KVSTORE_CO_TRY_OK(
        co_await env::write_twin_file(&env().disk, kKeysFileName, std::move(content)));
    keys_ = std::move(keys);
    last_key_ = last_key;
    co_return Status();
}

async::Task<Status> Encryption::create_keys(bool is_converting) {
    const crypto::SecretKey key = sealed_.keyring().draw_key();
    KVSTORE_CO_TRY(Bytes wrapped, co_await wrap(key));
    KeysFile keys;
    keys.is_converting = is_converting;
    keys.epochs.push_back({.number = storage::KeyEpoch(1), .wrapped = std::move(wrapped)});
    KVSTORE_CO_TRY_OK(co_await save_keys(std::move(keys), key));
    sealed_.keyring().add(storage::KeyEpoch(1), key);
    co_return Status();
}

async::Task<Result<bool>> Encryption::load_keys() {
    env::Disk* const disk = &env().disk;
    auto read =
        co_await env::read_twin_file(disk, kKeysFileName, kKeysFileBytesMax, judge_keys_copy);
    KVSTORE_CO_TRY(const std::optional<env::TwinFile> file, std::move(read));
    if (!file) {
        co_return false;
    }
    // Its writer may have been killed before its name was durable.
    KVSTORE_CO_TRY_OK(co_await disk->sync_directory(""));
    KVSTORE_CO_TRY(keys_, decode_keys_file(file->content));
    KeysFile wrapped_now = keys_;
    for (WrappedEpoch& epoch : wrapped_now.epochs) {
        KVSTORE_CO_TRY(last_key_, co_await unwrap(&epoch.wrapped));
        sealed_.keyring().add(epoch.number, *last_key_);
    }
    if (!crypto::is_same_secret(encode_keys_file(keys_, store_, *last_key_), file->content)) {
        co_return Status(Code::kCorruption,
                         "the file 'keys' was changed, or belongs to another data directory");
    }
    if (encode_keys_file(wrapped_now, store_, *last_key_) != file->content) {
        KVSTORE_CO_TRY_OK(co_await save_keys(std::move(wrapped_now), *last_key_));
        log_info("the data directory uses the new key; the previous key is no longer needed");
    } else if (!file->repair.ok()) {
        // A copy that is older may be wrapped by a key that is about to be destroyed.
        const Status saved = co_await save_keys(keys_, *last_key_);
        log_warning(saved.ok() ? "rewrote both copies of the file 'keys'"
                               : "a copy of the file 'keys' is unusable, and cannot be written",
                    {{"reason", (saved.ok() ? file->repair : saved).to_string()}});
    }
    co_return true;
}

// Older programs refuse the directory from here on. Both copies are written.
async::Task<Status> Encryption::mark(DataDirectory* directory) const {
    directory->is_encrypted = true;
    co_return co_await save_identity(&env().disk, directory);
}

// ---- starting ----

// For a directory without the file `keys`.
async::Task<Status> Encryption::check_is_plain(const DataDirectory* directory) const {
    KVSTORE_CO_TRY(const bool has_data, co_await storage::holds_sealable_files(&env().disk));
    if (directory->is_encrypted && has_data) {
        co_return Status(Code::kCorruption,
                         "the data directory is encrypted and has lost the file 'keys' and its "
                         "copy; nothing can be read without them. Put them back, or start with an "
                         "empty directory and --join");
    }
    co_return Status();
}

async::Task<Status> Encryption::try_unlock(DataDirectory* directory) {
    store_ = directory->store;
    KVSTORE_CO_TRY(const bool has_keys, co_await load_keys());
    if (!has_keys) {
        KVSTORE_CO_TRY_OK(co_await check_is_plain(directory));
        // Plain data are never taken over unasked: they might have been put in place of the real ones.
        KVSTORE_CO_TRY(const bool has_data, co_await storage::holds_sealable_files(&env().disk));
        if (has_data) {
            co_return Status(Code::kInvalidArgument,
                             "a key is given, but the data directory is not encrypted; encrypt it "
                             "first: kvstore encryption enable DATA_DIR --encryption-key KEY");
        }
        KVSTORE_CO_TRY_OK(co_await create_keys(/*is_converting=*/false));
    }
    if (keys_.is_converting) {
        co_return Status(Code::kInvalidArgument,
                         "the data directory is only partly encrypted; run `kvstore encryption "
                         "enable` on it again");
    }
    if (!directory->is_encrypted) {
        co_return co_await mark(directory);
    }
    co_return Status();
}

async::Task<Status> Encryption::unlock(DataDirectory* directory) {
    env::Retry retry(env(), {.pause_first = kKeyPauseMin, .pause_max = kKeyPauseMax});
    while (true) {
        const Status unlocked = co_await try_unlock(directory);
        if (unlocked.code() != Code::kUnavailable || !waits_) {
            co_return unlocked;
        }
        log_warning("waiting for the key service", {{"reason", unlocked.message()}});
        (void)co_await retry.wait_if(/*is_temporary=*/true);
    }
}

async::Task<Status> Encryption::enable(DataDirectory* directory) {
    store_ = directory->store;
    KVSTORE_CO_TRY(const bool has_keys, co_await load_keys());
    if (!has_keys) {
        KVSTORE_CO_TRY_OK(co_await check_is_plain(directory));
        KVSTORE_CO_TRY_OK(co_await check_has_no_saved_files(&sealed_.plain().disk));
        KVSTORE_CO_TRY_OK(co_await storage::check_can_be_sealed(&sealed_.plain()));
        KVSTORE_CO_TRY_OK(co_await create_keys(/*is_converting=*/true));
    }
    KVSTORE_CO_TRY_OK(co_await mark(directory));
    if (!keys_.is_converting) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(co_await storage::seal_directory(&sealed_));
    KeysFile keys = keys_;
    keys.is_converting = false;
    co_return co_await save_keys(std::move(keys), *last_key_);
}

// ---- rotation ----

async::Task<Status> Encryption::rotate() {
    const async::GateGuard inside(worker_.gate());
    if (!inside.is_inside()) {
        co_return Status(Code::kUnavailable, "the node is stopping");
    }
    if (is_rotating_ || keys_.epochs.size() > 1) {
        co_return Status(Code::kConflict,
                         "a rotation is in progress; `kvstore encryption status` shows it");
    }
    is_rotating_ = true;
    progress_.file_count = 0;
    const Status begun = co_await begin_epoch();
    is_rotating_ = false;
    resume();
    co_return begun;
}

async::Task<Status> Encryption::begin_epoch() {
    // Or a key that was replaced by mistake would become the only one that opens the directory.
    const Result<Bytes> present = co_await service_->unwrap(keys_.epochs.back().wrapped);
    if (present.status().code() == Code::kUnavailable) {
        co_return present.status();
    }
    if (!present.ok() || !crypto::is_same_secret(*present, last_key_->view())) {
        co_return Status(Code::kUnavailable,
                         "encryption.key does not open this directory now, so nothing is rotated; "
                         "if it was replaced, put the old one back: " +
                             std::string(present.status().message()));
    }
    const crypto::SecretKey key = sealed_.keyring().draw_key();
    Result<Bytes> wrapped = co_await wrap(key);
    if (!wrapped.ok()) {
        // A refusal is of the node, and says nothing about the caller.
        co_return Status(Code::kUnavailable, std::string(wrapped.status().message()));
    }
    KeysFile keys = keys_;
    const storage::KeyEpoch number = keys.epochs.back().number.next();
    keys.epochs.push_back({.number = number, .wrapped = *std::move(wrapped)});
    KVSTORE_CO_TRY_OK(co_await save_keys(std::move(keys), key));
    sealed_.keyring().add(number, key);
    co_return Status();
}

void Encryption::resume() {
    if (keys_.epochs.size() > 1 && !std::exchange(is_rotating_, true)) {
        worker_.spawn(finish_rotation());
    }
}

async::Task<Status> Encryption::end_old_epoch() {
    KVSTORE_CO_TRY_OK(co_await storage::rewrap_directory(&sealed_, &progress_));
    const storage::KeyEpoch old = keys_.epochs.front().number;
    KeysFile keys = keys_;
    keys.epochs.erase(keys.epochs.begin());
    KVSTORE_CO_TRY_OK(co_await save_keys(std::move(keys), *last_key_));
    sealed_.keyring().forget(old);
    log_info("key rotated; the old key is destroyed",
             {{"epoch", keys_.epochs.back().number.value()}, {"files", progress_.file_count}});
    co_return Status();
}

async::Task<void> Encryption::finish_rotation() {
    env::Retry retry(worker_, {.pause_first = kKeyPauseMin, .pause_max = kKeyPauseMax});
    while (!worker_.is_stopping()) {
        trouble_ = co_await end_old_epoch();
        if (trouble_.ok() || worker_.is_stopping()) {
            break;
        }
        log_warning("key rotation cannot finish yet; retrying", {{"reason", trouble_.to_string()}});
        co_await retry.wait_if(/*is_temporary=*/true);
    }
    is_rotating_ = false;
}

async::Task<void> Encryption::stop() {
    progress_.is_cancelled = true;
    co_await worker_.stop();
}

admin::EncryptionStatus Encryption::status() const {
    return {.epoch = keys_.epochs.back().number.value(),
            .is_rotating = keys_.epochs.size() > 1,
            .rewrapped_count = progress_.file_count,
            .trouble = trouble_};
}

async::Task<Status> unlock_directory(Encryption* encryption,
                                     env::Disk* disk,
                                     DataDirectory* directory) {
    if (encryption != nullptr) {
        co_return co_await encryption->unlock(directory);
    }
    // A crash may have come between the keys and the mark.
    KVSTORE_CO_TRY(const bool has_keys, co_await disk->exists(env::twin_name(kKeysFileName)));
    if (!directory->is_encrypted && !has_keys) {
        co_return Status();
    }
    co_return Status(Code::kInvalidArgument,
                     "the data directory is encrypted; pass its key with --encryption-key or "
                     "KVSTORE_ENCRYPTION_KEY");
}

}  // namespace kvstore::server
