// The size of a collection whose header does not count the bytes of its pages.
#include <algorithm>
#include <span>
#include <vector>

#include "base/hash.h"
#include "collection/collection.h"

namespace kvstore::collection {
namespace {

class SizeSampler {
public:
    SizeSampler(const Paging& paging, Pages& pages) : paging_(paging), pages_(pages) {}

    // Reads about `reads` pages, and at least one of each height.
    std::optional<std::uint64_t> bytes_below(ByteView node, std::size_t reads) {
        const unsigned height = height_of(node);
        // Only a leaf with one element can exceed the page size, so these get a sample of their own.
        std::vector<std::uint64_t> unbounded;
        std::vector<std::uint64_t> others;
        for (std::size_t offset = kFirstEntry; height > 0 && offset < node.size();) {
            const std::optional<Child> child = child_at(node, offset);
            if (!child) {
                return std::nullopt;
            }
            (height == 1 && child->count == 1 ? unbounded : others).push_back(child->page);
            offset = child->entry.end;
        }
        const std::size_t share = std::min(unbounded.size(), reads);
        const std::optional<std::uint64_t> first = sample(unbounded, height - 1, share);
        const std::optional<std::uint64_t> second = sample(others, height - 1, reads - share);
        return first && second ? std::optional(*first + *second) : std::nullopt;
    }

private:
    // The bytes of the subtrees at `roots`, from some that are evenly spaced.
    std::optional<std::uint64_t> sample(std::span<const std::uint64_t> roots,
                                        unsigned height,
                                        std::size_t reads) {
        if (roots.empty()) {
            return 0;
        }
        const std::size_t count = std::clamp<std::size_t>(reads, 1, roots.size());
        const std::size_t shift = mix64(roots.front()) % roots.size();
        std::uint64_t bytes = 0;
        for (std::size_t i = 0; i < count; ++i) {
            const std::uint64_t page = roots[((i * roots.size()) + shift) / count];
            const std::optional<ByteView> node = read_node(pages_, paging_, page, height, height);
            const std::optional<std::uint64_t> below =
                node ? bytes_below(*node, (std::max(reads, count) / count) - 1) : std::nullopt;
            if (!below) {
                return std::nullopt;
            }
            bytes += node->size() + *below;
        }
        return bytes * roots.size() / count;
    }

    const Paging& paging_;
    Pages& pages_;
};

}  // namespace

std::uint64_t Collection::measure(Precision precision) {
    const std::optional<std::uint64_t> bytes =
        has_failed() ? std::nullopt
                     : collection::measure(encode_header(header_), *space_.pages, precision);
    if (!bytes) {
        fail();
    }
    return bytes.value_or(0);
}

std::optional<std::uint64_t> measure(ByteView header, Pages& pages, Precision precision) {
    constexpr std::size_t kSampledPages = 512;
    if (const std::optional<std::uint64_t> known = size_of(header)) {
        return known;
    }
    const std::optional<Header> decoded = decode_header(header);
    if (!decoded) {
        return std::nullopt;
    }
    SizeSampler sampler(decoded->paging, pages);
    PageWalk walk(decoded->paging, pages);
    PageWalk::Visitor go_on = [](const Child& /*child*/, ByteView /*node*/) {
        return true;
    };
    std::uint64_t bytes = header.size();
    for (const Root& root : decoded->roots) {
        const std::optional<std::uint64_t> below =
            precision == Precision::kSample ? sampler.bytes_below(root.node, kSampledPages) : 0;
        if (!below || (precision == Precision::kExact && !walk.visit_below(root.node, go_on))) {
            return std::nullopt;
        }
        bytes += *below;
    }
    return bytes + walk.byte_count();
}

}  // namespace kvstore::collection
