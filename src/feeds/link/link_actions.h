// The actions of operators on sites and links. They check no permission.
//
// Runs on  The main core.
// Errors   kNotFound: there is no such link. kConflict: only the site that owns it can do that.
//          Those of RowStore and RemoteSite.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "env/worker.h"
#include "feeds/base/shared.h"
#include "feeds/link/compare.h"
#include "feeds/link/inventory.h"
#include "feeds/read/key_states.h"

namespace kvstore::feeds {

// Errors: kConflict: the site has links, whose stamps carry its name.
async::Task<Result<SiteRecord>> set_site(Shared* shared, std::string name);

enum class Rejoin : std::uint8_t {
    kSendUnsent,  // rule 6
    kTakeRemote,  // this site becomes equal to the remote one
    kSendAll,     // both get the newest of everything; keys with forgotten deletes come back
    kTakeLocal,   // the remote site becomes equal to this one
};

// Asks the remote site first. It succeeds again for the same link. A two-way link begins
// with a rejoin of the kind `how`.
// Errors: those of add_link(), from either site. kInvalidArgument: the range of a two-way link
//         has a collection.
async::Task<Result<LinkRecord>> create_link(Shared* shared,
                                            std::string name,
                                            LinkDefinition definition,
                                            LinkOwner owner,
                                            Rejoin how,
                                            env::Worker* stop);

// Changes a link that this site owns, and restarts its worker.
async::Task<Result<LinkRecord>> change_link(Shared* shared,
                                            std::string name,
                                            Callback<Status(LinkRecord&, LinkOwner&)> edit);

// It also tells the remote site, if that responds soon.
async::Task<Result<LinkRecord>> pause_link(Shared* shared, std::string name, env::Worker* stop);

// Errors: kInvalidArgument: that way does not suit the link, or its state.
//         kUnimplemented: kTakeLocal below cluster version 4.
async::Task<Result<LinkRecord>> rejoin_link(Shared* shared, std::string name, Rejoin how);

// Returns: why the remote site still has its side of the link; ok if it has dropped it.
struct Dropped {
    Status remote;
};
async::Task<Result<Dropped>> drop_link(Shared* shared, std::string name, env::Worker* stop);

// Suspends: until the writes that either site has acknowledged before the call have crossed.
// Errors:   kDeadlineExceeded, with the link's state. kConflict: it is stopped.
async::Task<Status> wait_for_link(Shared* shared,
                                  std::string name,
                                  Duration timeout,
                                  env::Worker* stop);

struct Comparison {
    std::uint64_t compared_count = 0;  // of this site's keys
    std::vector<KeyDifference> differences;
    std::optional<KeyPlace> next;      // nullopt: the range is done
    bool has_details = false;          // both sites are at kCompareDetailsLevel
    std::vector<InventoryGap> gaps{};  // only at the start of the range
};
// Compares from `from` on, for a few seconds or until it has found many differences.
async::Task<Result<Comparison>> verify_link(Shared* shared,
                                            const kv::CallContext* caller,
                                            LinkRecord link,
                                            KeyPlace from,
                                            env::Worker* stop);

// The keys with a conflict from `from` on: about `limit`, or those that a few seconds find.
async::Task<Result<KeyPage>> list_conflicts(Shared* shared,
                                            LinkRecord link,
                                            Bytes from,
                                            std::size_t limit);

}  // namespace kvstore::feeds
