#include "storage/sealed/pages.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "base/reason.h"
#include "base/text/ascii.h"

namespace kvstore::storage {
namespace {

constexpr std::uint32_t kSealedVersion = 1;
constexpr std::size_t kSealedNameAt = kSealedMagic.size() + sizeof(kSealedVersion);

constexpr std::array<std::string_view, 6> kSealedTopFiles{
    "members", "members-copy", "policy", "policy-copy", "tls", "tls-copy"};

static_assert(crypto::kNonceSize + kSealedPageContent + sizeof(std::uint16_t) + crypto::kTagSize ==
              kSealedPageSize);

Bytes sealed_label(std::string_view name) {
    Bytes label(kSealedMagic);
    put_fixed(label, kSealedVersion);
    label.append(name);
    label.resize(kKeyLabelSize);
    return label;
}

// These hold settings and the names of other files, and nothing of users.
bool is_plain_engine_file(std::string_view name) {
    return name == "CURRENT" || name == "IDENTITY" || name == "LOCK" || name == "manifest-end" ||
           name.starts_with("OPTIONS-") || name.ends_with(".dbtmp");
}

}  // namespace

std::optional<std::string> find_sealed_name(std::string_view path) {
    constexpr std::string_view kAside = ".new";
    if (path.ends_with(kAside)) {
        path.remove_suffix(kAside.size());
    }
    if (std::ranges::find(kSealedTopFiles, path) != kSealedTopFiles.end()) {
        return std::string(path);
    }
    std::string_view rest = path;
    if (take_until(rest, '/') != "shards") {
        return std::nullopt;
    }
    const std::string_view shard = take_until(rest, '/');
    const std::string_view folder = take_until(rest, '/');
    // A state that is received passes through these folders.
    if (folder != "engine" && folder != "incoming" && folder != "received" &&
        folder != "replaced") {
        return std::string(path);
    }
    if (is_plain_engine_file(rest)) {
        return std::nullopt;
    }
    const std::string engine = "shards/" + std::string(shard) + "/engine";
    if (rest.ends_with(".sst") || rest.ends_with(".cut")) {
        return engine + std::string(kSealedTableName);
    }
    return engine + "/" + std::string(rest);
}

Bytes make_sealed_front(Keyring& keyring,
                        std::string_view name,
                        const crypto::SecretKey& file_key) {
    Bytes front = keyring.make_header(sealed_label(name), file_key);
    front.resize(kFirstPageOffset);
    return front;
}

Result<crypto::SecretKey> open_sealed_front(const Keyring& keyring,
                                            std::string_view name,
                                            ByteView front) {
    if (!front.starts_with(kSealedMagic)) {
        return Status(Code::kCorruption, "the file is not encrypted, or its header is damaged");
    }
    KVSTORE_TRY(const crypto::SecretKey key, keyring.open_header(front));
    if (load_fixed<std::uint32_t>(front.data() + kSealedMagic.size()) != kSealedVersion) {
        return Status(Code::kCorruption, "the file was encrypted by a newer kvstore")
            .with_reason(Reason::kNewerFormat);
    }
    ByteView written = front.substr(kSealedNameAt, kKeyLabelSize - kSealedNameAt);
    written = written.substr(0, written.find('\0'));
    // A split links tables into other shards. The manifest names each table by its unique id.
    const bool is_table = name.ends_with(kSealedTableName) && written.ends_with(kSealedTableName);
    if (!is_table && !front.starts_with(sealed_label(name))) {
        return Status(Code::kCorruption, "the file was written as " + std::string(written));
    }
    return key;
}

Status damaged_page(std::uint64_t page) {
    return {Code::kCorruption,
            "the encrypted page at " + std::to_string(sealed_page_offset(page)) +
                " is damaged or was changed"};
}

void PageCipher::seal(std::uint64_t page, ByteView content, Bytes& to) {
    KVSTORE_ASSERT(content.size() <= kSealedPageContent);
    if (!nonce_) {
        keyring_.draw(crypto::kNonceSize).copy(nonce_.emplace().data(), crypto::kNonceSize);
    }
    store_fixed(nonce_->data(), load_fixed<std::uint64_t>(nonce_->data()) + 1);
    const std::size_t begin = to.size();
    to.append(nonce_->data(), nonce_->size()).append(content);
    to.resize(begin + kSealedPageSize);
    char* const text = to.data() + begin + crypto::kNonceSize;
    store_fixed(text + kSealedPageContent, static_cast<std::uint16_t>(content.size()));
    Bytes number;
    put_fixed(number, page);
    aead_.seal(*nonce_, number, ByteView(text, plain_.size()), text);
}

std::optional<ByteView> PageCipher::open(std::uint64_t page, ByteView stored) {
    if (stored.size() < kSealedPageSize) {
        return std::nullopt;
    }
    crypto::Nonce nonce{};
    stored.copy(nonce.data(), nonce.size());
    Bytes number;
    put_fixed(number, page);
    const ByteView sealed = stored.substr(nonce.size(), kSealedPageSize - nonce.size());
    if (!aead_.open(nonce, number, sealed, plain_.data())) {
        return std::nullopt;
    }
    const std::size_t size = load_fixed<std::uint16_t>(plain_.data() + kSealedPageContent);
    return ByteView(plain_.data(), std::min(size, kSealedPageContent));
}

}  // namespace kvstore::storage
