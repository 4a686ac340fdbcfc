#include "kv/cores/catalog_broadcast.h"

#include "replication/cores/spread.h"

namespace kvstore::kv {

struct CatalogBroadcast::Entry {
    struct Shard {
        replication::ShardPlace place;
        Bytes range_start;
        Bytes range_end;
        cluster::Resharding resharding;
    };

    KeyspaceInfo info;
    std::vector<Shard> shards;
    ShardId next_id;
};

// The catalogue of the main core at one moment. Immutable.
struct CatalogBroadcast::Snapshot {
    std::uint64_t number = 0;  // higher in a newer one
    std::map<std::string, Entry> keyspaces;
    std::shared_ptr<const cluster::ClusterView> view;
    Status exclusion;
};

CatalogBroadcast::CatalogBroadcast(replication::Spread& spread,
                                   const std::vector<CoreContext*>& cores)
    : spread_(spread) {
    KVSTORE_ASSERT(cores.front()->is_home());
    for (std::uint32_t core = 0; core < cores.size(); ++core) {
        copies_.push_back({.core = cores[core], .shards = &spread.shards_of(env::CoreId(core))});
    }
}

void CatalogBroadcast::publish() {
    CoreContext& home = *copies_.front().core;
    auto snapshot = std::make_shared<Snapshot>();
    snapshot->number = ++copies_.front().number;
    snapshot->view = home.view();
    snapshot->exclusion = home.exclusion();
    for (const auto& [name, keyspace] : home.keyspaces().by_name()) {
        Entry& entry = snapshot->keyspaces[name];
        entry.info = keyspace->info();
        if (keyspace->is_quorum()) {
            continue;
        }
        entry.next_id = keyspace->shards().front()->first_unknown_id();
        for (const ShardHandle& shard : keyspace->all_shards()) {
            entry.shards.push_back({.place = spread_.place_of(shard->id()),
                                    .range_start = shard->range_start(),
                                    .range_end = shard->range_end(),
                                    .resharding = shard->resharding()});
        }
    }
    for (std::uint32_t core = 1; core < copies_.size(); ++core) {
        home.env().cores.post(env::CoreId(core),
                              [this, core, snapshot] { apply(copies_[core], snapshot); });
    }
}

void CatalogBroadcast::apply(Copy& copy, const std::shared_ptr<const Snapshot>& snapshot) {
    if (snapshot->number <= copy.number) {
        return;
    }
    copy.number = snapshot->number;
    CoreContext& core = *copy.core;
    // They are dropped last, since a renamed keyspace takes over their open shards.
    std::vector<KeyspaceHandle> removed;
    for (const KeyspaceInfo& known : core.keyspaces().list()) {
        const auto entry = snapshot->keyspaces.find(known.name);
        if (entry == snapshot->keyspaces.end() || entry->second.info.shard != known.shard) {
            removed.push_back(core.keyspaces().remove(known.name));
        }
    }
    std::set<env::CoreId> owners;
    for (const auto& [name, entry] : snapshot->keyspaces) {
        apply_keyspace(copy, entry, owners);
    }
    core.copy_from_home(snapshot->view, snapshot->exclusion);
    for (const KeyspaceHandle& keyspace : removed) {
        forget(copy, keyspace->drop());
    }
    core.keyspaces().note_change();
    // A request of this core could overtake what the main core has posted to them.
    owners.erase(env::kHomeCore);
    owners.erase(core.env().cores.self());
    if (core.gate().is_closing()) {
        return;
    }
    for (const env::CoreId owner : owners) {
        core.env().cores.post(owner,
                              [this, owner, snapshot] { apply(copies_[owner.value()], snapshot); });
    }
}

void CatalogBroadcast::apply_keyspace(Copy& copy,
                                      const Entry& entry,
                                      std::set<env::CoreId>& owners) {
    Keyspaces& keyspaces = copy.core->keyspaces();
    Keyspace& keyspace = keyspaces.add(entry.info);
    if (keyspace.is_quorum()) {
        keyspace.show_as_quorum(entry.info);
        return;
    }
    std::vector<Keyspace::Part> parts;
    for (const Entry::Shard& shard : entry.shards) {
        const ShardHandle known = keyspaces.find_shard(shard.place.shard);
        if (known == nullptr) {
            owners.insert(shard.place.core);
        }
        parts.push_back(
            {.id = shard.place.shard,
             .range_start = shard.range_start,
             .range_end = shard.range_end,
             .group = known != nullptr ? &known->group() : &copy.shards->open(shard.place),
             .resharding = shard.resharding});
    }
    forget(copy, keyspaces.update(keyspace, entry.info, std::move(parts), entry.next_id));
    keyspaces.add_shards(keyspace);
}

void CatalogBroadcast::forget(Copy& copy, const std::vector<ShardId>& gone) {
    for (const ShardId shard : gone) {
        const ShardHandle known = copy.core->keyspaces().find_shard(shard);
        if (known == nullptr || known->is_gone()) {  // else its keyspace has a new name
            copy.core->keyspaces().remove_shard(shard);
            copy.shards->close(shard);
        }
    }
}

}  // namespace kvstore::kv
