// Finds the feeds and links that an operator's command would break, before the command acts.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/array.hpp>

#include "feeds/base/shared.h"

namespace kvstore::feeds {

// A feed or link that stops working.
struct Breakage {
    enum class Kind : std::uint8_t { kFeed, kLink };

    [[nodiscard]] std::string_view noun() const { return kind == Kind::kFeed ? "feed" : "link"; }

    Kind kind = Kind::kFeed;
    std::string name{};
    // Both are phrases in lower case, without a full stop.
    std::string reason{};    // "its keyspace is dropped"
    std::string remedy{};    // "run `kvstore feed drop orders`"
    bool is_certain = true;  // false: `reason` names the condition
};

// What a command is about to do.
struct Action {
    enum class Kind : std::uint8_t {
        kDropKeyspace,
        kDisableHistory,
        kRestore,  // which replaces only an empty keyspace
        kReplace,
        kErase,
        kRemoveLogin,
        kRecover,
    };

    Kind kind = Kind::kDropKeyspace;
    std::string keyspace{};  // empty: all
    Bytes prefix{};          // of kErase
    std::string login{};     // of kRemoveLogin, as security::Credential::label() gives it
    bool may_link = false;   // that login has the permission `link`
};

// Feeds that are lost already are left out.
// Runs on  The main core.
// Errors:  kInvalidArgument: a link forbids the action. Those of RowStore::load().
async::Task<Result<std::vector<Breakage>>> find_breakages(Shared* shared, Action action);
// The same from given rows. It finds nothing for kErase, which needs a look at the backlogs.
[[nodiscard]] std::vector<Breakage> list_breakages(const metadata::Transaction& rows,
                                                   const Action& action);

// For a feed, or the feed of a link, whose history an erasure has dropped.
[[nodiscard]] Breakage erased_feed(const FeedRecord& feed);
// Those of the feeds that have become lost since the records were read, during an erasure.
async::Task<std::vector<Breakage>> find_erased_feeds(Shared* shared,
                                                     std::vector<FeedRecord> before);

// The member `breaks` of a response: objects with `kind` ("feed" or "link"), `name`, `certain`,
// `reason` and `remedy`. The command line prints it with breakages_text() of cli/admin/breakages.h.
[[nodiscard]] boost::json::array breakages_json(std::span<const Breakage> breakages);

}  // namespace kvstore::feeds
