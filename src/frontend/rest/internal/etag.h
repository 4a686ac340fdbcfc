// Entity tags of records: what HTTP's conditions compare.
//
//     "17"      revision 17 of whichever shard holds the key
//     "17-5"    revision 17 of shard 5
//
// A keyspace that was dropped and recreated has other shards, whose revisions begin again: there the
// revision alone would name two records. `default` is never dropped, so its tags need no shard;
// and as programs read a record's mod_revision from them, they have none.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/id.h"

namespace kvstore::rest {

struct Etag {
    Revision revision;
    ShardId shard;  // 0: any

    // With quotes.
    [[nodiscard]] std::string text() const;

    // Also without quotes, marked as weak (W/"17"), and with the name of a coding ("17-gzip"): so
    // proxies send back what they compressed. Nullopt: no tag that text() gave.
    static std::optional<Etag> parse(std::string_view text);

    // Whether this tag of a client names the record of `current`.
    [[nodiscard]] bool names(const Etag& current) const {
        return revision == current.revision && (shard == ShardId() || shard == current.shard);
    }

    friend bool operator==(const Etag&, const Etag&) = default;
};

// Whether If-None-Match names the record: '*', or a list with its tag.
[[nodiscard]] bool lists_etag(std::string_view list, const Etag& current);

}  // namespace kvstore::rest
