// Read-only access to the pages of one collection, in a view or as copies in memory.
#pragma once

#include <cstddef>
#include <map>

#include "mvcc/page_key.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

// The keys of the pages of a collection, without its drop marker.
[[nodiscard]] PageRange pages_of_collection(ByteView owner, std::uint64_t id);

class ReadOnlyPages : public collection::Pages {
public:
    virtual ~ReadOnlyPages() = default;

    void write(collection::PageAddress /*page*/, ByteView /*node*/) final {}
    void add(collection::PageAddress /*page*/, ByteView /*node*/) final {}
    void erase(collection::PageAddress /*page*/) final {}
    std::uint64_t random() final { return 0; }
};

// Lifetime  Ends before the view and the owner's key. A read ends the view's last find().
class StoredPages final : public ReadOnlyPages {
public:
    StoredPages(storage::View& view, ByteView owner) : view_(view), owner_(owner) {}

    std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;

    Status failure;  // the first one of the view
    std::size_t read_bytes = 0;

private:
    storage::View& view_;
    ByteView owner_;
    Bytes key_;
    PageCopies copies_;
};

class LoadedPages final : public ReadOnlyPages {
public:
    std::optional<ByteView> read(collection::PageAddress page, unsigned slot) override;

    // Keeps the first copy of each page.
    void keep(ByteView page_key, ByteView node);
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

private:
    std::map<std::uint64_t, Bytes> nodes_;  // by page number
    std::size_t bytes_ = 0;
};

// The hash as one record, which is how a table stores it. It changes no page.
// Nullopt: it has deadlines, is too large for a table, or cannot be read now.
[[nodiscard]] std::optional<Bytes> pack_hash(ByteView header, collection::Pages& pages);

}  // namespace kvstore::mvcc
