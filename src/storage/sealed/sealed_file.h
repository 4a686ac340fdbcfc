// A file of pages (pages.h) that looks like its plain content.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "async/sync.h"
#include "env/disk.h"
#include "storage/sealed/pages.h"

namespace kvstore::storage {

// A file that is written from front to back. It differs from other files in three ways:
//
//   - A write may lose the bytes behind it in its last page.
//   - Every call but a write may fail with kCorruption. A write goes on over damage, which stays
//     for readers to find.
//   - size() counts a last page that is damaged as full.
//
// Never     Lets a crash take bytes that were synced before a write that follows them.
class SealedFile final : public env::File {
public:
    struct Parts {
        std::unique_ptr<env::File> stored;
        Keyring* keyring = nullptr;
        std::string path;
        std::string name;  // by find_sealed_name()
        // Shared by all that have the file open: a page cannot be read while it is written again.
        std::shared_ptr<async::Semaphore> turn;
    };
    explicit SealedFile(Parts parts) : parts_(std::move(parts)) {}

    async::Task<Result<Bytes>> read(std::uint64_t offset, std::size_t size) override;
    async::Task<Status> write(std::uint64_t offset, ByteView data) override;
    async::Task<Status> write_durable(std::uint64_t offset, ByteView data) override;
    async::Task<Status> sync() override;
    async::Task<Status> truncate(std::uint64_t size) override;
    async::Task<Result<std::uint64_t>> size() override;

private:
    struct Page {
        std::uint64_t number = 0;
        Bytes content{};
        bool is_spare = false;  // its own place is damaged
    };

    template <typename T>
    async::Task<T> in_turn(async::Task<T> task);

    async::Task<Result<Bytes>> read_pages(std::uint64_t offset, std::size_t size);
    async::Task<Status> write_pages(std::uint64_t offset, ByteView data);
    async::Task<Status> cut_pages(std::uint64_t size);
    async::Task<Result<std::uint64_t>> measure();

    // Leaves `cipher_` empty for an empty file.
    async::Task<Status> load_key();
    async::Task<Status> load_or_make_key();
    // Returns: a page without content behind the file's end.
    async::Task<Result<Page>> load_page(std::uint64_t number);
    // Returns: the bytes before `offset` in its page, which may be written again from now on.
    async::Task<Result<Bytes>> reopen_page(std::uint64_t offset);

    Parts parts_;
    std::optional<PageCipher> cipher_;
    std::optional<Page> unsynced_;  // the last page that was written, until the next sync
};

}  // namespace kvstore::storage
