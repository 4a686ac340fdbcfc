#include "feeds/link/inventory.h"

#include <map>
#include <set>
#include <utility>

#include "base/hash.h"
#include "feeds/link/link_rows.h"
#include "kv/catalog/function_store.h"
#include "kv/types/keyspace_record.h"

namespace kvstore::feeds {
namespace {

using Inventory = std::vector<InventoryItem>;

void list_linked_tables(const mvcc::TableDefinitions& tables, ByteView prefix, Inventory& to) {
    for (const mvcc::TableDefinition& table : tables.all) {
        if (!table.prefix.starts_with(prefix) && !prefix.starts_with(table.prefix)) {
            continue;
        }
        const std::vector<Bytes> parts{table.prefix, table.delimiter, table.schema_text};
        to.push_back({.kind = InventoryItem::Kind::kTable,
                      .name = table.name,
                      .hash = hash64(encode_fields(parts))});
        for (const mvcc::IndexDefinition& each : table.indexes) {
            to.push_back({.kind = InventoryItem::Kind::kIndex,
                          .name = table.name + "." + each.index.name,
                          .hash = hash64(encode_fields(each.index))});
        }
    }
}

async::Task<void> list_unlinked_keyspaces(Shared* shared,
                                          const kv::CallContext* caller,
                                          const LinkRecord* link,
                                          Inventory* to) {
    kv::Kv& kv = shared->kv;
    std::set<std::string> linked;
    for (const LinkRecord& other : shared->rows.known().load_all<LinkRecord>()) {
        if (!other.is_dropped && other.peer == link->peer) {
            linked.insert(other.definition.keyspace);
        }
    }
    const kv::CallContext context{.deadline = kv.deadline_after(kCallTimeout)};
    std::set<std::string> names;
    for (const kv::KeyspaceInfo& info : kv.keyspaces().list()) {
        const kv::KeyspaceHandle keyspace = kv.keyspaces().find(info.name);
        if (keyspace == nullptr || linked.contains(info.name) || kv::is_aside(info.name)) {
            continue;
        }
        // One that does not respond may have keys.
        const Result<std::uint64_t> count = co_await kv.reads().count_keys(context, keyspace);
        if (!count.ok() || *count != 0) {
            names.insert(shared->access.authorizer().may_know(*caller, info.name) ? info.name : "");
        }
    }
    for (const std::string& name : names) {
        to->push_back({.kind = InventoryItem::Kind::kKeyspace, .name = name});
    }
}

}  // namespace

async::Task<Result<Inventory>> take_inventory(Shared* shared,
                                              const kv::CallContext* caller,
                                              const LinkRecord* link) {
    kv::Kv& kv = shared->kv;
    const LinkDefinition& definition = link->definition;
    KVSTORE_CO_TRY_OK(co_await kv.keyspaces().refresh(kv.deadline_after(kCallTimeout)));
    KVSTORE_CO_TRY(const kv::KeyspaceHandle keyspace,
                   co_await find_link_keyspace(&kv, definition.keyspace));
    KVSTORE_CO_TRY(const kv::FunctionsHandle functions,
                   kv::functions_of(*kv.view(), /*known=*/nullptr));
    Inventory items;
    for (const auto& [name, library] : functions->by_name()) {
        items.push_back({.kind = InventoryItem::Kind::kFunctionLibrary,
                         .name = name,
                         .hash = hash64(library.code)});
    }
    list_linked_tables(*kv.tables_of(*keyspace), definition.prefix, items);
    if (definition.sends() && definition.prefix.empty()) {
        co_await list_unlinked_keyspaces(shared, caller, link, &items);
    }
    co_return items;
}

std::vector<InventoryGap> gaps_of(const LinkDefinition& link,
                                  const Inventory& own,
                                  const Inventory& remote) {
    std::vector<InventoryGap> gaps;
    const auto add = [&gaps](const Inventory& source, const Inventory& target, bool is_here) {
        std::map<std::pair<InventoryItem::Kind, std::string>, std::uint64_t> hashes;
        for (const InventoryItem& item : target) {
            // Keyspaces of one name are not equal without a link.
            if (item.kind != InventoryItem::Kind::kKeyspace) {
                hashes[{item.kind, item.name}] = item.hash;
            }
        }
        for (const InventoryItem& item : source) {
            const auto found = hashes.find({item.kind, item.name});
            if (found == hashes.end() || found->second != item.hash) {
                gaps.push_back({.kind = item.kind,
                                .name = item.name,
                                .is_here = is_here,
                                .is_different = found != hashes.end()});
            }
        }
    };
    if (link.sends()) {
        add(own, remote, /*is_here=*/false);
    }
    if (link.receives()) {
        add(remote, own, /*is_here=*/true);
    }
    return gaps;
}

}  // namespace kvstore::feeds
