#include "kv/tables/past_hash.h"

#include <algorithm>
#include <map>
#include <utility>

#include "collection/header.h"
#include "collection/table.h"
#include "kv/types/lineage.h"
#include "mvcc/page_key.h"
#include "mvcc/table/definitions.h"

namespace kvstore::kv {
namespace {

// Pages have hashes and links beside their fields.
constexpr std::size_t kPastPageBytesMax = 8 * mvcc::kTableHashBytesMax;

class LoadedPages final : public collection::Pages {
public:
    LoadedPages(env::Entropy& entropy, ByteView owner) : entropy_(entropy), owner_(owner) {}
    virtual ~LoadedPages() = default;

    std::optional<ByteView> read(collection::PageAddress page, unsigned /*slot*/) override {
        const auto found = nodes.find(key_of(page));
        return found != nodes.end() ? std::optional<ByteView>(found->second) : std::nullopt;
    }
    void write(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void add(collection::PageAddress /*page*/, ByteView /*node*/) override {}
    void erase(collection::PageAddress /*page*/) override {}
    std::uint64_t random() override { return entropy_.next(); }

    [[nodiscard]] Bytes key_of(collection::PageAddress page) const {
        Bytes key;
        mvcc::make_page_key(owner_, page, key);
        return key;
    }

    std::map<Bytes, Bytes> nodes;

private:
    env::Entropy& entropy_;
    ByteView owner_;
};

std::optional<Bytes> pack_hash(ByteView header, LoadedPages& pages) {
    collection::Table old(header, pages);
    collection::Table packed({}, pages, {.root_leaf_max = SIZE_MAX});
    std::size_t bytes = 0;
    old.visit([&](collection::Element field) {
        bytes += field.name.size() + field.value.size() + 2;
        packed.put(field.name, field.value);
        return bytes <= mvcc::kTableHashBytesMax;
    });
    Bytes whole = packed.finish(collection::Event::kNone, /*keeps_events=*/false);
    return std::max(bytes, whole.size()) <= mvcc::kTableHashBytesMax && !old.has_failed()
               ? std::optional(std::move(whole))
               : std::nullopt;
}

}  // namespace

async::Task<Result<std::optional<Bytes>>> read_packed_hash(ShardReader* reader,
                                                           CallContext context,
                                                           KeyspaceHandle keyspace,
                                                           const mvcc::ScanRow* past,
                                                           Revision as_of) {
    if (collection::next_deadline_of(past->value) != 0 ||
        collection::length_of(past->value) > mvcc::kTableHashBytesMax / 2) {
        co_return std::optional<Bytes>();
    }
    context.loan = nullptr;  // no page stays until the response is sent
    LoadedPages pages(reader->core().env().entropy, past->key);
    const std::uint64_t id = collection::id_of(past->value);
    // A transaction over shards may count at a moment, and still be later than its revision.
    mvcc::ScanRequest request{.from = pages.key_of({.id = id, .number = 1}),
                              .to = pages.key_of({.id = id, .number = UINT64_MAX}),
                              .limit = 2000,
                              .bytes_max = 2 * mvcc::kTableHashBytesMax,
                              .as_of = std::max(as_of, past->record.mod_revision),
                              .shows_pages = true};
    KVSTORE_CO_TRY(const ShardHandle shard,
                   shard_at_revision(*keyspace, past->key, &request.as_of));
    for (std::size_t bytes = 0; bytes <= kPastPageBytesMax;) {
        KVSTORE_CO_TRY(mvcc::ScanPage found, co_await reader->scan(&context, shard, request));
        for (mvcc::ScanRow& page : found.rows) {
            bytes += page.value.size();
            pages.nodes.emplace(std::move(page.key), std::move(page.value));
        }
        if (!found.has_more) {
            co_return bytes <= kPastPageBytesMax ? pack_hash(past->value, pages) : std::nullopt;
        }
        request.from = std::move(found.next);
    }
    co_return std::optional<Bytes>();
}

}  // namespace kvstore::kv
