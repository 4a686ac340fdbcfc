// Reads by time and undo in one keyspace, for one caller. docs/reference/backup.md has the rules.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/access.h"
#include "kv/past/read_point.h"

namespace kvstore::services {

using security::Verb;

// How far paging through the past has come. Its moments keep all pages at the same state.
struct PastCursor {
    // Errors: kInvalidArgument: not what text() gave.
    static Result<PastCursor> parse(std::string_view text);
    // For URLs as it is.
    [[nodiscard]] std::string text() const;

    kv::ReadPoint moment;
    std::optional<kv::ReadPoint> until{};  // of an undo
    Bytes next{};
};

struct UndoOrder {
    Bytes prefix;
    std::uint64_t to_ms = 0;
    // The end of the mistake. 0: not known, so no key that exists is touched.
    std::uint64_t until_ms = 0;
    bool is_dry_run = false;
};

struct UndoStep {
    static constexpr std::size_t kLeftKeysMax = 10;

    std::uint64_t back_count = 0;
    std::uint64_t removed_count = 0;
    std::uint64_t left_count = 0;     // changed meanwhile
    std::uint64_t refused_count = 0;  // their old value does not match the schema of their table
    std::uint64_t ended_count = 0;    // not brought back, since their TTL or lease has expired
    std::uint64_t seen_count = 0;
    std::uint64_t seen_bytes = 0;
    std::vector<Bytes> left_keys;  // the first few
    // For PastCursor::next: a key, or a position within a large collection. None: it was the last.
    std::optional<Bytes> next;
};

// Lifetime  Outlives its calls; the Access outlives it.
// Errors    Those of Access and of kv::Past::find_read_point(). kCompacted points to `backup restore`.
class PointInTime {
public:
    PointInTime(access::Access& access, kv::CallContext context, kv::KeyspaceHandle keyspace)
        : access_(access), context_(std::move(context)), keyspace_(std::move(keyspace)) {}

    async::Task<Result<kv::ReadPoint>> find_read_point(Bytes from, Bytes to, std::uint64_t time_ms);
    // As Access::scan(), without the keys that had expired then. Only the last page can be empty.
    async::Task<Result<mvcc::ScanPage>> scan(const kv::ReadPoint* moment,
                                             mvcc::ScanRequest request);
    async::Task<Result<std::optional<kv::OwnedRecord>>> get(
        Bytes key, std::uint64_t time_ms, access::CacheUse use = access::CacheUse::kCount);

    // Both need `read` on the prefix, and `write` too.
    async::Task<Result<PastCursor>> begin_undo(UndoOrder order);
    // Undoes a page of keys at the cursor's times, and has their history kept for some minutes.
    // A step may be repeated, also after an error with an unknown effect.
    async::Task<Result<UndoStep>> undo(UndoOrder order, const PastCursor* cursor);

private:
    async::Task<Result<mvcc::ScanPage>> read_page(const kv::ReadPoint* moment,
                                                  mvcc::ScanRequest request);
    Result<access::KvHandle> authorize_undo(ByteView prefix);

    access::Access& access_;
    kv::CallContext context_;
    kv::KeyspaceHandle keyspace_;
};

}  // namespace kvstore::services
