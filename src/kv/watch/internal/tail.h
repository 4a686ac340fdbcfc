// The one reader of a shard's changes on a core, for all watches there.
//
// It follows the shard and keeps the newest pages. A watch that has caught up sleeps, costs nothing
// while other keys change, and moves along with the tail. Watches that are further behind share a
// second reader, which fetches one page at a time.
//
// The first reader rebuilds no string from a patch. A watch that needs such a value gets the page
// again from the second reader, so values are rebuilt only for it, and at the pace of its client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/callback.h"
#include "kv/shard/shard_client.h"

namespace kvstore::kv {

struct Interest;

// Whole revisions without a gap; at least one. The stamp row of a linked key is a change of the
// kind kStamp. It has no change with the key of a page.
struct Page {
    explicit Page(std::vector<mvcc::Change> all);

    [[nodiscard]] Revision first() const { return changes.front().revision; }
    [[nodiscard]] Revision last() const { return changes.back().revision; }
    [[nodiscard]] bool has(Revision revision) const {
        return first() <= revision && revision <= last();
    }
    // The changes from this revision to the end of the page.
    [[nodiscard]] std::span<const mvcc::Change> from(Revision revision) const;
    [[nodiscard]] std::span<const mvcc::Change> of(Revision revision) const;
    // Whether it has all values that the watch needs.
    [[nodiscard]] bool serves(const Interest& interest) const;

    std::vector<mvcc::Change> changes;
    std::vector<Bytes> keys_without_value;  // sorted
    std::size_t bytes = 0;
};
using PagePtr = std::shared_ptr<const Page>;

// What one watch wants, for all its readers.
struct Interest {
    [[nodiscard]] bool has(ByteView key) const { return key >= from && (to.empty() || key < to); }

    Bytes from;
    Bytes to;
    Callback<void()> on_ready;
    mvcc::Previous previous = mvcc::Previous::kOmit;
    bool is_for_feed = false;
    bool shows_pages = false;
    bool shows_elements = false;
    bool shows_deleted_pages = false;
    bool needs_strings = true;
};

class Tail;

// A place in a tail, and a wait for what follows it.
//
// Lifetime  Ends before its interest. It keeps the tail reading.
class TailReader {
public:
    enum class Wakes : std::uint8_t { kForItsKeys, kForAnything };

    TailReader(std::shared_ptr<Tail> tail, Interest& interest, Revision passed);
    TailReader(const TailReader&) = delete;
    TailReader& operator=(const TailReader&) = delete;
    ~TailReader();

    // Everything up to here is dealt with.
    [[nodiscard]] Revision passed() const;
    // Both end a wait without a call of on_ready.
    void pass(Revision revision);
    void stop_waiting() { pass(passed()); }
    [[nodiscard]] bool is_waiting() const { return line_ != nullptr; }
    // Whether it waits for changes that the shard is known to have.
    [[nodiscard]] bool is_lagging() const;
    [[nodiscard]] const std::shared_ptr<Tail>& tail() const { return tail_; }

    // Returns: the page with the revision behind passed(). Null: it waits, and on_ready will follow.
    // Errors:  as Watch::take().
    Result<PagePtr> next_page(Wakes wakes);

private:
    friend class Tail;
    using Line = std::multimap<ByteView, TailReader*>;

    std::shared_ptr<Tail> tail_;
    Interest& interest_;
    Revision passed_;
    Line* line_ = nullptr;  // in which it waits
    Line::iterator place_;
    Status failure_;
};

// Lifetime  Shared by its readers and its coroutines.
// Runs on   One core; the shard may be anywhere.
class Tail : public std::enable_shared_from_this<Tail> {
public:
    Tail(ShardClient& source, ShardHandle shard, Revision end, const Interest& interest)
        : core_(source.core()),
          source_(source),
          shard_(std::move(shard)),
          previous_(interest.previous),
          shows_pages_(interest.shows_pages),
          end_(end) {}

    [[nodiscard]] const KeyspaceShard& shard() const { return *shard_; }
    [[nodiscard]] bool is_wanted() const { return reader_count_ > 0 && failure_.ok(); }

private:
    friend class TailReader;
    using Line = TailReader::Line;

    // With an interest, only a page that serves it.
    [[nodiscard]] PagePtr find_page(Revision revision, const Interest* interest);
    // For the first laggard, and for those that wait for values in the same page.
    [[nodiscard]] mvcc::WantedStrings strings_for_laggards();
    void enqueue(TailReader& reader, TailReader::Wakes wakes);
    void dequeue(TailReader& reader);
    [[nodiscard]] bool is_sleeper(const TailReader& reader) const;
    // A sleeper has passed everything up to `passed`.
    void wake(TailReader& reader, Revision passed);
    void wake_at(Line& line, ByteView key, Revision passed);
    void wake_all(Line& line, Revision passed);
    void wake_followers(Revision passed);
    void deal(const Page& page);
    void deal_to_ranges(const Page& page);
    void fail(const Status& why);

    static async::Task<void> follow(std::shared_ptr<Tail> self);
    static async::Task<void> fetch_for_laggards(std::shared_ptr<Tail> self);
    // Returns: null: nothing yet. Errors: kCompacted, or what ends the tail.
    async::Task<Result<PagePtr>> read_page(Revision after,
                                           Consistency consistency,
                                           mvcc::WantedStrings strings);
    async::Task<Status> skip_compacted();
    // The shard has no more changes. Suspends: until this core knows its children.
    async::Task<Status> wait_for_children();

    CoreContext& core_;
    ShardClient& source_;
    ShardHandle shard_;
    const mvcc::Previous previous_;
    const bool shows_pages_;
    Revision end_;                // everything up to here was dealt out
    std::deque<PagePtr> newest_;  // up to end_
    std::deque<PagePtr> fetched_;
    // Sleepers, by the first key of their interest.
    Line of_keys_;
    Line of_prefixes_;
    Line of_ranges_;
    std::map<std::size_t, std::size_t> prefix_sizes_;  // how many have each
    Line of_anything_;
    Line laggards_;  // in the order of their coming
    std::size_t reader_count_ = 0;
    bool is_following_ = false;
    bool is_fetching_ = false;
    Status failure_;
};

}  // namespace kvstore::kv
