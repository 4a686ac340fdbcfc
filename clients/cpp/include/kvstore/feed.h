// Change feeds: a first copy of a prefix and then every change, at least once.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "kvstore/streams.h"

namespace kvstore {
namespace detail {

class FeedStream;

}  // namespace detail

struct FeedConfig {
    Bytes prefix{};
    bool start_now = false;  // leaves out the first copy
    // How long and how much history waits for the reader. 0: the server's default.
    Milliseconds hold{};
    std::uint64_t hold_bytes = 0;
    std::string reader{};            // the user who may read the feed; empty: its creator
    bool expand_clear = false;       // delivers FLUSHDB as a delete of each key
    bool whole_collections = false;  // fills FeedEvent::items_json
    bool element_changes = false;    // fills FeedEvent::changes_json instead; cluster version 4
};

struct FeedInfo {
    std::string name{};
    std::string keyspace{};
    Bytes prefix{};
    std::string state{};  // "active", "copying", "paused" or "lost"
    std::chrono::duration<double> lag{};
    std::uint64_t held_bytes = 0;
    std::uint64_t epoch = 0;
    std::string last_error{};  // empty if there is none
};

struct ReadFeedOptions {
    Position position{};        // of a batch; empty: the stored position
    bool expand_clear = false;  // even if the feed was not created that way
    // These three are as in WatchOptions.
    std::function<void(WatchState)> on_state{};
    std::optional<Milliseconds> timeout{};
    std::stop_token stop{};
};

struct FeedEvent {
    // kCopy is a key of the first copy. kCopied ends that copy, and has no record.
    // kUnknown is a kind that only a newer client knows.
    enum class Kind : std::uint8_t { kUnknown, kPut, kDelete, kExpire, kClear, kCopy, kCopied };

    Kind kind = Kind::kUnknown;
    Record record{};
    Bytes end{};        // kClear deleted from record.key to before `end`; empty: no upper bound
    bool more = false;  // the next event belongs to the same transaction
    // The timestamp of the change. An event is a repeat if its key has had a higher one.
    std::uint64_t version = 0;
    std::string site{};          // that made the change; empty in a copy, or without a site name
    std::string items_json{};    // the elements of a collection, with `whole_collections`
    bool items_omitted = false;  // the collection is too large for `items_json`
    // The last three are set only with `element_changes`.
    std::string changes_json{};  // of a collection: an array of changes, to be applied in order
    // An event is a repeat unless (version, part) is higher than that of its key's last one.
    std::uint64_t part = 0;
    // The collection has its new state only after further events with this key and version.
    bool incomplete = false;
};

struct FeedBatch {
    std::vector<FeedEvent> events{};  // never empty
    Position position{};              // after the last event
};

// An input range of Result<FeedBatch>. It continues on another node when its
// node fails. It belongs to one thread, and its destructor ends it.
class KVSTORE_API FeedReader {
public:
    explicit FeedReader(std::unique_ptr<detail::FeedStream> stream);
    FeedReader(FeedReader&&) noexcept;
    FeedReader& operator=(FeedReader&&) noexcept;
    ~FeedReader();

    // Returns: nullopt if no batch came within `wait`. Finding another node may add 0.6 s.
    // Errors:  kConflict: the feed is paused, or another reader has taken over. kCompacted: the
    //          feed is lost or was reset. kInvalidArgument: it does not exist. kUnavailable,
    //          kDeadlineExceeded, kBusy: another call tries again and misses nothing. The reader
    //          keeps all other errors, and any error with which it could not begin.
    Result<std::optional<FeedBatch>> next(Milliseconds wait = Milliseconds::max());

    // Durably stores that `batch` and all earlier ones are processed.
    // Errors: kConflict: another reader has taken over. After any error, a retry is safe.
    Status acknowledge(const FeedBatch& batch, const CallOptions& options = {});

    auto begin() { return detail::Cursor<FeedReader, FeedBatch>(*this); }
    static std::default_sentinel_t end() { return {}; }

private:
    std::unique_ptr<detail::FeedStream> stream_;
};

}  // namespace kvstore
