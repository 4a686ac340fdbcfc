// Any bytes as a catalogue, as pieces, and as the entries of a piece whose checksum fits.
#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "storage/history/catalog.h"
#include "storage/history/piece.h"

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace history = kvstore::storage::history;
    const kvstore::Bytes input(data, data + size);
    if (const auto catalog = history::decode_catalog(input); catalog.ok()) {
        KVSTORE_ASSERT(*history::decode_catalog(history::encode_catalog(*catalog)) == *catalog);
    }
    history::EntryVisitor check = [](std::uint64_t /*offset*/, const history::Entry& entry) {
        KVSTORE_ASSERT(entry.born <= entry.revision);
        KVSTORE_ASSERT(!entry.holds_replaced || entry.replaced.size() == entry.replaced_size);
    };
    static_cast<void>(history::visit_pieces(input, {}, check));
    kvstore::Bytes piece;
    history::begin_piece(piece, {.revision = kvstore::Revision(1000), .time_ms = 1000});
    piece.append(input);
    history::seal_piece(piece, 0, {});
    static_cast<void>(history::visit_pieces(piece, {}, check));
    return 0;
}
