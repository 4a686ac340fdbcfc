// Reads one shard for one page, by its index or by a scan, whichever finishes first.
//
// There are no statistics, so both paths may run, each into a collector of its own. The index runs
// alone while its rows prove that a scan would cost as much. Beyond that, it visits at most two
// entries for each key that the scan reads in vain. So the two together read at most three times
// the keys of the scan alone. ADR 102 has the argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "query/reading/traversal.h"

namespace kvstore::query {

struct ReadOptions {
    Range keys{};                         // of the shard that are queried
    bool requires_index = false;          // then it never scans
    std::uint64_t rows_max = UINT64_MAX;  // for PageReader::charged_count()
    // Sorted. The index path reads them too, wherever their entries are.
    std::vector<Bytes> extra_keys{};
};

// Lifetime  Ends before its query, page and source.
class PageReader {
public:
    // Without a plan, it scans.
    PageReader(const Query& query,
               const PageRequest& page,
               std::optional<Plan> plan,
               const ReadOptions& options,
               ShardSource& source);

    // Reads until is_done(), or until the slice is full. Errors: those of the source.
    Status read_slice();
    [[nodiscard]] bool is_done() const;
    [[nodiscard]] bool is_over_limit() const;

    // Whether the result may still be that of this path.
    [[nodiscard]] bool is_running(AccessPath path) const {
        return path == AccessPath::kIndex ? is_index_running_ : is_scan_running_;
    }
    // Requires: is_running(path).
    [[nodiscard]] const Traversal& traversal(AccessPath path) { return start(path); }
    // Stops the path if the other one may succeed without this error. Returns: the error otherwise.
    Status fail(AccessPath path, const Status& error);

    // The path whose collector has the result.
    [[nodiscard]] AccessPath winner() const {
        return is_index_running_ ? AccessPath::kIndex : AccessPath::kScan;
    }
    // The entries and keys that it has read, beyond the rows in the winner's collector.
    [[nodiscard]] std::uint64_t extra_count() const;
    // What counts towards the limit: no more than either path would have read alone.
    [[nodiscard]] std::uint64_t charged_count() const;
    // The memory that it takes beside the collectors.
    [[nodiscard]] std::size_t bytes() const { return index_ ? index_->bytes() : 0; }

private:
    [[nodiscard]] std::uint64_t index_count() const;
    [[nodiscard]] std::uint64_t scan_count() const;
    [[nodiscard]] std::uint64_t proven_count() const;
    [[nodiscard]] std::uint64_t index_allowance() const;
    // Returns: also the count of its visits at which to choose again.
    [[nodiscard]] std::pair<AccessPath, std::uint64_t> next_path() const;
    [[nodiscard]] std::uint64_t visited_count() const;
    Traversal& start(AccessPath path);

    const Query& query_;
    const PageRequest& page_;
    const bool is_in_key_order_;
    const std::vector<Range> keys_;
    const std::uint64_t rows_max_;
    ShardSource& source_;
    bool is_index_running_;
    bool is_scan_running_;
    bool can_scan_;                    // without an error, as far as it has come
    bool has_given_up_index_ = false;  // although the scan had not finished
    std::optional<Traversal> index_;
    std::optional<Traversal> scan_;  // from its first step on
};

}  // namespace kvstore::query
