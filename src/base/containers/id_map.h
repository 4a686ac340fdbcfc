// An ordered map whose lookups go through a hash table.
//
// For objects that each message finds by an ID. With hundreds of them, a search of a tree misses the
// cache at most levels.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/assert.h"

namespace kvstore {

// The functions behave as those of std::map, and its iterators and references last as long.
//
// Invariants  the index has exactly the keys of the map
template <typename Id, typename Value>
class IdMap {
    using Ordered = std::map<Id, Value>;

public:
    using iterator = Ordered::iterator;
    using const_iterator = Ordered::const_iterator;

    IdMap() = default;
    IdMap(const IdMap&) = delete;
    IdMap& operator=(const IdMap&) = delete;

    [[nodiscard]] bool empty() const { return ordered_.empty(); }
    [[nodiscard]] std::size_t size() const { return ordered_.size(); }
    [[nodiscard]] iterator begin() { return ordered_.begin(); }
    [[nodiscard]] iterator end() { return ordered_.end(); }
    [[nodiscard]] const_iterator begin() const { return ordered_.begin(); }
    [[nodiscard]] const_iterator end() const { return ordered_.end(); }
    [[nodiscard]] iterator upper_bound(Id id) { return ordered_.upper_bound(id); }

    [[nodiscard]] bool contains(Id id) const { return index_.contains(id); }
    [[nodiscard]] auto find(this auto& self, Id id) -> decltype(self.end()) {
        const auto found = self.index_.find(id);
        return found != self.index_.end() ? found->second : self.end();
    }
    // Requires: contains(id).
    [[nodiscard]] auto& at(this auto& self, Id id) {
        const auto found = self.find(id);
        KVSTORE_ASSERT(found != self.end());
        return found->second;
    }

    template <typename... Arguments>
    std::pair<iterator, bool> try_emplace(Id id, Arguments&&... arguments) {
        const auto [indexed, is_new] = index_.try_emplace(id);
        if (is_new) {
            indexed->second = ordered_.try_emplace(id, std::forward<Arguments>(arguments)...).first;
        }
        return {indexed->second, is_new};
    }
    Value& operator[](Id id) { return try_emplace(id).first->second; }

    Ordered::node_type extract(Id id) {
        index_.erase(id);
        return ordered_.extract(id);
    }
    void erase(Id id) { static_cast<void>(extract(id)); }
    void clear() {
        index_.clear();
        ordered_.clear();
    }

private:
    Ordered ordered_;
    boost::unordered_flat_map<Id, iterator, std::hash<Id>> index_;
};

}  // namespace kvstore
