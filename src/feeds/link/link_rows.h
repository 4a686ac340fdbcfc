// Adds and removes the rows of links, and brings their rules to the shards. Both sites use it.
//
// Runs on  The main core.
#pragma once

#include <string>
#include <vector>

#include "env/worker.h"
#include "feeds/base/shared.h"
#include "mvcc/link/link_rules.h"

namespace kvstore::feeds {

[[nodiscard]] Origin origin_of(const kv::Kv& kv, const kv::Keyspace& keyspace);
// The definition of the link's feed. Its hold is rule 6: half of the time that tombstones last.
[[nodiscard]] FeedDefinition feed_of(const LinkDefinition& link);
// The links of a keyspace that are not dropped.
[[nodiscard]] std::vector<LinkRecord> links_in(const metadata::Transaction& rows,
                                               const std::string& keyspace);
[[nodiscard]] mvcc::LinkRules rules_of(const metadata::Transaction& rows,
                                       const std::string& keyspace);

// Errors: those of find_feed_keyspace(), also for a cache or the etcd API.
async::Task<Result<kv::KeyspaceHandle>> find_link_keyspace(kv::Kv* kv, std::string name);
// Errors: kInvalidArgument: this site has no name, or the other has the same.
Status check_sites(const SiteRecord& own, const std::string& other);
// Whether the link can stand beside the others. Errors: kAlreadyExists, kInvalidArgument, kTooLarge.
Status check_new_link(const metadata::Transaction& rows, const LinkRecord& link);
// A copy would delete the keys of its target. Errors: kConflict: the link only receives, and its
// range has keys.
async::Task<Status> check_target_is_empty(Shared* shared,
                                          kv::KeyspaceHandle keyspace,
                                          LinkRecord link);

// Stores the link, and has the rules of its keyspace logged to every shard.
// Errors: those of the checks above, and of a write. The link may exist then.
async::Task<Status> add_link(Shared* shared, LinkRecord link, bool replaces);
// The caller stores the link, and then calls apply_rules() if it is a copy.
void set_ordered(metadata::Transaction& rows, LinkRecord& link, bool is_ordered);
// Suspends: until every shard of the keyspace has the newest rules.
async::Task<Status> apply_rules(Shared* shared, std::string keyspace);
// Its row stays under another name, until the stamps of its keys are removed.
async::Task<Status> remove_link(Shared* shared, std::string name);

[[nodiscard]] Status replaced_keyspace_status();
// Keeps the shards of linked keyspaces supplied with their rules, also after a restore, and stops
// the links of a keyspace that was replaced. Runs until `stop`, on the leader of the system shard.
async::Task<void> keep_rules(Shared* shared, env::Worker* stop);

// The revisions up to which a position has delivered every key. Nullopt: a shard is not known.
[[nodiscard]] std::optional<RangeRevisions> revisions_at(kv::Kv& kv, const FeedPosition& position);
// The same for the present.
async::Task<Result<RangeRevisions>> current_revisions(kv::Kv* kv, LinkDefinition link);

}  // namespace kvstore::feeds
