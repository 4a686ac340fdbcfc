// The first rows of a result, from rows that come in any order.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/bytes.h"

namespace kvstore::query::internal {

// Invariants  it has every row that was added with a sort key above `after` and below end()
//             it has at most `count_max` rows; and one, or at most `bytes_max` bytes
class PageRows {
public:
    PageRows(Bytes after, std::size_t count_max, std::size_t bytes_max)
        : after_(std::move(after)), count_max_(count_max), bytes_max_(bytes_max) {}

    [[nodiscard]] const Bytes& after() const { return after_; }
    // The lowest sort key of a row that was left out. Nullopt: there is none.
    [[nodiscard]] const std::optional<Bytes>& end() const { return end_; }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    [[nodiscard]] bool is_beyond(ByteView sort_key) const { return end_ && sort_key >= *end_; }
    [[nodiscard]] bool wants(ByteView sort_key) const {
        return sort_key > after_ && !is_beyond(sort_key);
    }

    void add(Bytes sort_key, std::string json) {
        if (!wants(sort_key) || rows_.contains(sort_key)) {
            return;
        }
        bytes_ += sort_key.size() + json.size();
        rows_.emplace(std::move(sort_key), std::move(json));
        while (rows_.size() > count_max_ || (rows_.size() > 1 && bytes_ > bytes_max_)) {
            end_at(Bytes(rows_.rbegin()->first));
        }
    }

    // A row with this sort key was left out, so no later one may be in the page.
    void end_at(const Bytes& sort_key) {
        if (is_beyond(sort_key)) {
            return;
        }
        end_ = sort_key;
        for (auto row = rows_.lower_bound(sort_key); row != rows_.end(); row = rows_.erase(row)) {
            bytes_ -= row->first.size() + row->second.size();
        }
    }

    // By sort key, the JSON of each row.
    std::map<Bytes, std::string> take() {
        bytes_ = 0;
        return std::exchange(rows_, {});
    }

private:
    const Bytes after_;
    const std::size_t count_max_;
    const std::size_t bytes_max_;
    std::map<Bytes, std::string> rows_;
    std::size_t bytes_ = 0;
    std::optional<Bytes> end_;
};

}  // namespace kvstore::query::internal
