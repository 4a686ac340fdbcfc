// The classes of files derive from RocksDB's bases, not from its wrappers: a wrapper would pass
// MultiRead() and ReadAsync() by Read().
#include "storage/sorted/internal/sealed_file_system.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "storage/sealed/pages.h"

namespace kvstore::storage::sorted {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// A rotation may be writing the header.
constexpr int kFrontReadsMax = 3;

IOStatus sealed_damage(const std::string& path, const Status& why) {
    return IOStatus::Corruption(path, std::string(why.message()));
}

// The stored bytes of a file, and its key. Runs on: any thread.
class StoredPages {
public:
    StoredPages(std::unique_ptr<rocksdb::FSRandomAccessFile> file,
                Keyring& keyring,
                std::string path)
        : file_(std::move(file)), keyring_(keyring), path_(std::move(path)) {}

    IOStatus load_key(const std::string& name) {
        Status opened;
        for (int reads = 0; reads < kFrontReadsMax && !key_; ++reads) {
            Bytes front;
            if (IOStatus status = read(0, kKeyHeaderSize, front); !status.ok() || front.empty()) {
                return status;
            }
            const auto key = open_sealed_front(keyring_, name, front);
            if (key.ok()) {
                key_ = *key;
            }
            opened = key.status();
        }
        return opened.ok() ? IOStatus::OK() : sealed_damage(path_, opened);
    }

    IOStatus read(std::uint64_t offset, std::size_t size, Bytes& to) const {
        to.resize(size);
        rocksdb::Slice got;
        IOStatus status = file_->Read(offset, size, IOOptions(), &got, to.data(), /*dbg=*/nullptr);
        to.resize(status.ok() ? got.size() : 0);
        return status;
    }

    [[nodiscard]] bool is_empty() const { return !key_; }
    // Requires: !is_empty().
    [[nodiscard]] PageCipher cipher() const { return {keyring_, *key_}; }
    [[nodiscard]] IOStatus damaged(std::uint64_t page) const {
        return sealed_damage(path_, damaged_page(page));
    }
    [[nodiscard]] rocksdb::FSRandomAccessFile& file() const { return *file_; }

private:
    std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
    Keyring& keyring_;
    std::string path_;
    std::optional<crypto::SecretKey> key_;
};

class SealedTable final : public rocksdb::FSRandomAccessFile {
public:
    explicit SealedTable(std::unique_ptr<StoredPages> pages) : pages_(std::move(pages)) {}

    IOStatus Read(std::uint64_t offset,
                  std::size_t size,
                  const IOOptions& /*options*/,
                  rocksdb::Slice* result,
                  char* scratch,
                  IODebugContext* /*context*/) const override {
        *result = rocksdb::Slice(scratch, 0);
        if (size == 0 || pages_->is_empty()) {
            return IOStatus::OK();
        }
        std::uint64_t page = offset / kSealedPageContent;
        std::size_t skipped = offset % kSealedPageContent;
        Bytes stored;
        IOStatus status = pages_->read(sealed_page_offset(page), stored_size(offset, size), stored);
        PageCipher cipher = pages_->cipher();
        std::size_t done = 0;
        for (std::size_t at = 0; at < stored.size(); at += kSealedPageSize, ++page) {
            const std::optional<ByteView> content = cipher.open(page, ByteView(stored).substr(at));
            if (!content) {
                return pages_->damaged(page);
            }
            done += content->copy(scratch + done, size - done, std::min(skipped, content->size()));
            if (content->size() < kSealedPageContent) {
                break;
            }
            skipped = 0;
        }
        *result = rocksdb::Slice(scratch, done);
        return status;
    }

    IOStatus Prefetch(std::uint64_t offset,
                      std::size_t size,
                      const IOOptions& options,
                      IODebugContext* context) override {
        const std::uint64_t begin = sealed_page_offset(offset / kSealedPageContent);
        return pages_->file().Prefetch(begin, stored_size(offset, size), options, context);
    }

    void Hint(AccessPattern pattern) override { pages_->file().Hint(pattern); }

private:
    static std::size_t stored_size(std::uint64_t offset, std::size_t size) {
        const std::size_t content = (offset % kSealedPageContent) + size;
        return (content + kSealedPageContent - 1) / kSealedPageContent * kSealedPageSize;
    }

    std::unique_ptr<StoredPages> pages_;
};

// Reads a file whose pages may all be short.
class SealedSequence final : public rocksdb::FSSequentialFile {
public:
    explicit SealedSequence(std::unique_ptr<StoredPages> pages) : pages_(std::move(pages)) {}

    IOStatus Read(std::size_t size,
                  const IOOptions& /*options*/,
                  rocksdb::Slice* result,
                  char* scratch,
                  IODebugContext* /*context*/) override {
        IOStatus status = fill(size);
        *result = rocksdb::Slice(scratch, status.ok() ? unread_.copy(scratch, size) : 0);
        unread_.erase(0, result->size());
        return status;
    }

