#include "storage/history/key_index.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"

namespace kvstore::storage::history {
namespace {

constexpr std::size_t kPartHeaderSize = 8;

struct IndexBlock {
    ByteView first_key;
    std::uint64_t offset = 0;
    std::uint64_t size = 0;  // of its content
};

Status unreadable_index() {
    return {Code::kCorruption, "the index of a history file is damaged"};
}

void put_part(Bytes& index, std::uint64_t salt, ByteView content) {
    put_fixed(index, checksum_at(content, {.salt = salt, .offset = index.size()}));
    put_fixed(index, static_cast<std::uint32_t>(content.size()));
    index.append(content);
}

async::Task<Result<Bytes>> read_part(env::File* index, PiecePlace place, std::uint64_t size) {
    KVSTORE_CO_TRY(Bytes part, co_await index->read(place.offset, kPartHeaderSize + size));
    Decoder from(part);
    const auto checksum = from.fixed<std::uint32_t>();
    const bool fits =
        from.fixed<std::uint32_t>() == size && from.ok() && from.rest().size() == size;
    if (!fits || checksum != checksum_at(from.rest(), place)) {
        co_return unreadable_index();
    }
    part.erase(0, kPartHeaderSize);
    co_return part;
}

// Views `directory`.
Result<std::vector<IndexBlock>> decode_directory(ByteView directory, std::uint64_t file_size) {
    Decoder from(directory);
    const bool is_of_the_file = from.varint() == file_size;
    std::vector<IndexBlock> blocks;
    std::uint64_t offset = kPartHeaderSize + directory.size();
    while (from.ok() && !from.at_end()) {
        blocks.push_back(
            {.first_key = from.length_prefixed(), .offset = offset, .size = from.varint()});
        offset += kPartHeaderSize + blocks.back().size;
    }
    if (!from.ok() || !is_of_the_file) {
        return unreadable_index();
    }
    return blocks;
}

// Shows the blocks that `selection` wants, or all if it is null.
async::Task<Status> read_index(env::Disk* disk,
                               const ChangeFile* file,
                               const Selection* selection,
                               LifetimeVisitor visit) {
    const env::OpenOptions for_reading{.writable = false};
    KVSTORE_CO_TRY(const auto index, co_await disk->open(file->index_path(), for_reading));
    KVSTORE_CO_TRY(const Bytes header, co_await index->read(0, kPartHeaderSize));
    Decoder from(header);
    from.fixed<std::uint32_t>();
    const std::uint64_t directory_size = from.fixed<std::uint32_t>();
    // A damaged length must not ask for gigabytes.
    if (!from.ok() || directory_size > file->size + kVarintBytesMax) {
        co_return unreadable_index();
    }
    PiecePlace place{.salt = file->salt};
    KVSTORE_CO_TRY(const Bytes directory, co_await read_part(index.get(), place, directory_size));
    KVSTORE_CO_TRY(const auto blocks, decode_directory(directory, file->size));
    const bool is_reverse = selection != nullptr && selection->query().is_reverse;
    for (std::size_t i = 0; i < blocks.size(); ++i) {
        const std::size_t at = is_reverse ? blocks.size() - 1 - i : i;
        const auto last =
            at + 1 < blocks.size() ? std::optional(blocks[at + 1].first_key) : std::nullopt;
        if (selection == nullptr ||
            (!selection->is_complete() && selection->wants(blocks[at].first_key, last))) {
            place.offset = blocks[at].offset;
            KVSTORE_CO_TRY(const Bytes block,
                           co_await read_part(index.get(), place, blocks[at].size));
            KVSTORE_CO_TRY_OK(visit_lifetimes(block, visit));
        }
    }
    co_return Status();
}

}  // namespace

std::optional<Lifetime> lifetime_in(std::uint64_t piece_offset, const Entry& entry) {
    if (entry.born == Revision() || entry.born == entry.revision) {
        return std::nullopt;
    }
    return Lifetime{
        .born = entry.born,
        .ended = entry.revision,
        .size = entry.replaced_size,
        .piece_offset = entry.holds_replaced ? std::optional(piece_offset) : std::nullopt};
}

void put_lifetime(Bytes& block, ByteView before, ByteView key, const Lifetime& lifetime) {
    const auto shared =
        static_cast<std::size_t>(std::ranges::mismatch(key, before).in1 - key.begin());
    put_varint(block, shared);
    put_length_prefixed(block, key.substr(shared));
    put_varint(block, lifetime.ended.value());
    put_varint(block, lifetime.ended.value() - lifetime.born.value());
    put_varint(block, lifetime.size);
    put_varint(block, lifetime.piece_offset ? *lifetime.piece_offset + 1 : 0);
}

Status visit_lifetimes(ByteView blocks, LifetimeVisitor& visit) {
    Bytes key;
    for (Decoder from(blocks); !from.at_end();) {
        const std::uint64_t shared = from.varint();
        if (shared > key.size()) {
            return unreadable_index();
        }
        key.resize(shared);
        key.append(from.length_prefixed());
        Lifetime lifetime;
        lifetime.ended = Revision(from.varint());
        lifetime.born = Revision(lifetime.ended.value() - from.varint());
        lifetime.size = from.varint();
        if (const std::uint64_t place = from.varint(); place != 0) {
            lifetime.piece_offset = place - 1;
        }
        if (!from.ok()) {
            return unreadable_index();
        }
        visit(key, lifetime);
    }
    return {};
}

void IndexBuilder::add(ByteView key, const Lifetime& lifetime) {
    rows_.push_back({.key_offset = keys_.size(), .key_size = key.size(), .lifetime = lifetime});
    keys_.append(key);
}

void IndexBuilder::sort() {
    std::ranges::sort(
        rows_, {}, [this](const Row& row) { return std::pair(key_of(row), row.lifetime.ended); });
}

Bytes IndexBuilder::finish(std::uint64_t salt, std::uint64_t file_size, std::size_t block_bytes) {
    sort();
    std::vector<Bytes> blocks;
    Bytes directory;
    put_varint(directory, file_size);
    for (std::size_t next = 0; next < rows_.size();) {
        put_length_prefixed(directory, key_of(rows_[next]));
        Bytes& block = blocks.emplace_back();
        for (ByteView before; next < rows_.size() && block.size() < block_bytes; ++next) {
            put_lifetime(block, before, key(next), lifetime(next));
            before = key(next);
        }
        put_varint(directory, block.size());
    }
    Bytes index;
    put_part(index, salt, directory);
    for (const Bytes& block : blocks) {
        put_part(index, salt, block);
    }
    return index;
}

async::Task<Status> search_index(env::Disk* disk, const ChangeFile* file, Selection* selection) {
    LifetimeVisitor offer = [file, selection](ByteView key, const Lifetime& lifetime) {
        selection->offer(key, lifetime, file->number);
    };
    return read_index(disk, file, selection, std::move(offer));
}

async::Task<Status> visit_index(env::Disk* disk, const ChangeFile* file, LifetimeVisitor visit) {
    return read_index(disk, file, /*selection=*/nullptr, std::move(visit));
}

}  // namespace kvstore::storage::history
