// Writes and reads hashes as records and pages, for tests below the Redis front end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "collection/table.h"
#include "kv/kv.h"
#include "kv/shard/key_requests.h"
#include "mvcc/edit.h"
#include "mvcc/page_key.h"

namespace kvstore::kv::testing {

using HashFields = std::map<Bytes, Bytes>;

// From about 100 fields on, the hash has pages.
inline HashFields numbered_fields(std::size_t count, ByteView value) {
    HashFields fields;
    for (std::size_t i = 0; i < count; ++i) {
        fields["field" + std::to_string(i)] = Bytes(value) + std::to_string(i);
    }
    return fields;
}

class PagesByKey final : public collection::Pages {
public:
    PagesByKey(ByteView owner, env::Env& env) : owner_(owner), env_(env) {}
    virtual ~PagesByKey() = default;

    std::optional<ByteView> read(collection::PageAddress page, unsigned /*slot*/) override {
        const auto found = nodes.find(key_of(page));
        return found != nodes.end() ? std::optional<ByteView>(found->second) : std::nullopt;
    }
    void write(collection::PageAddress page, ByteView node) override { nodes[key_of(page)] = node; }
    void add(collection::PageAddress page, ByteView node) override { write(page, node); }
    void erase(collection::PageAddress page) override { nodes.erase(key_of(page)); }
    std::uint64_t random() override { return env_.entropy.next(); }

    [[nodiscard]] Bytes key_of(collection::PageAddress page) const {
        Bytes key;
        mvcc::make_page_key(owner_, page, key);
        return key;
    }

    std::map<Bytes, Bytes> nodes;

private:
    Bytes owner_;
    env::Env& env_;
};

// kStaged stops before the header, with a drop marker that expires in an hour.
enum class HashWrite : std::uint8_t { kWhole, kStaged };

inline async::Task<Status> put_hash(Kv* kv,
                                    KeyspaceHandle keyspace,
                                    Bytes key,
                                    HashFields fields,
                                    HashWrite how = HashWrite::kWhole) {
    PagesByKey pages(key, kv->env());
    collection::Table table({}, pages);
    for (const auto& [name, value] : fields) {
        table.put(name, value);
    }
    const Bytes header = table.finish(collection::Event::kHset, /*keeps_events=*/false);
    const Bytes marker = pages.key_of({.id = collection::id_of(header), .number = 0});
    mvcc::Command command;
    const auto add_edit = [&command](mvcc::ValueKind kind, ByteView name, ByteView value) {
        command.operations.push_back({.kind = mvcc::OperationKind::kEdit,
                                      .key = name,
                                      .argument = value,
                                      .delta = mvcc::Edit{.kind = kind}.pack()});
    };
    for (const auto& [page_key, node] : pages.nodes) {
        add_edit(mvcc::ValueKind::kPage, page_key, node);
    }
    if (how == HashWrite::kWhole) {
        add_edit(mvcc::ValueKind::kHash, key, header);
    } else {
        add_edit(mvcc::ValueKind::kPage, marker, {});
        command.operations.back().expiry_mode = mvcc::ExpiryMode::kAfter;
        command.operations.back().expires_at_ms = 3'600'000;
    }
    const auto outcome = co_await kv->writes().execute({}, keyspace, &command);
    co_return outcome.status();
}

// Of all shards, with the drop markers that have not expired.
inline async::Task<Result<std::map<Bytes, Bytes>>> load_pages(Kv* kv, KeyspaceHandle keyspace) {
    std::map<Bytes, Bytes> pages;
    const CallContext context;
    const std::vector<ShardHandle> shards = keyspace->shards();
    for (const ShardHandle& shard : shards) {
        mvcc::ScanRequest request{
            .from = Bytes(mvcc::kPagePrefix), .to = Bytes(mvcc::kPagesEnd), .shows_pages = true};
        for (bool has_more = true; has_more;) {
            ScanRange page_read{request};
            KVSTORE_CO_TRY(mvcc::ScanPage page,
                           co_await kv->shard_client().read(context, shard, std::move(page_read)));
            for (mvcc::ScanRow& row : page.rows) {
                pages[row.key] = std::move(row.value);
            }
            has_more = page.has_more;
            request.from = std::move(page.next);
        }
    }
    co_return pages;
}

// Empty: the key is absent, no hash, or damaged.
inline async::Task<Result<HashFields>> load_hash(Kv* kv, KeyspaceHandle keyspace, Bytes key) {
    KVSTORE_CO_TRY(const auto found, co_await kv->reads().get({}, keyspace, key, Revision()));
    PagesByKey pages(key, kv->env());
    KVSTORE_CO_TRY(pages.nodes, co_await load_pages(kv, keyspace));
    HashFields fields;
    if (found && found->record.kind == mvcc::ValueKind::kHash &&
        collection::verify(found->value, pages)) {
        collection::Table(found->value, pages).visit([&fields](collection::Element element) {
            return fields.emplace(element.name, element.value).second;
        });
    }
    co_return fields;
}

}  // namespace kvstore::kv::testing
