// The layout of a sealed file other than a segment of the log, and which files have it.
//
//     offset  size  field
//          0   512  key header (keyring.h); its label: "kvsealed", version (4 bytes), the file's name
//        512  3584  zeros
//       4096  4096  the spare page: an earlier form of a page that was written again; or zeros
//       8192        pages
//
//     page:  nonce (12 bytes); sealed: content and zeros (4,066), size of the content (2); tag (16)
//
// The tag covers the page's number too. Only the last page is short, except in RocksDB's manifest,
// where each sync ends a page. An empty file has no header.
//
// Changing this layout or the names: raise the version in pages.cc, and keep a reader for this one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"
#include "crypto/aead.h"
#include "storage/sealed/keyring.h"

namespace kvstore::storage {

inline constexpr std::string_view kSealedMagic = "kvsealed";
inline constexpr std::size_t kSealedPageSize = 4096;
inline constexpr std::size_t kSealedPageContent = 4066;
inline constexpr std::uint64_t kSparePageOffset = kSealedPageSize;
inline constexpr std::uint64_t kFirstPageOffset = 2 * kSealedPageSize;
// The name of all of a shard's tables, since RocksDB numbers them after they are written.
inline constexpr std::string_view kSealedTableName = "/table";

[[nodiscard]] constexpr std::uint64_t sealed_page_offset(std::uint64_t page) {
    return kFirstPageOffset + (page * kSealedPageSize);
}
// How many whole pages a file of `file_size` bytes has.
[[nodiscard]] constexpr std::uint64_t sealed_page_count(std::uint64_t file_size) {
    return file_size < kFirstPageOffset ? 0 : (file_size - kFirstPageOffset) / kSealedPageSize;
}

// The name to which the file at `path` of a data directory is bound. It stays the same through the
// renamings that the file is meant to see. Nullopt: the file is not sealed in pages.
[[nodiscard]] std::optional<std::string> find_sealed_name(std::string_view path);

// The first kFirstPageOffset bytes of a file. Requires: as Keyring::make_header().
[[nodiscard]] Bytes make_sealed_front(Keyring& keyring,
                                      std::string_view name,
                                      const crypto::SecretKey& file_key);
// Errors: kCorruption, without the file's path: it is plain, damaged, or not the file of this name.
[[nodiscard]] Result<crypto::SecretKey> open_sealed_front(const Keyring& keyring,
                                                          std::string_view name,
                                                          ByteView front);

// The error for a page that does not open, without the file's path.
[[nodiscard]] Status damaged_page(std::uint64_t page);

// Seals and opens the pages of one file.
//
// Runs on   Any thread, one at a time.
class PageCipher {
public:
    PageCipher(Keyring& keyring, const crypto::SecretKey& file_key)
        : keyring_(keyring), aead_(file_key) {}

    // Appends the page to `to`. Requires: `content` has at most kSealedPageContent bytes.
    void seal(std::uint64_t page, ByteView content, Bytes& to);
    // Opens the page at the front of `stored`.
    // Returns: its content, until the next call; nullopt for anything but this page of this file.
    [[nodiscard]] std::optional<ByteView> open(std::uint64_t page, ByteView stored);

private:
    Keyring& keyring_;
    crypto::Aead aead_;
    // Counts on from a random start, so that a file which is opened again, also from a restored
    // disk image, repeats no nonce.
    std::optional<crypto::Nonce> nonce_;
    std::array<char, kSealedPageContent + sizeof(std::uint16_t)> plain_{};
};

}  // namespace kvstore::storage