    IOStatus Skip(std::uint64_t size) override {
        IOStatus status = fill(size);
        unread_.erase(0, size);
        return status;
    }

private:
    // A crash may leave a part of a page at the end, or pages of zeros. Anything else is damage.
    IOStatus fill(std::size_t size) {
        if (pages_->is_empty()) {
            return IOStatus::OK();
        }
        PageCipher cipher = pages_->cipher();
        Bytes stored;
        for (std::uint64_t page = next_; unread_.size() < size; ++page) {
            IOStatus status = pages_->read(sealed_page_offset(page), kSealedPageSize, stored);
            if (stored.size() < kSealedPageSize) {
                return status;
            }
            if (stored.find_first_not_of('\0') == Bytes::npos) {
                continue;
            }
            const std::optional<ByteView> content = cipher.open(page, stored);
            if (!content || page != next_) {
                return pages_->damaged(next_);
            }
            unread_.append(*content);
            ++next_;
        }
        return IOStatus::OK();
    }

    std::unique_ptr<StoredPages> pages_;
    std::uint64_t next_ = 0;
    Bytes unread_;
};

// Writes no page twice: a sync ends the open page, however short it is.
class SealedAppender final : public rocksdb::FSWritableFile {
public:
    SealedAppender(std::unique_ptr<rocksdb::FSWritableFile> file,
                   Keyring& keyring,
                   std::string name)
        : file_(std::move(file)), keyring_(keyring), name_(std::move(name)) {}

    using FSWritableFile::Append;
    IOStatus Append(const rocksdb::Slice& slice,
                    const IOOptions& options,
                    IODebugContext* context) override {
        if (has_short_page_ && name_.ends_with(kSealedTableName)) {
            return IOStatus::IOError(name_, "an encrypted table cannot grow after a sync");
        }
        if (IOStatus begun = begin(options, context); !begun.ok()) {
            return begun;
        }
        sealed_.clear();
        for (ByteView data(slice.data(), slice.size()); !data.empty();) {
            const ByteView more = data.substr(0, kSealedPageContent - open_.size());
            data.remove_prefix(more.size());
            if (open_.append(more).size() == kSealedPageContent) {
                seal_open_page();
            }
        }
        size_ += slice.size();
        return file_->Append(sealed_, options, context);
    }

    IOStatus Flush(const IOOptions& options, IODebugContext* context) override {
        return file_->Flush(options, context);
    }
    IOStatus Sync(const IOOptions& options, IODebugContext* context) override {
        IOStatus ended = end_page(options, context);
        return ended.ok() ? file_->Sync(options, context) : ended;
    }
    IOStatus Fsync(const IOOptions& options, IODebugContext* context) override {
        IOStatus ended = end_page(options, context);
        return ended.ok() ? file_->Fsync(options, context) : ended;
    }
    // Only a hint, for which the offsets are close enough.
    IOStatus RangeSync(std::uint64_t offset,
                       std::uint64_t size,
                       const IOOptions& options,
                       IODebugContext* context) override {
        return file_->RangeSync(offset, size, options, context);
    }
    IOStatus Close(const IOOptions& options, IODebugContext* context) override {
        IOStatus ended = end_page(options, context);
        IOStatus closed = file_->Close(options, context);
        return ended.ok() ? closed : ended;
    }
    std::uint64_t GetFileSize(const IOOptions& /*options*/, IODebugContext* /*context*/) override {
        return size_;
    }

private:
    IOStatus begin(const IOOptions& options, IODebugContext* context) {
        if (cipher_) {
            return IOStatus::OK();
        }
        const Keyring::Change making(&keyring_);
        const crypto::SecretKey key = keyring_.draw_key();
        cipher_.emplace(keyring_, key);
        return file_->Append(make_sealed_front(keyring_, name_, key), options, context);
    }

    void seal_open_page() {
        cipher_->seal(page_count_++, open_, sealed_);
        open_.clear();
    }

    IOStatus end_page(const IOOptions& options, IODebugContext* context) {
        if (open_.empty()) {
            return IOStatus::OK();
        }
        has_short_page_ = true;
        sealed_.clear();
        seal_open_page();
        return file_->Append(sealed_, options, context);
    }

    std::unique_ptr<rocksdb::FSWritableFile> file_;
    Keyring& keyring_;
    std::string name_;
    std::optional<PageCipher> cipher_;
    Bytes open_;
    Bytes sealed_;
    std::uint64_t page_count_ = 0;
    std::uint64_t size_ = 0;
    bool has_short_page_ = false;
};

class SealedFileSystem final : public rocksdb::FileSystemWrapper {
public:
    SealedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& plain,
                     Keyring& keyring,
                     std::string directory)
        : FileSystemWrapper(plain), keyring_(keyring), directory_(std::move(directory)) {}

    [[nodiscard]] const char* Name() const override { return target()->Name(); }

