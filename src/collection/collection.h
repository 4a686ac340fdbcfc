// What all types of collections share: a header with trees, and the pages of those trees.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "collection/element_log.h"
#include "collection/header.h"
#include "collection/internal/header_codec.h"
#include "collection/internal/tree.h"
#include "collection/pages.h"

namespace kvstore::collection {

// In bytes. Tests use tiny ones; any sizes can read what others wrote.
struct NodeSizes {
    std::size_t page_max = 512;        // a leaf page of a list may have twice as much
    std::size_t root_leaf_max = 2048;  // of a hash, set or sorted set
    // What one command erases of ranges, before it drops the rest. A page counts one, and one more
    // for each KiB. An entry of an index counts two.
    std::uint64_t erase_work_max = 2048;
};

enum class Precision : std::uint8_t { kSample, kExact };

// The base of each type. An empty `header` starts a new collection.
//
// After a page was not at hand or anything was malformed, has_failed() holds. All calls then do
// nothing and find nothing, and the caller must discard what was written.
//
// Lifetime  One command. `header` and `pages` outlive it. Views last until the next call, and
//           arguments are not such views. A visitor may use other collections, but not this one.
//           It keeps views of `pages` between calls, so each collection needs its own Pages object.
class Collection {
public:
    Collection(const Collection&) = delete;
    Collection& operator=(const Collection&) = delete;

    [[nodiscard]] bool has_failed() const { return space_.has_failed; }
    // Without the elements that the type hides.
    [[nodiscard]] std::uint64_t size() const {
        return std::max(trees_[0]->size(), hidden_count_) - hidden_count_;
    }
    // Whether its elements are in pages.
    [[nodiscard]] bool has_pages() const { return trees_[0]->has_pages(); }
    // Of the hashes that order a scan.
    [[nodiscard]] std::uint64_t seed() const { return space_.paging.seed; }
    // As the function below, with the header that it was opened with. Requires: it is the only call.
    [[nodiscard]] std::uint64_t measure(Precision precision);
    // As the function of header.h.
    [[nodiscard]] bool must_be_deleted() const;

    // Logs all changes of its elements from now on. Requires: nothing was changed before.
    void begin_log();
    // Null: it keeps none.
    [[nodiscard]] const ElementLog* log() const { return log_.get(); }

    // Empties it in constant time, and gives up its id. The caller drops the pages of that id.
    // Requires: nothing was changed before, and only finish() follows.
    void abandon_pages();

    // Does one command's work of deleting the pages that large trims have dropped.
    // Returns: the new header, which has no events and the same elements.
    // Requires: it is the only call, and has_dropped_pages() holds.
    [[nodiscard]] Bytes delete_dropped_pages();

    // Writes what is still buffered, and returns the new header. Also valid when it is empty now.
    // With `keeps_events`, `event` follows those of the old header, which must have room for it.
    // Requires: it is the last call.
    [[nodiscard]] Bytes finish(Event event, bool keeps_events);

protected:
    // It fails if `header` is of another type.
    Collection(Type type, ByteView header, Pages& pages, NodeSizes sizes);
    ~Collection() = default;

    // Requires: the type's Layout has that tree.
    [[nodiscard]] Tree& tree(std::size_t number) {
        return trees_[number] ? *trees_[number] : make_tree(number, space_.page_max);
    }
    // The same as tree(number).size() unless it has failed, but it makes no tree.
    [[nodiscard]] std::uint64_t size_of_tree(std::size_t number) const {
        return trees_[number] ? trees_[number]->size() : header_.roots[number].size;
    }
    [[nodiscard]] const PageSpace& space() const { return space_; }
    // Returns: false, for the caller to return.
    bool fail() { return tree(0).fail(); }

    [[nodiscard]] bool is_logging() const { return log_ != nullptr; }
    // Returns: false if the log takes no more. Requires: is_logging().
    bool log_change(const ElementChange& change) { return log_->add(change); }

    // Bytes that the header stores for the type. They are empty in a new collection.
    [[nodiscard]] ByteView fields() const { return header_.fields; }
    // `fields` lasts until finish().
    void set_fields(ByteView fields) { header_.fields = fields; }

    // Elements of the first tree that are stored, but do not count.
    [[nodiscard]] std::uint64_t hidden_count() const { return hidden_count_; }
    void set_hidden_count(std::uint64_t count) { hidden_count_ = count; }

private:
    Tree& make_tree(std::size_t number, std::size_t root_leaf_max);
    void delete_dropped();
    void settle_dropped();
    void flush_trees();

    Header header_;  // its paging and roots are the old ones until finish()
    PageSpace space_;
    bool is_new_;
    std::uint64_t hidden_count_ = 0;
    std::unique_ptr<ElementLog> log_;
    std::size_t made_end_ = 0;  // no tree from this number on was made
    // A tree other than the first is made at its first use.
    std::array<std::optional<Tree>, kTreesMax> trees_;
};

// These work for every type.

// Copies all pages of `header` under a new id, without decoding their elements.
// Returns: the header of the copy, without events; nullopt: failed as a Collection would.
[[nodiscard]] std::optional<Bytes> copy_pages(ByteView header, Pages& from, Pages& to);

// As size_of(). If the header does not know its size, it reads some hundred pages of each tree, or all.
// Nullopt: failed as a Collection would.
[[nodiscard]] std::optional<std::uint64_t> measure(ByteView header,
                                                   Pages& pages,
                                                   Precision precision);

// Reads all pages, and checks order, heights and counts, and that the trees agree.
// Returns: the number of pages; nullopt: one is missing or anything is wrong.
[[nodiscard]] std::optional<std::uint64_t> verify(ByteView header, Pages& pages);

}  // namespace kvstore::collection
