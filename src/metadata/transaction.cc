#include "metadata/transaction.h"

#include <algorithm>
#include <ranges>

#include "base/assert.h"

namespace kvstore::metadata {

Change& Transaction::change_of(ByteView key) const {
    const auto [position, is_new] = positions_.try_emplace(Bytes(key), changes_.size());
    if (is_new) {
        const std::optional<Bytes> stored = rows_->find(key);
        changes_.push_back({.key = Bytes(key), .value = stored, .expected = stored});
    }
    KVSTORE_ASSERT(positions_.size() == changes_.size());
    return changes_[position->second];
}

std::vector<ByteView> Transaction::list(ByteView prefix) const {
    std::map<ByteView, ByteView> found;
    for (const auto& [key, value] : rows_->with_prefix(prefix)) {
        found.emplace_hint(found.end(), key, value);
    }
    for (auto at = positions_.lower_bound(prefix);
         at != positions_.end() && at->first.starts_with(prefix);
         ++at) {
        const Change& change = changes_[at->second];
        if (!change.value) {
            found.erase(at->first);
        } else if (change.value != change.expected) {
            found[at->first] = *change.value;
        }
    }
    const auto values = std::views::values(found);
    return {values.begin(), values.end()};
}

void Transaction::set(ByteView key, std::optional<Bytes> value) {
    Change& change = change_of(key);
    undo_.emplace_back(positions_.find(key)->second, std::exchange(change.value, std::move(value)));
}

void Transaction::replace_all(std::span<const SystemRows::Row> before,
                              std::vector<SystemRows::Row> after) {
    std::map<ByteView, ByteView> left(before.begin(), before.end());
    for (auto& [key, value] : after) {
        const auto old = left.extract(key);
        if (old.empty() || old.mapped() != value) {
            set(key, std::move(value));
        }
    }
    for (const auto& [key, value] : left) {
        set(key, std::nullopt);
    }
}

void Transaction::require(ByteView key, std::optional<Bytes> value) {
    Change& change = change_of(key);
    KVSTORE_ASSERT(change.value == change.expected);
    change.value = value;
    change.expected = std::move(value);
}

void Transaction::merge(const Transaction& other) {
    for (const Change& change : other.changes_) {
        require(change.key, change.expected);
        set(change.key, change.value);
    }
}

Status Transaction::apply(Callback<Status(Transaction&)>& edit) {
    const std::size_t kept = undo_.size();
    const Status edited = edit(*this);
    for (; !edited.ok() && undo_.size() > kept; undo_.pop_back()) {
        changes_[undo_.back().first].value = std::move(undo_.back().second);
    }
    return edited;
}

bool Transaction::has_writes() const {
    return std::ranges::any_of(changes_, &Change::is_write);
}

}  // namespace kvstore::metadata
