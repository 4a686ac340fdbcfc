#include "storage/history/selection.h"

#include <algorithm>
#include <iterator>

namespace kvstore::storage::history {

std::uint64_t Selection::weight(ByteView key, const Lifetime& lifetime) const {
    const std::uint64_t size = query_.given_size(lifetime.size);
    return key.size() + size - std::min<std::uint64_t>(size, query_.head_bytes_max);
}

bool Selection::wants(ByteView first, std::optional<ByteView> last) const {
    if ((last && *last < query_.from) || (!query_.to.empty() && first >= query_.to)) {
        return false;
    }
    if (!is_full()) {
        return true;
    }
    return query_.is_reverse ? !last || *last > chosen_.begin()->first
                             : first < chosen_.rbegin()->first;
}

void Selection::offer(ByteView key, const Lifetime& lifetime, std::uint64_t file) {
    ++offer_count_;
    const bool is_asked_for =
        query_.born_later.empty()
            ? lifetime.born <= query_.at && lifetime.ended > query_.at
            : lifetime.born > query_.at &&
                  std::ranges::binary_search(query_.born_later, key, std::less<>());
    if (!is_asked_for || lifetime.ended > query_.ended_max || !wants(key, key)) {
        return;
    }
    const Chosen news{.lifetime = lifetime, .file = file, .record = std::nullopt};
    if (chosen_.try_emplace(Bytes(key), news).second) {
        bytes_ += weight(key, lifetime);
    }
    // The farthest goes while the others are beyond a bound without it.
    while (chosen_.size() > 2) {
        const auto farthest = query_.is_reverse ? chosen_.begin() : std::prev(chosen_.end());
        const std::uint64_t others = bytes_ - weight(farthest->first, farthest->second.lifetime);
        if (chosen_.size() - 1 <= query_.count_max && others <= query_.bytes_max) {
            break;
        }
        bytes_ = others;
        chosen_.erase(farthest);
    }
}

}  // namespace kvstore::storage::history