    IOStatus NewSequentialFile(const std::string& path,
                               const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSSequentialFile>* file,
                               IODebugContext* context) override {
        return name_of(path) ? open<SealedSequence>(path, options, file)
                             : target()->NewSequentialFile(path, options, file, context);
    }

    IOStatus NewRandomAccessFile(const std::string& path,
                                 const rocksdb::FileOptions& options,
                                 std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                 IODebugContext* context) override {
        return name_of(path) ? open<SealedTable>(path, options, file)
                             : target()->NewRandomAccessFile(path, options, file, context);
    }

    IOStatus NewWritableFile(const std::string& path,
                             const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSWritableFile>* file,
                             IODebugContext* context) override {
        IOStatus status = target()->NewWritableFile(path, options, file, context);
        if (auto name = name_of(path); name && status.ok()) {
            *file = std::make_unique<SealedAppender>(std::move(*file), keyring_, *std::move(name));
        }
        return status;
    }

    // RocksDB asks for it to sync a table that is synced already, and to cut an empty log. It does
    // without both.
    IOStatus ReopenWritableFile(const std::string& path,
                                const rocksdb::FileOptions& /*options*/,
                                std::unique_ptr<rocksdb::FSWritableFile>* /*file*/,
                                IODebugContext* /*context*/) override {
        return IOStatus::NotSupported(path, "an encrypted file is written once");
    }
    IOStatus ReuseWritableFile(const std::string& path,
                               const std::string& /*old_path*/,
                               const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSWritableFile>* file,
                               IODebugContext* context) override {
        return ReopenWritableFile(path, options, file, context);
    }
    IOStatus NewRandomRWFile(const std::string& path,
                             const rocksdb::FileOptions& /*options*/,
                             std::unique_ptr<rocksdb::FSRandomRWFile>* /*file*/,
                             IODebugContext* /*context*/) override {
        return IOStatus::NotSupported(path, "an encrypted file is written once");
    }

    // RocksDB needs the exact size of tables, and newer versions check a manifest's at close.
    IOStatus GetFileSize(const std::string& path,
                         const IOOptions& options,
                         std::uint64_t* size,
                         IODebugContext* context) override {
        if (name_of(path) && path.find("/MANIFEST-", path.rfind('/')) != std::string::npos) {
            std::string manifest;  // any of its pages may be short
            IOStatus read = rocksdb::ReadFileToString(this, path, &manifest);
            *size = manifest.size();
            return read;
        }
        IOStatus status = target()->GetFileSize(path, options, size, context);
        if (!status.ok() || !name_of(path).value_or("").ends_with(kSealedTableName)) {
            return status;
        }
        const std::uint64_t count = sealed_page_count(std::exchange(*size, 0));
        if (count == 0) {
            return status;
        }
        std::unique_ptr<rocksdb::FSRandomAccessFile> table;
        if (status = open<SealedTable>(path, rocksdb::FileOptions(), &table); !status.ok()) {
            return status;
        }
        const std::uint64_t before = (count - 1) * kSealedPageContent;
        Bytes room(kSealedPageContent, '\0');
        rocksdb::Slice last;
        status = table->Read(before, room.size(), options, &last, room.data(), context);
        *size = before + last.size();
        return status;
    }

    IOStatus RenameFile(const std::string& from,
                        const std::string& to,
                        const IOOptions& options,
                        IODebugContext* context) override {
        const Keyring::Change moving(&keyring_, name_of(to) ? relative(to) : std::string());
        return target()->RenameFile(from, to, options, context);
    }
    IOStatus LinkFile(const std::string& from,
                      const std::string& to,
                      const IOOptions& options,
                      IODebugContext* context) override {
        const Keyring::Change moving(&keyring_, relative(to));
        return target()->LinkFile(from, to, options, context);
    }

private:
    [[nodiscard]] std::string relative(const std::string& path) const {
        return directory_ + "/" + path.substr(path.rfind('/') + 1);
    }
    [[nodiscard]] std::optional<std::string> name_of(const std::string& path) const {
        return find_sealed_name(relative(path));
    }

    template <typename Reader, typename Base>
    IOStatus open(const std::string& path,
                  const rocksdb::FileOptions& options,
                  std::unique_ptr<Base>* file) {
        std::unique_ptr<rocksdb::FSRandomAccessFile> stored;
        IOStatus status = target()->NewRandomAccessFile(path, options, &stored, /*dbg=*/nullptr);
        if (!status.ok()) {
            return status;
        }
        auto pages = std::make_unique<StoredPages>(std::move(stored), keyring_, path);
        status = pages->load_key(*name_of(path));
        if (status.ok()) {
            *file = std::make_unique<Reader>(std::move(pages));
        }
        return status;
    }

    Keyring& keyring_;
    std::string directory_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> make_sealed_file_system(
    const std::shared_ptr<rocksdb::FileSystem>& plain, Keyring& keyring, std::string directory) {
    return std::make_shared<SealedFileSystem>(plain, keyring, std::move(directory));
}

}  // namespace kvstore::storage::sorted
