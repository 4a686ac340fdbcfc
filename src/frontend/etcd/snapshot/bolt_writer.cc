#include "frontend/etcd/snapshot/bolt_writer.h"

#include "base/assert.h"
#include "base/coding.h"
#include "frontend/etcd/import/bolt_format.h"

namespace kvstore::etcd {
namespace {

// Four such keys fit into a branch.
constexpr std::size_t kBoltKeyBytesMax = 1000;
constexpr std::uint64_t kFreeListPageId = 2;

std::size_t bolt_pages_for(std::size_t bytes) {
    return (bytes + BoltWriter::kPageBytes - 1) / BoltWriter::kPageBytes;
}

void pad_to_page(Bytes& to) {
    to.resize(bolt_pages_for(to.size()) * BoltWriter::kPageBytes);
}

struct PageHeader {
    std::uint64_t id = 0;
    std::uint16_t flags = 0;
    std::size_t count = 0;
    std::size_t pages = 1;

    void put(Bytes& to) const {
        put_fixed(to, id);
        put_fixed(to, flags);
        put_fixed(to, static_cast<std::uint16_t>(count));
        put_fixed(to, static_cast<std::uint32_t>(pages - 1));
    }
};

void put_bucket_header(Bytes& to, std::uint64_t root) {
    put_fixed(to, root);
    put_fixed(to, std::uint64_t{0});
}

void put_meta_page(Bytes& to, std::uint64_t id, BoltWriter::Layout layout) {
    PageHeader{.id = id, .flags = bolt::kMetaPage}.put(to);
    const std::size_t start = to.size();
    put_fixed(to, bolt::kMagic);
    put_fixed(to, bolt::kVersion);
    put_fixed(to, static_cast<std::uint32_t>(BoltWriter::kPageBytes));
    put_fixed(to, std::uint32_t{0});
    put_bucket_header(to, layout.root);
    put_fixed(to, kFreeListPageId);
    put_fixed(to, layout.page_count);
    // bbolt writes a transaction to the meta page of its parity.
    put_fixed(to, id);
    put_fixed(to, bolt::fnv1a(ByteView(to).substr(start)));
    pad_to_page(to);
}

}  // namespace

std::size_t BoltWriter::Node::bytes() const {
    return bolt::kPageHeaderBytes + (elements.size() * bolt::kElementBytes) + content_bytes;
}

void BoltWriter::Node::add(Element element) {
    content_bytes += element.key.size() + element.value_bytes;
    elements.push_back(std::move(element));
}

BoltWriter::BoltWriter(Layout layout) : layout_(layout) {
    put_meta_page(output_, 0, layout);
    put_meta_page(output_, 1, layout);
    PageHeader{.id = kFreeListPageId, .flags = bolt::kFreeListPage}.put(output_);
    pad_to_page(output_);
}

void BoltWriter::add(ByteView key, ByteView value) {
    add_to_leaf(key, value.size());
    if (!is_measuring()) {
        values_ += value;
    }
}

void BoltWriter::add_size(ByteView key, std::size_t value_bytes) {
    KVSTORE_ASSERT(is_measuring());
    add_to_leaf(key, value_bytes);
}

// A leaf ends when the next row needs a further page, unless more than an eighth of it would stay
// unused. etcd counts unused bytes against its quota. So a leaf is full by eight pages.
void BoltWriter::add_to_leaf(ByteView key, std::size_t value_bytes) {
    KVSTORE_ASSERT(!key.empty() && key.size() <= kBoltKeyBytesMax);
    const Node& leaf = levels_.front();
    KVSTORE_ASSERT(leaf.elements.empty() || leaf.elements.back().key < key);
    const std::size_t capacity = bolt_pages_for(leaf.bytes()) * kPageBytes;
    const std::size_t unused = capacity - leaf.bytes();
    if (bolt::kElementBytes + key.size() + value_bytes > unused && unused <= capacity / 8) {
        add_to_branch(1, write_node(0));
    }
    levels_.front().add({.key = Bytes(key), .value_bytes = value_bytes});
}

void BoltWriter::add_to_branch(std::size_t level, Element element) {
    if (level == levels_.size()) {
        levels_.emplace_back();
    }
    if (levels_[level].bytes() + bolt::kElementBytes + element.key.size() > kPageBytes) {
        // bbolt requires two children in every branch, and `element` may be the last.
        Element moved = std::move(levels_[level].elements.back());
        levels_[level].elements.pop_back();
        levels_[level].content_bytes -= moved.key.size();
        add_to_branch(level + 1, write_node(level));
        levels_[level].add(std::move(moved));
    }
    levels_[level].add(std::move(element));
}

BoltWriter::Element BoltWriter::write_node(std::size_t level) {
    Node node = std::exchange(levels_[level], Node());
    const PageHeader header{.id = next_page_,
                            .flags = level == 0 ? bolt::kLeafPage : bolt::kBranchPage,
                            .count = node.elements.size(),
                            .pages = bolt_pages_for(node.bytes())};
    next_page_ += header.pages;
    if (!is_measuring()) {
        output_.reserve(output_.size() + (header.pages * kPageBytes));
        header.put(output_);
        put_elements(node, level);
        pad_to_page(output_);
    }
    return {.key = node.elements.empty() ? Bytes() : std::move(node.elements.front().key),
            .child = header.id};
}

void BoltWriter::put_elements(const Node& node, std::size_t level) {
    std::size_t offset = node.elements.size() * bolt::kElementBytes;
    for (const Element& element : node.elements) {
        if (level == 0) {
            put_fixed(output_, leaf_flags_);
        }
        put_fixed(output_, static_cast<std::uint32_t>(offset));
        put_fixed(output_, static_cast<std::uint32_t>(element.key.size()));
        if (level == 0) {
            put_fixed(output_, static_cast<std::uint32_t>(element.value_bytes));
        } else {
            put_fixed(output_, element.child);
        }
        offset = offset + element.key.size() + element.value_bytes - bolt::kElementBytes;
    }
    const Bytes values = level == 0 ? std::exchange(values_, Bytes()) : Bytes();
    std::size_t at = 0;
    for (const Element& element : node.elements) {
        output_.append(element.key).append(values, at, element.value_bytes);
        at += element.value_bytes;
    }
}

std::uint64_t BoltWriter::end_tree() {
    for (std::size_t level = 0; level + 1 < levels_.size(); ++level) {
        add_to_branch(level + 1, write_node(level));
    }
    const std::uint64_t root = write_node(levels_.size() - 1).child;
    levels_.resize(1);
    return root;
}

void BoltWriter::end_bucket(ByteView name) {
    const bool is_new = roots_.emplace(name, end_tree()).second;
    KVSTORE_ASSERT(is_new);
}

BoltWriter::Layout BoltWriter::finish() {
    KVSTORE_ASSERT(levels_.front().elements.empty());
    leaf_flags_ = bolt::kBucketElement;
    for (const auto& [name, root] : roots_) {
        Bytes header;
        put_bucket_header(header, root);
        add(name, header);
    }
    const std::uint64_t root = end_tree();
    const Layout layout{.root = root, .page_count = next_page_};
    KVSTORE_ASSERT(is_measuring() || layout == layout_);
    return layout;
}

}  // namespace kvstore::etcd
