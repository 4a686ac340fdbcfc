// The index of a full file of changes: the lifetimes that the file ends, in the order of keys.
//
// It holds nothing that the file does not, so one that fails a check is recreated. Each part is
// checksum (4), length (4), content; the checksum is seeded with the file's salt and the offset.
//
//     directory   the file's size (varint); for each block its first key and its size
//     blocks      for each lifetime: bytes shared with the key before, the key's rest, ended,
//                 ended - born, the record's size, its piece's offset + 1 or 0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "async/task.h"
#include "base/bytes.h"
#include "base/callback.h"
#include "base/status.h"
#include "env/disk.h"
#include "storage/history/change_file.h"
#include "storage/history/selection.h"

namespace kvstore::storage::history {

// Nullopt: the entry ends no record that any revision shows.
[[nodiscard]] std::optional<Lifetime> lifetime_in(std::uint64_t piece_offset, const Entry& entry);

// Told a lifetime and its key, which lasts until the next call.
using LifetimeVisitor = Callback<void(ByteView key, const Lifetime& lifetime)>;

// `before` is the key before it in the block.
void put_lifetime(Bytes& block, ByteView before, ByteView key, const Lifetime& lifetime);
// Shows the lifetimes of one block, or of several. Errors: kCorruption.
Status visit_lifetimes(ByteView blocks, LifetimeVisitor& visit);

// Runs on   One thread at a time, any.
class IndexBuilder {
public:
    void add(ByteView key, const Lifetime& lifetime);
    // By key, and then by end. It takes long.
    void sort();
    // Sorts, and returns the content of the index file.
    [[nodiscard]] Bytes finish(std::uint64_t salt,
                               std::uint64_t file_size,
                               std::size_t block_bytes);

    [[nodiscard]] std::size_t size() const { return rows_.size(); }
    [[nodiscard]] ByteView key(std::size_t row) const { return key_of(rows_[row]); }
    [[nodiscard]] const Lifetime& lifetime(std::size_t row) const { return rows_[row].lifetime; }

private:
    struct Row {
        std::size_t key_offset = 0;
        std::size_t key_size = 0;
        Lifetime lifetime;
    };

    [[nodiscard]] ByteView key_of(const Row& row) const {
        return ByteView(keys_).substr(row.key_offset, row.key_size);
    }

    Bytes keys_;
    std::vector<Row> rows_;
};

// Offers `selection` the blocks that it wants.
// Errors: kNotFound: there is no index. kCorruption; what was offered until then is right. kIoError.
async::Task<Status> search_index(env::Disk* disk, const ChangeFile* file, Selection* selection);
// Shows all lifetimes. Errors: as search_index().
async::Task<Status> visit_index(env::Disk* disk, const ChangeFile* file, LifetimeVisitor visit);

}  // namespace kvstore::storage::history
