#include "crypto/pkcs11.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <mutex>
#include <set>
#include <string_view>
#include <vector>

#include <dlfcn.h>

#include <p11-kit-1/p11-kit/pkcs11.h>

#include "base/fields.h"
#include "crypto/digest.h"
#include "crypto/internal/octets.h"

namespace kvstore::crypto {
namespace {

constexpr std::size_t kTokenSlotsMax = 1024;

Status token_error(CK_RV result, std::string_view call) {
    if (result == CKR_OK) {
        return {};
    }
    std::array<char, 16> digits{};
    char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), result, 16).ptr;
    const std::string told = std::string(call) + " returned 0x" + std::string(digits.data(), end);
    switch (result) {
        case CKR_PIN_INCORRECT:
        case CKR_PIN_INVALID:
        case CKR_PIN_LEN_RANGE:
        case CKR_PIN_EXPIRED:
        case CKR_PIN_LOCKED: return {Code::kPermissionDenied, "the token refuses the PIN: " + told};
        case CKR_DEVICE_ERROR:
        case CKR_DEVICE_MEMORY:
        case CKR_DEVICE_REMOVED:
        case CKR_TOKEN_NOT_PRESENT:
        case CKR_HOST_MEMORY:
        case CKR_SLOT_ID_INVALID:
        case CKR_SESSION_CLOSED:
        case CKR_SESSION_HANDLE_INVALID:  // the usual result after a token was removed
        case CKR_SESSION_COUNT: return {Code::kUnavailable, "the token has failed: " + told};
        default: return {Code::kInvalidArgument, told};
    }
}

// C_Initialize, C_Finalize and a login each affect the whole process, so sessions must not overlap.
struct TokenProcessState {
    std::mutex mutex;
    std::set<Bytes> refused_logins;  // digests of library, token and PIN
};

TokenProcessState& token_process_state() {
    static TokenProcessState state;
    return state;
}

// A login to a token, with one key found. Its constructor waits until no other exists.
class TokenSession {
public:
    TokenSession() = default;
    TokenSession(const TokenSession&) = delete;
    TokenSession& operator=(const TokenSession&) = delete;
    // The library stays loaded: some cannot be unloaded safely.
    ~TokenSession() {
        if (session_ != CK_INVALID_HANDLE) {
            calls_->C_CloseSession(session_);
        }
        if (must_finalize_) {
            calls_->C_Finalize(nullptr);
        }
    }

    Status begin(const TokenKey& key) {
        KVSTORE_TRY_OK(load(key.module_path));
        KVSTORE_TRY(const CK_SLOT_ID slot, find_slot(key.token));
        KVSTORE_TRY_OK(token_error(
            calls_->C_OpenSession(slot, CKF_SERIAL_SESSION, nullptr, nullptr, &session_),
            "C_OpenSession"));
        KVSTORE_TRY_OK(log_in(key));
        return find_key(key.object);
    }

    // Some tokens put a nonce of their own into `nonce`.
    Result<Bytes> seal(Bytes& nonce, Bytes plain) {
        CK_GCM_PARAMS parameters = gcm_parameters(nonce);
        CK_MECHANISM mechanism{CKM_AES_GCM, &parameters, sizeof(parameters)};
        KVSTORE_TRY_OK(
            token_error(calls_->C_EncryptInit(session_, &mechanism, key_), "C_EncryptInit"));
        Bytes sealed(plain.size() + kTagSize, '\0');
        CK_ULONG size = sealed.size();
        KVSTORE_TRY_OK(token_error(
            calls_->C_Encrypt(session_, octets(plain), plain.size(), octets(sealed), &size),
            "C_Encrypt"));
        sealed.resize(size);
        return sealed;
    }

    Result<Bytes> open(Bytes nonce, Bytes sealed) {
        CK_GCM_PARAMS parameters = gcm_parameters(nonce);
        CK_MECHANISM mechanism{CKM_AES_GCM, &parameters, sizeof(parameters)};
        KVSTORE_TRY_OK(
            token_error(calls_->C_DecryptInit(session_, &mechanism, key_), "C_DecryptInit"));
        Bytes plain(sealed.size(), '\0');
        CK_ULONG size = plain.size();
        const Status opened = token_error(
            calls_->C_Decrypt(session_, octets(sealed), sealed.size(), octets(plain), &size),
            "C_Decrypt");
        // Tokens differ in what they answer to a wrong tag.
        if (opened.code() == Code::kInvalidArgument) {
            return Status(Code::kUnauthenticated, std::string(opened.message()));
        }
        KVSTORE_TRY_OK(opened);
        plain.resize(size);
        return plain;
    }

private:
    static CK_GCM_PARAMS gcm_parameters(Bytes& nonce) {
        return {octets(nonce), nonce.size(), nonce.size() * 8, nullptr, 0, kTagSize * 8};
    }

