// The C++ client of kvstore. This header includes all others.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kvstore/feed.h"
#include "kvstore/lease.h"
#include "kvstore/query.h"
#include "kvstore/streams.h"
#include "kvstore/transaction.h"

namespace kvstore {
namespace detail {

class Link;

template <class T>
struct AsResult {
    using Type = Result<T>;
};
template <class T>
struct AsResult<Result<T>> : AsResult<T> {};

}  // namespace detail

// Runs exactly once, on the client's thread, and must not block or throw. A call
// that is refused at once runs it on the caller's thread instead.
template <class T>
using Callback = std::function<void(Result<T>)>;

// The connections to one cluster, and one thread that serves them.
//
// Lifetime  Copies are the same client. It closes when the last copy, session,
//           scan, query, watch, feed reader and lease are gone.
// Runs on   Any number of threads. In the child of a fork, calls fail with kClosed.
class KVSTORE_API Client {
public:
    // Checks the settings. The first call makes the first connection.
    // Errors: kInvalidArgument. kInternal: the process has no thread or descriptor left.
    static Result<Client> connect(Options options);
    static Result<Client> connect(std::string_view url);

    // Returns: nullopt if the key is absent.
    Result<std::optional<Bytes>> get(std::string_view key, const CallOptions& options = {}) const;
    Result<std::optional<Record>> get_record(std::string_view key,
                                             const CallOptions& options = {}) const;
    Result<Written> put(std::string_view key,
                        std::string_view value,
                        const WriteOptions& options = {}) const;
    Result<Removed> remove(std::string_view key, const WriteOptions& options = {}) const;
    // Removes all keys that start with `prefix`, and returns their number. It is not atomic.
    // Errors: kInvalidArgument: the prefix is empty. kUnknownOutcome: call it again to remove
    //         the rest. kUnsupported: the server is older than 0.4.0, and has removed nothing.
    Result<std::uint64_t> remove_prefix(std::string_view prefix,
                                        const RemovePrefixOptions& options = {}) const;
    // Adds to a decimal number, and returns the sum. An absent key counts as 0.
    Result<std::int64_t> increment(std::string_view key,
                                   std::int64_t by = 1,
                                   const WriteOptions& options = {}) const;

    // Sends independent operations in one message. Each has its own result.
    Result<std::vector<OpResult>> batch(std::span<const Op> ops,
                                        const CallOptions& options = {}) const;
    Result<std::vector<OpResult>> batch(std::initializer_list<Op> ops,
                                        const CallOptions& options = {}) const {
        return batch(std::span(ops), options);
    }
    // Tests the conditions and does one of the two lists, at one moment. An operation
    // that fails, such as an increment of text, does not undo the others.
    Result<Outcome> execute(const Conditions& conditions,
                            const Ops& then,
                            const Ops& otherwise = {},
                            const CallOptions& options = {}) const;
    // As execute(), but if an operation fails, no key changes. The result is then
    // that operation's error, whose message names it. Needs cluster version 3.
    Result<Outcome> execute_all_or_nothing(const Conditions& conditions,
                                           const Ops& then,
                                           const Ops& otherwise = {},
                                           const CallOptions& options = {}) const;

    // Runs `function(Transaction&)`, perhaps several times, and commits its last run.
    // If the function returns an error or throws, nothing is written. A
    // kvstore::Exception becomes the result; other exceptions pass through.
    // Returns: a Result of what the function returns.
    // Errors:  kConflict: other writers were in the way until the timeout.
    template <class Function>
    auto transact(Function function, const TransactOptions& options = {}) const {
        using Returned = std::invoke_result_t<Function&, Transaction&>;
        using Answer = detail::AsResult<Returned>::Type;
        std::optional<Answer> answer;
        const auto run = [&](Transaction& transaction) {
            if constexpr (std::is_void_v<Returned>) {
                function(transaction);
                answer.emplace();
            } else {
                answer.emplace(function(transaction));
            }
            return answer->ok() ? Status() : Status(answer->error());
        };
        const Status status = run_transaction(run, options);
        return status.ok() ? std::move(*answer) : Answer(status.error());
    }

    // Reads a range in key order, at one moment. A quorum keyspace gives neither.
    [[nodiscard]] Scan scan(const Range& range, const ScanOptions& options = {}) const;
    // Follows the changes behind `from`, or else all that happen after this call has returned.
    [[nodiscard]] Watch watch(const Range& range,
                              Position from = {},
                              WatchOptions options = {}) const;

