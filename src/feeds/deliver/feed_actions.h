// The actions of operators on feeds. They check no permission.
//
// Runs on  The main core.
// Errors   kNotFound: there is no such feed. Those of RowStore.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "feeds/base/shared.h"
#include "feeds/deliver/webhook_change.h"

namespace kvstore::feeds {

// A link sends pages, and not the elements that a command has added and soon removed.
// Errors: kInvalidArgument: the feed delivers element changes, and the link makes a copy of its keys.
Status check_sees_elements(std::string_view feed_name,
                           const FeedDefinition& feed,
                           const LinkRecord& link);

// It succeeds again for the same definition. `creator` becomes the sender of a webhook,
// and `options` apply to it.
// Errors: kAlreadyExists, kInvalidArgument, kTooLarge. Those of find_feed_keyspace().
async::Task<Result<FeedRecord>> create_feed(Shared* shared,
                                            std::string name,
                                            FeedDefinition definition,
                                            security::Credential creator,
                                            WebhookChange options = {});

// Looks at the feed's backlog now, and stores what that shows. With `advances`, a feed without
// unread changes moves to the present.
async::Task<Result<FeedRecord>> examine_feed(Shared* shared, std::string name, bool advances);
// The same for all of them at once. A feed that cannot be examined stays as it is.
async::Task<void> examine_feeds(Shared* shared, std::vector<FeedRecord>* feeds, bool advances);

// The next reader gets a `clear` and a new copy.
async::Task<Result<FeedRecord>> reset_feed(Shared* shared, std::string name);

struct Skipped {
    std::size_t event_count = 0;
    Bytes first_key{};
};
// Passes the batch that a webhook has refused, or else the next one.
// Errors: kConflict: there is none. kCompacted: the feed is lost.
async::Task<Result<Skipped>> skip_batch(Shared* shared, std::string name);

async::Task<Status> drop_feed(Shared* shared, std::string name);

// Starts a new generation at `position`, and creates the feed if it does not exist.
void restart_feed(metadata::Transaction& rows,
                  const std::string& name,
                  const FeedDefinition& definition,
                  const FeedPosition& position);

// An estimate of the history that this node's replicas keep for the feed.
[[nodiscard]] std::uint64_t held_bytes(const FeedRecord& feed,
                                       const std::vector<replication::ShardStatistics>& replicas);

}  // namespace kvstore::feeds
