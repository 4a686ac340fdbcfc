// The records that one read of the past will return, while it looks for them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/id.h"

namespace kvstore::storage::history {

// Asks for the records of a key range that stood at one revision and were replaced since.
struct PastQuery {
    Revision at;
    Bytes from;  // inclusive
    Bytes to;    // exclusive; empty: to the end
    bool is_reverse = false;
    // The answer has the first record beyond either bound too, which shows that there is more.
    std::size_t count_max = 1000;
    std::size_t bytes_max = 8U << 20U;  // of keys, and of records beyond their heads
    std::size_t head_bytes_max = 0;
    bool has_heads_only = false;
    // If there are any, it asks instead for records of these rising keys that were born after `at`.
    std::span<const Bytes> born_later{};
    Revision ended_max{UINT64_MAX};  // records that were replaced later are left out

    [[nodiscard]] std::uint64_t given_size(std::uint64_t record_size) const {
        return has_heads_only && record_size > head_bytes_max ? head_bytes_max : record_size;
    }
    [[nodiscard]] bool is_of_one_key() const {
        return to.size() == from.size() + 1 && to.back() == '\0' && to.starts_with(from);
    }
};

// A record that was replaced, without its bytes.
struct Lifetime {
    Revision born;
    Revision ended;
    std::uint64_t size = 0;
    // The piece that holds it; none: the change of `born` does.
    std::optional<std::uint64_t> piece_offset;

    friend bool operator==(const Lifetime&, const Lifetime&) = default;
};

// Keeps the first of what it is offered, within the query's bounds.
//
// Lifetime  Within its query.
class Selection {
public:
    struct Chosen {
        Lifetime lifetime;
        std::uint64_t file = 0;  // the number of the one that ends it
        std::optional<Bytes> record;
    };
    using Map = std::map<Bytes, Chosen, std::less<>>;

    explicit Selection(const PastQuery& query) : query_(query) {}

    void offer(ByteView key, const Lifetime& lifetime, std::uint64_t file);
    // Whether it may still take a key from `first` to `last`, both inclusive. None: any later one.
    [[nodiscard]] bool wants(ByteView first, std::optional<ByteView> last) const;
    [[nodiscard]] bool is_complete() const { return !chosen_.empty() && query_.is_of_one_key(); }

    [[nodiscard]] const PastQuery& query() const { return query_; }
    [[nodiscard]] Map& chosen() { return chosen_; }
    [[nodiscard]] std::uint64_t offer_count() const { return offer_count_; }

private:
    [[nodiscard]] std::uint64_t weight(ByteView key, const Lifetime& lifetime) const;
    [[nodiscard]] bool is_full() const {
        return chosen_.size() > 1 &&
               (chosen_.size() > query_.count_max || bytes_ > query_.bytes_max);
    }

    const PastQuery& query_;
    Map chosen_;
    std::uint64_t bytes_ = 0;
    std::uint64_t offer_count_ = 0;
};

}  // namespace kvstore::storage::history
