// Writes a bbolt database (import/bolt_format.h) as a stream.
//
// Each bucket is a B+ tree that is built from its leaves upwards, so every page follows its
// children. But the file begins with its size and the place of its root. So its content is given
// twice: first to a writer that only measures, and then to one that starts from that result.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace kvstore::etcd {

// Never  Holds more than one leaf, and one page for each level above it, beside its output.
class BoltWriter {
public:
    static constexpr std::size_t kPageBytes = 4096;

    struct Layout {
        std::uint64_t root = 0;
        std::uint64_t page_count = 0;

        bool operator==(const Layout&) const = default;
    };

    // A writer that only measures, and has no output.
    BoltWriter() = default;
    // Requires: it gets rows of the same sizes as the writer that returned `layout`.
    explicit BoltWriter(Layout layout);

    // Adds a row to the bucket that the next end_bucket() names.
    // Requires: its keys ascend, and have 1 to 1,000 bytes.
    void add(ByteView key, ByteView value);
    // As add(). Requires: this writer only measures.
    void add_size(ByteView key, std::size_t value_bytes);
    // Buckets may come in any order. Requires: `name` is new, and is valid as a key.
    void end_bucket(ByteView name);
    // Requires: the last bucket has ended.
    Layout finish();

    // The next whole pages of the file.
    [[nodiscard]] Bytes take_output() { return std::exchange(output_, Bytes()); }

private:
    struct Element {
        Bytes key;
        std::size_t value_bytes = 0;  // in a leaf
        std::uint64_t child = 0;      // in a branch
    };
    // The page of one level that is being filled.
    struct Node {
        [[nodiscard]] std::size_t bytes() const;
        void add(Element element);

        std::vector<Element> elements;
        std::size_t content_bytes = 0;
    };

    [[nodiscard]] bool is_measuring() const { return layout_.page_count == 0; }
    void add_to_leaf(ByteView key, std::size_t value_bytes);
    void add_to_branch(std::size_t level, Element element);
    // Writes the node of `level`, and returns the element that refers to it.
    Element write_node(std::size_t level);
    void put_elements(const Node& node, std::size_t level);
    // Returns: its root page.
    std::uint64_t end_tree();

    Layout layout_;
    std::uint64_t next_page_ = 3;  // after the two meta pages and the free list
    std::vector<Node> levels_{1};  // from the leaf upwards
    Bytes values_;                 // of the leaf
    std::uint32_t leaf_flags_ = 0;
    std::map<Bytes, std::uint64_t> roots_;  // by bucket
    Bytes output_;
};

}  // namespace kvstore::etcd
