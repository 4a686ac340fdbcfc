// A hash or a set: names with values. The values of a set are empty.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "collection/collection.h"
#include "collection/internal/hashed_tree.h"

namespace kvstore::collection {

// internal/hashed_tree.h has the contracts of the functions that it shares.
//
// An element may have a deadline: a date in milliseconds since 1970, where 0 stands for none. It is
// *due* from then on. After hide_due(), due elements are absent for all functions but erase_due().
class Table final : public Collection {
public:
    // Of a name with a deadline. It is stored three times, and all copies may share one record.
    static constexpr std::size_t kExpiringNameBytesMax = 1U << 20U;
    // The latest deadline that Redis accepts, in the year 4199.
    static constexpr std::uint64_t kDeadlineMsMax = (std::uint64_t{1} << 46U) - 1;

    Table(ByteView header, Pages& pages, NodeSizes sizes = {})
        : Collection(Type::kTable, header, pages, sizes), elements_(tree(0)) {
        if (!fields().empty()) {
            read_next_deadline();
        }
    }

    [[nodiscard]] std::optional<ByteView> find(ByteView name) {
        return is_hidden(name) ? std::nullopt : elements_.find(name);
    }
    // While elements are hidden, the first call after a change looks up each of them.
    [[nodiscard]] Element at(std::uint64_t rank);
    void visit(Callback<bool(Element element)> visitor);
    std::uint64_t scan(std::uint64_t cursor, std::size_t count, Callback<void(Element)> visitor);

    // Also replaces the element's deadline.
    // Requires: with a deadline, the name has at most kExpiringNameBytesMax bytes.
    bool put(ByteView name, ByteView value, std::uint64_t deadline_ms = 0) {
        if (is_logging()) [[unlikely]] {
            log_put(name, value, deadline_ms);
        }
        const bool was_hidden =
            (has_deadlines() || deadline_ms != 0) && replace_deadline(name, deadline_ms);
        return elements_.put(name, value) || was_hidden;
    }
    bool erase(ByteView name);

    // ---- deadlines ----

    [[nodiscard]] bool has_deadlines() const { return next_deadline_ms_ != 0; }
    // Reads no page if nothing is due, and otherwise one of each height.
    void hide_due(std::uint64_t now_ms);
    [[nodiscard]] bool is_hidden(ByteView name) {
        return hidden_count() > 0 && is_due(stored_deadline(name));
    }
    // Of hide_due(); 0 before.
    [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }
    // It keeps views valid. So it may take one as its argument, and visitors may call it.
    [[nodiscard]] std::uint64_t deadline_of(ByteView name) {
        const std::uint64_t deadline_ms = has_deadlines() ? stored_deadline(name) : 0;
        return is_due(deadline_ms) ? 0 : deadline_ms;
    }
    // Requires: find() finds the element; as put().
    void set_deadline(ByteView name, std::uint64_t deadline_ms);
    // The earliest deadline that was postponed or removed before it was due; 0: none. An erased
    // element counts too, since it may be added again.
    [[nodiscard]] std::uint64_t first_renewed_ms() const { return first_renewed_ms_; }
    // Erases hidden elements, the earliest first. Returns: how many.
    std::uint64_t erase_due(std::uint64_t count_max);

    // Whether the trees and the header agree about the deadlines.
    [[nodiscard]] bool is_consistent();

private:
    static constexpr std::size_t kDeadlineBytes = 8;

    [[nodiscard]] bool is_due(std::uint64_t deadline_ms) const {
        return deadline_ms != 0 && deadline_ms <= now_ms_;
    }
    [[nodiscard]] std::uint64_t decode_deadline(ByteView bytes);
    [[nodiscard]] std::uint64_t stored_deadline(ByteView name);
    [[nodiscard]] std::uint64_t first_deadline();
    void read_next_deadline();
    void set_next_deadline(std::uint64_t deadline_ms);
    // Returns: whether the old one was due, and the table has not failed.
    bool replace_deadline(ByteView name, std::uint64_t deadline_ms);
    void rank_hidden();
    void log_put(ByteView name, ByteView value, std::uint64_t deadline_ms);
    bool erase_element(ByteView name);

    HashedTree elements_;
    std::uint64_t now_ms_ = 0;
    std::uint64_t next_deadline_ms_ = 0;  // the earliest
    std::uint64_t first_renewed_ms_ = 0;
    std::array<char, kDeadlineBytes> next_deadline_bytes_{};
    // For each hidden element, in their order, the number of visible ones before it. Empty: unknown.
    std::vector<std::uint64_t> visible_before_;
};

}  // namespace kvstore::collection
