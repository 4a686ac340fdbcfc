// Deadlines are in two more trees, so that a table without any has neither bytes nor work for them.
// The header's fields hold the earliest deadline.
#include "collection/table.h"

#include <algorithm>

#include "base/coding.h"
#include "collection/internal/ordered_tree.h"

namespace kvstore::collection {
namespace {

constexpr std::size_t kByDeadline = 1;      // (deadline, name) -> nothing
constexpr std::size_t kDeadlineByName = 2;  // name -> deadline

Bytes deadline_key(std::uint64_t deadline_ms, ByteView name = {}) {
    Bytes key;
    put_big_endian64(key, deadline_ms);
    key.append(name);
    return key;
}

}  // namespace

// ---- elements ----

Element Table::at(std::uint64_t rank) {
    if (hidden_count() == 0) {
        return elements_.at(rank);
    }
    if (visible_before_.empty()) {
        rank_hidden();
    }
    const auto passed = std::ranges::upper_bound(visible_before_, rank) - visible_before_.begin();
    return elements_.at(rank + static_cast<std::uint64_t>(passed));
}

void Table::rank_hidden() {
    tree(kByDeadline)
        .visit({.count = hidden_count()}, Direction::kForward, [this](const Entry& entry) {
            const std::optional<std::uint64_t> rank =
                entry.key.size() >= kDeadlineBytes
                    ? elements_.rank_of(entry.key.substr(kDeadlineBytes))
                    : std::nullopt;
            visible_before_.push_back(rank.value_or(0));
            return rank || fail();
        });
    std::ranges::sort(visible_before_);
    if (std::ranges::adjacent_find(visible_before_) != visible_before_.end()) {
        fail();
        visible_before_.clear();
    }
    for (std::size_t i = 0; i < visible_before_.size(); ++i) {
        visible_before_[i] -= i;
    }
}

void Table::visit(Callback<bool(Element element)> visitor) {
    if (hidden_count() == 0) {
        elements_.visit(std::move(visitor));
        return;
    }
    // Callers announce size() elements before they visit them.
    std::uint64_t left = size();
    bool goes_on = true;
    elements_.visit([&](Element element) {
        if (!is_hidden(element.name)) {
            goes_on = left-- == 0 || has_failed() ? fail() : visitor(element);
        }
        return goes_on;
    });
    if (goes_on && left != 0) {
        fail();
    }
}

std::uint64_t Table::scan(std::uint64_t cursor,
                          std::size_t count,
                          Callback<void(Element)> visitor) {
    if (hidden_count() == 0) {
        return elements_.scan(cursor, count, std::move(visitor));
    }
    return elements_.scan(cursor, count, [&](Element element) {
        if (!is_hidden(element.name) && !has_failed()) {
            visitor(element);
        }
    });
}

// A hidden element stays, since a command that has found nothing does not store the table.
bool Table::erase(ByteView name) {
    if (has_deadlines()) {
        if (is_hidden(name) || !elements_.find(name)) {
            return false;
        }
        replace_deadline(name, 0);
    }
    return erase_element(name);
}

bool Table::erase_element(ByteView name) {
    const bool was_there = elements_.erase(name);
    if (is_logging() && was_there) [[unlikely]] {
        log_change({.action = ElementChange::Action::kRemove, .name = name});
    }
    return was_there;
}

// Adding a member that a set has is no change.
void Table::log_put(ByteView name, ByteView value, std::uint64_t deadline_ms) {
    if (!value.empty() || deadline_ms != 0 || has_deadlines() || elements_.find(name) != value) {
        log_change({.action = ElementChange::Action::kPut,
                    .deadline_ms = deadline_ms,
                    .name = name,
                    .value = value});
    }
}

// ---- deadlines ----

std::uint64_t Table::decode_deadline(ByteView bytes) {
    const std::uint64_t deadline_ms =
        bytes.size() == kDeadlineBytes ? load_big_endian64(bytes.begin()) : 0;
    if (deadline_ms == 0) {
        fail();
    }
    return deadline_ms;
}

std::uint64_t Table::stored_deadline(ByteView name) {
    const std::optional<ByteView> stored =
        has_deadlines() ? HashedTree(tree(kDeadlineByName)).find(name) : std::nullopt;
    return stored ? decode_deadline(*stored) : 0;
}

std::uint64_t Table::first_deadline() {
    Tree& by_deadline = tree(kByDeadline);
    const std::optional<Entry> first =
        by_deadline.size() > 0 ? by_deadline.seek_rank(0) : std::nullopt;
    return first ? decode_deadline(first->key.substr(0, kDeadlineBytes)) : 0;
}

void Table::read_next_deadline() {
    next_deadline_ms_ = decode_deadline(fields());
}

void Table::set_next_deadline(std::uint64_t deadline_ms) {
    next_deadline_ms_ = deadline_ms;
    std::ranges::copy(deadline_key(deadline_ms), next_deadline_bytes_.begin());
    set_fields({next_deadline_bytes_.data(), deadline_ms != 0 ? kDeadlineBytes : 0});
}

void Table::hide_due(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    visible_before_.clear();
    const std::uint64_t count =
        is_due(next_deadline_ms_)
            ? OrderedTree(tree(kByDeadline)).count_below(deadline_key(now_ms + 1))
            : 0;
    if (count > tree(0).size()) {
        fail();
    }
    set_hidden_count(count);
}

void Table::set_deadline(ByteView name, std::uint64_t deadline_ms) {
    if (is_logging()) [[unlikely]] {
        log_change({.action = ElementChange::Action::kPut,
                    .deadline_ms = deadline_ms,
                    .name = name,
                    .value = elements_.find(name).value_or(ByteView())});
    }
    replace_deadline(name, deadline_ms);
}

bool Table::replace_deadline(ByteView name, std::uint64_t deadline_ms) {
    visible_before_.clear();
    const std::uint64_t old_ms = stored_deadline(name);
    if (old_ms > now_ms_ && (deadline_ms == 0 || deadline_ms > old_ms)) {
        first_renewed_ms_ = first_renewed_ms_ == 0 ? old_ms : std::min(first_renewed_ms_, old_ms);
    }
    if (old_ms != deadline_ms) {
        OrderedTree by_deadline(tree(kByDeadline));
        HashedTree by_name(tree(kDeadlineByName));
        if ((old_ms != 0 && !by_deadline.erase(deadline_key(old_ms, name))) ||
            (is_due(old_ms) && hidden_count() == 0)) {
            return fail();
        }
        if (deadline_ms != 0) {
            by_deadline.put(deadline_key(deadline_ms, name), {});
            by_name.put(name, deadline_key(deadline_ms));
        } else {
            by_name.erase(name);
        }
        set_hidden_count(hidden_count() + (is_due(deadline_ms) ? 1 : 0) - (is_due(old_ms) ? 1 : 0));
        if (deadline_ms != 0 && (!has_deadlines() || deadline_ms < next_deadline_ms_)) {
            set_next_deadline(deadline_ms);
        } else if (old_ms == next_deadline_ms_) {
            set_next_deadline(first_deadline());
        }
    }
    return is_due(old_ms) && !has_failed();
}

std::uint64_t Table::erase_due(std::uint64_t count_max) {
    const std::uint64_t count = std::min(count_max, hidden_count());
    for (std::uint64_t i = 0; i < count && !has_failed(); ++i) {
        const ByteView key = tree(kByDeadline).seek_rank(0).value_or(Entry{}).key;
        const Bytes name(key.substr(std::min(key.size(), kDeadlineBytes)));
        if (!replace_deadline(name, 0) || !erase_element(name)) {
            fail();
        }
    }
    return has_failed() ? 0 : count;
}

bool Table::is_consistent() {
    Tree& by_deadline = tree(kByDeadline);
    by_deadline.visit(
        {.count = by_deadline.size()}, Direction::kForward, [this](const Entry& entry) {
            const std::uint64_t deadline_ms = decode_deadline(entry.key.substr(0, kDeadlineBytes));
            const ByteView name = entry.key.substr(std::min(entry.key.size(), kDeadlineBytes));
            return (entry.value.empty() && stored_deadline(name) == deadline_ms &&
                    elements_.find(name)) ||
                   fail();
        });
    return by_deadline.size() == tree(kDeadlineByName).size() &&
           first_deadline() == next_deadline_ms_ && !has_failed();
}

}  // namespace kvstore::collection