    // Filters, sorts or aggregates JSON values and hashes, and reads the rows of all pages.
    [[nodiscard]] Rows query(const Query& query, const QueryOptions& options = {}) const;
    // Reads one page of a query, or its plan.
    // Errors: kInvalidArgument: the query is wrong, or its table does not exist.
    Result<QueryPage> query_page(const Query& query, const QueryOptions& options = {}) const;

    // Takes a change feed over from any other reader, and reads it.
    [[nodiscard]] FeedReader read_feed(std::string_view name, ReadFeedOptions options = {}) const;
    // Creates a feed in the client's keyspace, unless it exists with the same definition.
    // Errors: kInvalidArgument: it exists with another definition.
    Status create_feed(std::string_view name,
                       const FeedConfig& config = {},
                       const CallOptions& options = {}) const;
    // Errors: kInvalidArgument: the feed does not exist.
    Result<FeedInfo> get_feed(std::string_view name, const CallOptions& options = {}) const;
    // Returns: the feeds of all keyspaces.
    Result<std::vector<FeedInfo>> list_feeds(const CallOptions& options = {}) const;
    // Ends the feed's reader, and refuses new ones until resume_feed().
    Status pause_feed(std::string_view name, const CallOptions& options = {}) const;
    Status resume_feed(std::string_view name, const CallOptions& options = {}) const;
    // Passes over one batch without delivering it. Errors: also kUnknownOutcome.
    Status skip_feed(std::string_view name, const CallOptions& options = {}) const;
    // Restarts the feed with kClear and a new copy. Errors: also kUnknownOutcome.
    Status reset_feed(std::string_view name, const CallOptions& options = {}) const;
    // Deletes the feed and releases its history. Errors: also kUnknownOutcome.
    Status drop_feed(std::string_view name, const CallOptions& options = {}) const;

    Result<Lease> lease(Milliseconds ttl, const CallOptions& options = {}) const;
    // Takes the key `name`, as `kvstore lock` does.
    // Errors: kDeadlineExceeded: another holder kept it until the timeout.
    Result<Lock> lock(std::string_view name, const LockOptions& options = {}) const;
    // Like lock(), but does not wait.
    // Errors: kConflict: the lock is held.
    Result<Lock> try_lock(std::string_view name, const LockOptions& options = {}) const;

    // Makes a client on the same connections whose reads, at any consistency, show
    // all that it has seen or written. `token` continues another session.
    [[nodiscard]] Client session(std::string_view token = {}) const;
    // Empty unless this client is a session.
    [[nodiscard]] std::string token() const;

    // These copy their arguments and return at once.
    void async_get(std::string_view key,
                   const CallOptions& options,
                   Callback<std::optional<Bytes>> done) const;
    void async_get_record(std::string_view key,
                          const CallOptions& options,
                          Callback<std::optional<Record>> done) const;
    void async_put(std::string_view key,
                   std::string_view value,
                   const WriteOptions& options,
                   Callback<Written> done) const;
    void async_remove(std::string_view key,
                      const WriteOptions& options,
                      Callback<Removed> done) const;
    void async_remove_prefix(std::string_view prefix,
                             const RemovePrefixOptions& options,
                             Callback<std::uint64_t> done) const;
    void async_increment(std::string_view key,
                         std::int64_t by,
                         const WriteOptions& options,
                         Callback<std::int64_t> done) const;
    void async_batch(std::span<const Op> ops,
                     const CallOptions& options,
                     Callback<std::vector<OpResult>> done) const;
    void async_execute(const Conditions& conditions,
                       const Ops& then,
                       const Ops& otherwise,
                       const CallOptions& options,
                       Callback<Outcome> done) const;
    void async_execute_all_or_nothing(const Conditions& conditions,
                                      const Ops& then,
                                      const Ops& otherwise,
                                      const CallOptions& options,
                                      Callback<Outcome> done) const;

    // Ends all calls, and waits for their callbacks unless it is called from one.
    // Leases are lost, and run out on the server. Closing a session only refuses
    // that session's later calls.
    void close() const;

private:
    friend class detail::Link;
    explicit Client(std::shared_ptr<detail::Link> link) : link_(std::move(link)) {}

    Status run_transaction(const std::function<Status(Transaction&)>& function,
                           const TransactOptions& options) const;

    std::shared_ptr<detail::Link> link_;
};

}  // namespace kvstore
