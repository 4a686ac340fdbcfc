#include "storage/sealed/sealed_file.h"

#include <algorithm>
#include <utility>

namespace kvstore::storage {
namespace {

// Sealed or opened in one turn.
constexpr std::uint64_t kPagesAtOnce = 256;
// A bit may flip on its way from the disk, and a rotation may be writing the header.
constexpr int kSealedReadsMax = 3;

}  // namespace

template <typename T>
async::Task<T> SealedFile::in_turn(async::Task<T> task) {
    co_await parts_.turn->acquire();
    T result = co_await std::move(task);
    parts_.turn->release();
    co_return result;
}

async::Task<Result<Bytes>> SealedFile::read(std::uint64_t offset, std::size_t size) {
    return in_turn(read_pages(offset, size));
}

async::Task<Status> SealedFile::write(std::uint64_t offset, ByteView data) {
    return in_turn(write_pages(offset, data));
}

async::Task<Status> SealedFile::write_durable(std::uint64_t offset, ByteView data) {
    KVSTORE_CO_TRY_OK(co_await write(offset, data));
    co_return co_await sync();
}

async::Task<Status> SealedFile::sync() {
    unsynced_.reset();
    co_return co_await parts_.stored->sync();
}

async::Task<Status> SealedFile::truncate(std::uint64_t size) {
    return in_turn(cut_pages(size));
}

async::Task<Result<std::uint64_t>> SealedFile::size() {
    return in_turn(measure());
}

async::Task<Status> SealedFile::load_key() {
    Status opened;
    for (int reads = 0; reads < kSealedReadsMax && !cipher_; ++reads) {
        KVSTORE_CO_TRY(const Bytes front, co_await parts_.stored->read(0, kKeyHeaderSize));
        if (front.empty()) {
            co_return Status();
        }
        const auto key = open_sealed_front(*parts_.keyring, parts_.name, front);
        if (key.ok()) {
            cipher_.emplace(*parts_.keyring, *key);
        }
        opened = key.status();
    }
    co_return opened.ok() ? opened : opened.with_context(parts_.path);
}

async::Task<Status> SealedFile::load_or_make_key() {
    const Status loaded = co_await load_key();
    if (cipher_ || (!loaded.ok() && loaded.code() != Code::kCorruption)) {
        co_return loaded;
    }
    const Keyring::Change making(parts_.keyring);
    const crypto::SecretKey key = parts_.keyring->draw_key();
    const Bytes front = make_sealed_front(*parts_.keyring, parts_.name, key);
    KVSTORE_CO_TRY_OK(co_await parts_.stored->write(0, front));
    cipher_.emplace(*parts_.keyring, key);
    co_return Status();
}

async::Task<Result<SealedFile::Page>> SealedFile::load_page(std::uint64_t number) {
    for (int reads = 0; reads <= kSealedReadsMax; ++reads) {
        const bool is_spare = reads == kSealedReadsMax;
        const std::uint64_t offset = is_spare ? kSparePageOffset : sealed_page_offset(number);
        KVSTORE_CO_TRY(const Bytes stored, co_await parts_.stored->read(offset, kSealedPageSize));
        if (stored.size() < kSealedPageSize) {
            co_return Page{.number = number};
        }
        if (const auto content = cipher_->open(number, stored)) {
            co_return Page{.number = number, .content = Bytes(*content), .is_spare = is_spare};
        }
    }
    co_return damaged_page(number).with_context(parts_.path);
}

async::Task<Result<Bytes>> SealedFile::read_pages(std::uint64_t offset, std::size_t size) {
    KVSTORE_CO_TRY_OK(co_await load_key());
    Bytes plain;
    std::uint64_t number = offset / kSealedPageContent;
    std::size_t skipped = offset % kSealedPageContent;
    Bytes stored;
    ByteView unread;
    for (bool has_more = cipher_.has_value(); has_more && plain.size() < size; ++number) {
        if (unread.empty()) {
            const std::uint64_t count = std::min<std::uint64_t>(
                kPagesAtOnce, ((skipped + size - plain.size() - 1) / kSealedPageContent) + 1);
            auto read =
                co_await parts_.stored->read(sealed_page_offset(number), count * kSealedPageSize);
            KVSTORE_CO_TRY(stored, std::move(read));
            unread = stored;
        }
        std::optional<ByteView> content = cipher_->open(number, unread);
        Page again;
        if (!content) {
            KVSTORE_CO_TRY(again, co_await load_page(number));
            content = again.content;
        }
        plain.append(content->substr(std::min(skipped, content->size()), size - plain.size()));
        has_more = content->size() == kSealedPageContent;
        unread.remove_prefix(std::min(unread.size(), kSealedPageSize));
        skipped = 0;
    }
    co_return plain;
}

// A crash may tear the page while it is written again, so its bytes are made durable in the spare
// page first.
async::Task<Result<Bytes>> SealedFile::reopen_page(std::uint64_t offset) {
    const std::uint64_t number = offset / kSealedPageContent;
    const std::size_t kept = offset % kSealedPageContent;
    std::optional<Page> page = std::exchange(unsynced_, std::nullopt);
    if (kept == 0) {
        co_return Bytes();
    }
    if (!page || page->number != number) {
        auto loaded = co_await load_page(number);
        if (loaded.status().code() == Code::kCorruption) {
            co_return Bytes(kept, '\0');
        }
        KVSTORE_CO_TRY(page, std::move(loaded));
        if (!page->is_spare) {
            // Until this sync, the spare page may be the only durable form of this page or another.
            KVSTORE_CO_TRY_OK(co_await parts_.stored->sync());
            Bytes spare;
            cipher_->seal(number, page->content, spare);
            KVSTORE_CO_TRY_OK(co_await parts_.stored->write_durable(kSparePageOffset, spare));
        }
    }
    page->content.resize(kept);
    co_return std::move(page->content);
}

async::Task<Status> SealedFile::write_pages(std::uint64_t offset, ByteView data) {
    if (data.empty()) {
        co_return Status();
    }
    KVSTORE_CO_TRY_OK(co_await load_or_make_key());
    Page page{.number = offset / kSealedPageContent};
    KVSTORE_CO_TRY(page.content, co_await reopen_page(offset));
    Bytes sealed;
    while (!data.empty()) {
        sealed.clear();
        std::uint64_t count = 0;
        for (; count < kPagesAtOnce && !data.empty(); ++count) {
            if (page.content.size() == kSealedPageContent) {
                page.content.clear();
                ++page.number;
            }
            const ByteView more = data.substr(0, kSealedPageContent - page.content.size());
            page.content.append(more);
            data.remove_prefix(more.size());
            cipher_->seal(page.number, page.content, sealed);
        }
        const std::uint64_t at = sealed_page_offset(page.number + 1 - count);
        KVSTORE_CO_TRY_OK(co_await parts_.stored->write(at, sealed));
    }
    unsynced_ = std::move(page);
    co_return Status();
}

async::Task<Status> SealedFile::cut_pages(std::uint64_t size) {
    KVSTORE_CO_TRY_OK(co_await load_or_make_key());
    std::uint64_t count = size / kSealedPageContent;
    KVSTORE_CO_TRY(const Bytes content, co_await reopen_page(size));
    if (!content.empty()) {
        Bytes sealed;
        cipher_->seal(count, content, sealed);
        KVSTORE_CO_TRY_OK(co_await parts_.stored->write(sealed_page_offset(count), sealed));
        ++count;
    }
    co_return co_await parts_.stored->truncate(sealed_page_offset(count));
}

// A crash may leave pages behind the synced ones that were never whole. They must not hide those.
async::Task<Result<std::uint64_t>> SealedFile::measure() {
    KVSTORE_CO_TRY_OK(co_await load_key());
    KVSTORE_CO_TRY(const std::uint64_t stored_size, co_await parts_.stored->size());
    const std::uint64_t count = sealed_page_count(stored_size);
    if (count == 0 || !cipher_) {
        co_return std::uint64_t{0};
    }
    auto loaded = co_await load_page(count - 1);
    if (loaded.status().code() == Code::kCorruption) {
        co_return count* kSealedPageContent;
    }
    KVSTORE_CO_TRY(const Page last, std::move(loaded));
    co_return ((count - 1) * kSealedPageContent) + last.content.size();
}

}  // namespace kvstore::storage
