#include "frontend/etcd/import/bolt_reader.h"

#include <bit>
#include <optional>
#include <string>
#include <utility>

#include "base/coding.h"
#include "frontend/etcd/import/bolt_format.h"

namespace kvstore::etcd {
namespace {

constexpr std::uint64_t kPageBytesMin = 512;
constexpr std::uint64_t kPageBytesMax = 1U << 20U;
constexpr std::size_t kDepthMax = 64;

Status damaged(const std::string& what) {
    return {Code::kCorruption, what};
}

std::uint16_t flags_of(ByteView page) {
    return load_fixed<std::uint16_t>(&page[8]);
}

std::size_t count_of(ByteView page) {
    return load_fixed<std::uint16_t>(&page[10]);
}

std::string name_of(ByteView page) {
    return "page " + std::to_string(Decoder(page).fixed<std::uint64_t>());
}

struct Meta {
    std::uint64_t page_bytes = 0;
    std::uint64_t root = 0;
    std::uint64_t page_count = 0;
    std::uint64_t transaction = 0;
};

std::optional<Meta> parse_meta(ByteView page) {
    const ByteView bytes = page.substr(bolt::kPageHeaderBytes);
    Decoder from(bytes);
    const bool is_bolt = from.fixed<std::uint32_t>() == bolt::kMagic &&
                         from.fixed<std::uint32_t>() == bolt::kVersion;
    Meta meta{.page_bytes = from.fixed<std::uint32_t>()};
    from.bytes(4);
    meta.root = from.fixed<std::uint64_t>();
    from.bytes(16);
    meta.page_count = from.fixed<std::uint64_t>();
    meta.transaction = from.fixed<std::uint64_t>();
    const bool is_valid =
        is_bolt &&
        from.fixed<std::uint64_t>() == bolt::fnv1a(bytes.substr(0, bolt::kMetaBytes - 8)) &&
        std::has_single_bit(meta.page_bytes) && meta.page_bytes >= kPageBytesMin &&
        meta.page_bytes <= kPageBytesMax;
    return is_valid ? std::optional(meta) : std::nullopt;
}

// The valid one with the later transaction. If the first is damaged, the page size is not known.
Result<Meta> find_meta(ReadAt& read, std::uint64_t size) {
    constexpr std::size_t kReadBytes = bolt::kPageHeaderBytes + bolt::kMetaBytes;
    std::optional<Meta> newest;
    for (std::uint64_t offset = 0; offset <= kPageBytesMax && offset + kReadBytes <= size;
         offset = std::max(2 * offset, kPageBytesMin)) {
        KVSTORE_TRY(const Bytes page, read(offset, kReadBytes));
        const std::optional<Meta> meta = parse_meta(page);
        if (meta && (offset == 0 || offset == meta->page_bytes) &&
            (!newest || meta->transaction > newest->transaction)) {
            newest = meta;
        }
    }
    return newest ? Result<Meta>(*newest)
                  : damaged(
                        "it does not begin like a snapshot of etcd 3; if it is compressed or in an "
                        "archive, unpack it first");
}

}  // namespace

Result<BoltFile> BoltFile::open(ReadAt* read, std::uint64_t size) {
    KVSTORE_TRY(const Meta meta, find_meta(*read, size));
    if (meta.page_count > size / meta.page_bytes) {
        return damaged("it is truncated: it has " + std::to_string(size / meta.page_bytes) +
                       " of " + std::to_string(meta.page_count) + " pages");
    }
    BoltFile file;
    file.read_ = read;
    file.page_bytes_ = meta.page_bytes;
    file.page_count_ = meta.page_count;
    file.root_ = meta.root;
    return file;
}

Result<Bytes> BoltFile::load_page(std::uint64_t id) const {
    if (id >= page_count_) {
        return damaged("it refers to page " + std::to_string(id) + ", which is beyond its end");
    }
    KVSTORE_TRY(Bytes page, (*read_)(id * page_bytes_, page_bytes_));
    const std::uint64_t further = load_fixed<std::uint32_t>(&page[12]);
    if (load_fixed<std::uint64_t>(page.data()) != id || further >= page_count_ - id) {
        return damaged("page " + std::to_string(id) + " has a damaged header");
    }
    return further == 0 ? Result<Bytes>(std::move(page))
                        : (*read_)(id * page_bytes_, (further + 1) * page_bytes_);
}

Result<BoltCursor> BoltFile::bucket(ByteView name) const {
    BoltCursor buckets(*this);
    BoltCursor rows(*this);
    KVSTORE_TRY_OK(buckets.enter_page(root_));
    for (;;) {
        KVSTORE_TRY(const bool has_more, buckets.next());
        if (!has_more) {
            return rows;
        }
        if (buckets.key() == name) {
            break;
        }
    }
    if (buckets.value().size() < bolt::kBucketHeaderBytes) {
        return damaged("the header of bucket '" + Bytes(name) + "' is damaged");
    }
    const auto root = Decoder(buckets.value()).fixed<std::uint64_t>();
    KVSTORE_TRY_OK(root != 0 ? rows.enter_page(root)
                             : rows.enter(Bytes(buckets.value().substr(bolt::kBucketHeaderBytes))));
    return rows;
}

Status BoltCursor::enter_page(std::uint64_t id) {
    KVSTORE_TRY(Bytes page, file_->load_page(id));
    read_bytes_ += page.size();
    if (read_bytes_ > file_->page_count_ * file_->page_bytes_ || levels_.size() >= kDepthMax) {
        return damaged("its pages form a cycle at page " + std::to_string(id));
    }
    return enter(std::move(page));
}

Status BoltCursor::enter(Bytes page) {
    if (page.size() < bolt::kPageHeaderBytes) {
        return damaged("an inline bucket is truncated");
    }
    if ((flags_of(page) != bolt::kBranchPage && flags_of(page) != bolt::kLeafPage) ||
        bolt::kPageHeaderBytes + (count_of(page) * bolt::kElementBytes) > page.size()) {
        return damaged(name_of(page) + " has a damaged header");
    }
    levels_.push_back({.page = std::move(page)});
    return {};
}

Result<bool> BoltCursor::next() {
    while (!levels_.empty()) {
        Level& level = levels_.back();
        if (level.next == count_of(level.page)) {
            levels_.pop_back();
            continue;
        }
        const ByteView element =
            ByteView(level.page)
                .substr(bolt::kPageHeaderBytes + (level.next++ * bolt::kElementBytes));
        if (flags_of(level.page) == bolt::kBranchPage) {
            KVSTORE_TRY_OK(enter_page(load_fixed<std::uint64_t>(&element[8])));
            continue;
        }
        Decoder from(element);
        from.bytes(load_fixed<std::uint32_t>(&element[4]));
        key_ = from.bytes(load_fixed<std::uint32_t>(&element[8]));
        value_ = from.bytes(load_fixed<std::uint32_t>(&element[12]));
        if (!from.ok()) {
            return damaged("a row of " + name_of(level.page) + " reaches beyond that page");
        }
        return true;
    }
    return false;
}

}  // namespace kvstore::etcd
