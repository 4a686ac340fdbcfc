// Lists, searches and measures the keys under a prefix, with a bounded amount of work for each call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "access/access.h"
#include "services/point_in_time.h"

namespace kvstore::services {

struct BrowseQuery {
    Bytes prefix;
    Bytes delimiter{};  // not empty: keys that have it after the prefix are grouped into folders
    Bytes key_part{};   // not empty: only keys that contain it after the prefix
    Bytes value_part{};
    std::size_t limit = 200;  // of folders and keys together
};

struct BrowsedKey {
    Bytes key;
    mvcc::Record record;  // without its value
    // Bytes of a string, or elements of a collection. Nullopt: it was not read.
    std::optional<std::uint64_t> size{};
};

struct BrowsePage {
    std::vector<Bytes> folders;  // each ends with the delimiter
    std::vector<BrowsedKey> keys;
    std::uint64_t examined_count = 0;
};

struct PrefixSummary {
    static constexpr std::size_t kLargestMax = 20;

    std::uint64_t key_count = 0;
    std::uint64_t bytes = 0;  // of keys and string values
    std::vector<BrowsedKey> largest_strings;
    std::vector<BrowsedKey> largest_collections;
};

// Shows only the part of the prefix that the caller has the permission for. A page is not one
// moment, unless it is of the past.
//
// Lifetime  Serves one call of list() or summarize(), and outlives it.
// Errors    Those of Access::scan() and PointInTime::scan(). kUnimplemented: folders of a quorum
//           keyspace. kInvalidArgument: a cursor that cursor() has not returned.
class Browser {
public:
    // A search or a summary stops after this much.
    static constexpr std::size_t kExaminedKeysMax = 50'000;
    static constexpr std::size_t kExaminedBytesMax = 8U << 20U;

    Browser(access::Access& access, kv::CallContext context, kv::KeyspaceHandle keyspace)
        : access_(access), context_(std::move(context)), keyspace_(std::move(keyspace)) {}

    // `time_ms` 0: now. An empty `cursor` starts at the first key.
    async::Task<Result<BrowsePage>> list(BrowseQuery query,
                                         std::uint64_t time_ms,
                                         std::string cursor);
    async::Task<Result<PrefixSummary>> summarize(Bytes prefix, std::string cursor);

    // Where the next call continues, as text for a URL. Nullopt: the prefix has no more keys.
    [[nodiscard]] std::optional<std::string> cursor() const;

private:
    async::Task<Status> open(Bytes prefix, Verb verb, std::uint64_t time_ms, std::string cursor);
    [[nodiscard]] bool is_ordered() const { return keyspace_->has(kv::Capability::kKeyOrder); }
    [[nodiscard]] bool has_budget() const {
        return examined_count_ < kExaminedKeysMax && examined_bytes_ < kExaminedBytesMax;
    }
    // Reads the next rows, and moves past them. Requires: `ranges_` is not empty.
    async::Task<Result<std::vector<mvcc::ScanRow>>> read_rows(std::size_t limit);
    // Drops all keys before `key` from `ranges_`.
    void skip_to(ByteView key);
    async::Task<Status> list_folder(const BrowseQuery* query, BrowsePage* page);
    async::Task<Status> search(const BrowseQuery* query, BrowsePage* page);
    async::Task<void> add_sizes(std::vector<BrowsedKey>* keys);

    access::Access& access_;
    kv::CallContext context_;
    kv::KeyspaceHandle keyspace_;
    Verb verb_ = Verb::kList;
    std::optional<kv::ReadPoint> moment_;
    std::vector<security::KeyRange> ranges_;  // that are left, rising
    std::uint64_t ring_cursor_ = 0;           // in a quorum keyspace
    std::size_t examined_count_ = 0;
    std::size_t examined_bytes_ = 0;
};

// The size that BrowsedKey has for a record with this value.
[[nodiscard]] std::optional<std::uint64_t> browsed_size(mvcc::ValueKind kind, ByteView value);

}  // namespace kvstore::services
