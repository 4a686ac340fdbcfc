// Reads keys together with their hidden rows, at one revision of a shard.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "collection/pages.h"
#include "feeds/base/records.h"
#include "kv/kv.h"
#include "mvcc/link/link_stamp.h"

namespace kvstore::feeds {

struct KeyState {
    // As mvcc::stamp_of().
    [[nodiscard]] std::optional<mvcc::LinkStamp> stamp(const std::string& site) const {
        return mvcc::stamp_of(record ? &*record : nullptr, stored, site);
    }
    [[nodiscard]] Revision changed_at() const {
        return std::max(record ? record->mod_revision : Revision(),
                        stored ? stored->revision : Revision());
    }

    Bytes key;
    Bytes value{};
    // Its value view is empty. It may have expired without having been deleted yet.
    std::optional<mvcc::Record> record{};
    std::optional<mvcc::StoredStamp> stored{};
    Version stored_at{};
    std::optional<mvcc::LinkConflict> conflict{};
    mvcc::Record conflict_row{};  // without its value
    Revision cursor_revision{};   // of the cursor of a link with this prefix; 0: it has none
};

struct KeyPage {
    ShardId shard{};
    Revision revision{};
    std::vector<KeyState> keys{};
    std::optional<Bytes> next{};  // nullopt: the range ends with this page
};

struct KeyQuery {
    enum class Records : std::uint8_t { kWhole, kWithoutValues, kNone };

    Bytes from{};
    Bytes to{};
    Records records = Records::kWhole;
    bool has_stamps = false;
    std::size_t limit = 2000;
    std::size_t bytes_max = 1U << 20U;
};

// Runs on  The core of `kv`, for all of these.
// Errors   kCompacted. kUnavailable, also for a shard that has moved. Those of a read.

// One page, of the shard's part of the range. `next` goes on in the following shard.
// Requires: the shard holds `query.from`.
async::Task<Result<KeyPage>> read_keys(kv::Kv* kv,
                                       kv::ShardHandle shard,
                                       Revision revision,
                                       KeyQuery query);
// The same at the newest revision of the shard that holds `query.from`.
async::Task<Result<KeyPage>> read_newest_keys(kv::Kv* kv,
                                              kv::KeyspaceHandle keyspace,
                                              KeyQuery query);

// Returns: nullopt: it has more than `bytes_max`.
async::Task<Result<std::optional<mvcc::WholeCollection>>> read_collection(
    kv::Kv* kv, ShardId shard, Revision revision, const KeyState* key, std::size_t bytes_max);

// One page of a scan that shows hidden rows. `request.as_of` is a revision of the shard.
async::Task<Result<mvcc::ScanPage>> read_hidden_rows(kv::Kv* kv,
                                                     ShardId shard,
                                                     mvcc::ScanRequest request);

using mvcc::WholePages;

// Errors: kCompacted: it was removed after a split or merge.
Result<kv::ShardHandle> find_shard(kv::Kv& kv, ShardId id);
// Turns kMoved, which only kv knows how to handle, into kUnavailable.
[[nodiscard]] Status without_move(const Status& status);

}  // namespace kvstore::feeds
