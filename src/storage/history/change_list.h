// The result of a read of changes, while it is gathered.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "storage/history/change_log.h"
#include "storage/history/patch.h"

namespace kvstore::storage::history {

// Gathers changes in the order of their revisions. See LoggedChange for those that are too large.
class ChangeList {
public:
    explicit ChangeList(ByteView hidden_prefix = {},
                        Previous previous = Previous::kOmit,
                        HeadTest* needs_only_head = nullptr)
        : hidden_prefix_(hidden_prefix), previous_(previous), needs_only_head_(needs_only_head) {}

    void add(const Entry& entry) {
        if (changes.empty() || changes.back().revision != entry.revision) {
            first_ = changes.size();
            bytes_ = 0;
            drops_hidden_ = false;
        }
        if (drops_hidden_ && is_hidden(entry.key)) {
            return;
        }
        if (bytes_ > LoggedChange::kRevisionBytesMax) {
            widen(changes.back(), entry.key);
            return;
        }
        changes.push_back({.kind = entry.kind,
                           .revision = entry.revision,
                           .key = Bytes(entry.key),
                           .record = Bytes(entry.head)});
        if (entry.is_patch) [[unlikely]] {
            take_patch(entry, changes.back());
        }
        bytes_ += size_of(changes.back());
        if (previous_ == Previous::kInclude && entry.born != Revision() && !is_hidden(entry.key) &&
            !changes.back().is_only_head) {
            changes.back().previous = entry.holds_replaced ? entry.replaced : ByteView();
            changes.back().previous_revision = entry.born;
            bytes_ += entry.replaced_size;
            previous_bytes += entry.replaced_size;
        }
        if (bytes_ > LoggedChange::kRevisionBytesMax && !drops_hidden_) {
            sum_up_hidden(entry.revision);
        }
        if (bytes_ > LoggedChange::kRevisionBytesMax) {
            sum_up();
        }
    }

    std::vector<LoggedChange> changes;
    std::uint64_t previous_bytes = 0;
    std::uint64_t patched_bytes = 0;  // of the records that patches stand for

private:
    // A patch that does not fit the record in its own entry is found unreadable later.
    void take_patch(const Entry& entry, LoggedChange& change) {
        if (needs_only_head_ != nullptr && decode_patch(entry.head, patch_) &&
            (*needs_only_head_)(entry.key, patch_.head)) {
            change.is_only_head = true;
            change.record = patch_.head;
            return;
        }
        change.patched_revision = entry.born;
        change.patched_size = entry.replaced_size;
        patched_bytes += size_of(change);
        if (!entry.holds_replaced) {
            return;
        }
        if (std::optional<Bytes> whole = apply_patches(entry.replaced, {&change.record, 1})) {
            change.record = *std::move(whole);
            change.patched_revision = {};
        }
    }

    // As a reader gets it.
    [[nodiscard]] std::size_t size_of(const LoggedChange& change) {
        const bool is_patch =
            change.patched_revision != Revision() && decode_patch(change.record, patch_);
        return LoggedChange::kOverheadBytes + change.key.size() +
               (is_patch ? patch_.record_size() : change.record.size());
    }

    static void widen(LoggedChange& all, ByteView key) {
        if (key < all.key) {
            all.key = key;
        } else if (key > all.record) {
            all.record = key;
        }
    }

    [[nodiscard]] bool is_hidden(ByteView key) const {
        return !hidden_prefix_.empty() && key.starts_with(hidden_prefix_);
    }

    // The first change of the last revision behind its heading.
    [[nodiscard]] std::size_t first_of_keys() const {
        return first_ + (changes[first_].kind == kHeadingKind ? 1 : 0);
    }

    // A hidden key that follows needs no change of its own: the revision has one of the kind
    // kTooManyKind by then.
    void sum_up_hidden(Revision revision) {
        drops_hidden_ = true;
        const auto first = static_cast<std::ptrdiff_t>(first_of_keys());
        const auto is_dropped = [this](const LoggedChange& change) {
            return is_hidden(change.key);
        };
        for (const LoggedChange& change : std::span(changes).subspan(first_)) {
            if (is_dropped(change)) {
                bytes_ -= size_of(change);
            }
        }
        const auto hidden = std::remove_if(changes.begin() + first, changes.end(), is_dropped);
        if (hidden == changes.end()) {
            return;
        }
        changes.erase(hidden, changes.end());
        changes.insert(changes.begin() + first,
                       {.kind = kTooManyKind,
                        .revision = revision,
                        .key = Bytes(hidden_prefix_),
                        .record = Bytes(hidden_prefix_)});
    }

    void sum_up() {
        LoggedChange all{.kind = kTooManyKind,
                         .revision = changes.back().revision,
                         .key = changes.back().key,
                         .record = changes.back().key};
        for (const std::size_t kept = first_of_keys(); changes.size() > kept; changes.pop_back()) {
            if (!is_hidden(changes.back().key)) {
                widen(all, changes.back().key);
            }
        }
        changes.push_back(std::move(all));
    }

    ByteView hidden_prefix_;
    Previous previous_;
    HeadTest* needs_only_head_;
    std::size_t first_ = 0;  // of the last revision
    std::size_t bytes_ = 0;
    bool drops_hidden_ = false;
    Patch patch_;
};

}  // namespace kvstore::storage::history