    Status load(const std::string& path) {
        void* const library = ::dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL);
        void* const entry = library != nullptr ? ::dlsym(library, "C_GetFunctionList") : nullptr;
        CK_FUNCTION_LIST* calls = nullptr;
        if (entry == nullptr || reinterpret_cast<CK_C_GetFunctionList>(entry)(&calls) != CKR_OK) {
            const char* const why = ::dlerror();
            return {Code::kInvalidArgument,
                    path + " cannot be loaded as a PKCS#11 library: " +
                        (why != nullptr ? why : "it lists no functions")};
        }
        calls_ = calls;
        CK_C_INITIALIZE_ARGS arguments{};
        arguments.flags = CKF_OS_LOCKING_OK;
        CK_RV result = calls_->C_Initialize(&arguments);
        if (result == CKR_CANT_LOCK) {
            result = calls_->C_Initialize(nullptr);  // calls never overlap, so it needs no locks
        }
        must_finalize_ = result == CKR_OK;
        // Another user of the library, such as an OpenSSL provider, may have initialized it.
        return token_error(result == CKR_CRYPTOKI_ALREADY_INITIALIZED ? CKR_OK : result,
                           "C_Initialize");
    }

    Status log_in(const TokenKey& key) {
        std::set<Bytes>& refused = token_process_state().refused_logins;
        const Bytes login = sha256(encode_fields(std::vector{key.module_path, key.token, key.pin}));
        if (!refused.contains(login)) {
            Bytes pin = key.pin;
            const CK_RV result = calls_->C_Login(session_, CKU_USER, octets(pin), pin.size());
            if (result != CKR_PIN_INCORRECT && result != CKR_PIN_INVALID &&
                result != CKR_PIN_LEN_RANGE) {
                return token_error(result == CKR_USER_ALREADY_LOGGED_IN ? CKR_OK : result,
                                   "C_Login");
            }
            refused.insert(login);
        }
        return {Code::kPermissionDenied,
                "the token refuses the PIN; correct the PIN file. To avoid locking the token, this "
                "PIN is not tried again until a restart"};
    }

    Result<CK_SLOT_ID> find_slot(const std::string& label) {
        std::vector<CK_SLOT_ID> slots(kTokenSlotsMax);
        CK_ULONG found = slots.size();
        KVSTORE_TRY_OK(
            token_error(calls_->C_GetSlotList(CK_TRUE, slots.data(), &found), "C_GetSlotList"));
        slots.resize(found);
        for (const CK_SLOT_ID slot : slots) {
            CK_TOKEN_INFO info{};
            std::string padded = label;
            padded.resize(std::max(label.size(), sizeof(info.label)), ' ');
            if (calls_->C_GetTokenInfo(slot, &info) == CKR_OK &&
                padded == ByteView(reinterpret_cast<const char*>(info.label), sizeof(info.label))) {
                return slot;
            }
        }
        return Status(Code::kUnavailable, "no token '" + label + "' is present");
    }

    Status find_key(std::string label) {
        CK_OBJECT_CLASS kind = CKO_SECRET_KEY;
        std::array<CK_ATTRIBUTE, 2> wanted{
            {{CKA_CLASS, &kind, sizeof(kind)}, {CKA_LABEL, label.data(), label.size()}}};
        KVSTORE_TRY_OK(
            token_error(calls_->C_FindObjectsInit(session_, wanted.data(), wanted.size()),
                        "C_FindObjectsInit"));
        std::array<CK_OBJECT_HANDLE, 2> keys{};
        CK_ULONG found = 0;
        const CK_RV searched = calls_->C_FindObjects(session_, keys.data(), keys.size(), &found);
        calls_->C_FindObjectsFinal(session_);
        KVSTORE_TRY_OK(token_error(searched, "C_FindObjects"));
        if (found != 1) {
            return {Code::kInvalidArgument,
                    std::string("the token has ") + (found == 0 ? "no" : "more than one") +
                        " secret key with the label '" + label + "'"};
        }
        key_ = keys.front();
        return {};
    }

    const std::lock_guard<std::mutex> lock_{token_process_state().mutex};
    CK_FUNCTION_LIST* calls_ = nullptr;
    bool must_finalize_ = false;
    CK_SESSION_HANDLE session_ = CK_INVALID_HANDLE;
    CK_OBJECT_HANDLE key_ = 0;
};

}  // namespace

Result<Bytes> seal_with_token(const TokenKey& key, Nonce nonce, ByteView plain) {
    TokenSession session;
    KVSTORE_TRY_OK(session.begin(key));
    Bytes used(nonce.data(), nonce.size());
    KVSTORE_TRY(const Bytes sealed, session.seal(used, Bytes(plain)));
    return used + sealed;
}

Result<Bytes> open_with_token(const TokenKey& key, ByteView sealed) {
    if (sealed.size() < kNonceSize + kTagSize) {
        return Status(Code::kUnauthenticated, "it was not sealed by a token");
    }
    TokenSession session;
    KVSTORE_TRY_OK(session.begin(key));
    return session.open(Bytes(sealed.substr(0, kNonceSize)), Bytes(sealed.substr(kNonceSize)));
}

}  // namespace kvstore::crypto
