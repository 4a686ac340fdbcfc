#include "storage/history/fetch_plan.h"

#include <algorithm>

namespace kvstore::storage::history {
namespace {

// Requires: `rising` is sorted.
template <typename T>
bool has_any_within(const std::vector<T>& rising, T first, T last) {
    return !rising.empty() && rising.front() <= last && rising.back() >= first &&
           *std::ranges::lower_bound(rising, first) <= last;
}

}  // namespace

FetchPlan::FetchPlan(Selection& selection) {
    for (const auto& [key, chosen] : selection.chosen()) {
        const Lifetime& lifetime = chosen.lifetime;
        if (chosen.record) {
            continue;
        }
        record_bytes_ += key.size() + selection.query().given_size(lifetime.size);
        if (lifetime.piece_offset) {
            offsets_[chosen.file].push_back(*lifetime.piece_offset);
            ends_.push_back(lifetime.ended);
        } else {
            births_.push_back(lifetime.born);
        }
    }
    for (auto& [file, offsets] : offsets_) {
        std::ranges::sort(offsets);
    }
    std::ranges::sort(ends_);
    std::ranges::sort(births_);
}

bool FetchPlan::may_need(const ChangeFile& file) const {
    return offsets_.contains(file.number) || has_any_within(births_, file.base, file.last);
}

void FetchPlan::add(ChangeFile& file) {
    const std::vector<std::uint64_t>& offsets = offsets_[file.number];
    std::vector<Span>& spans = parts_.emplace_back(&file, std::vector<Span>()).second;
    for (const Span& span : file.spans) {
        if (has_any_within(births_, span.first, span.last) ||
            has_any_within(offsets, span.offset, span.offset + span.size - 1)) {
            spans.push_back(span);
            span_bytes_ += span.size;
        }
    }
}

// A revision may change a key twice, and its last change counts.
void FetchPlan::take_record(const Entry& entry, Selection& selection) const {
    const bool is_birth =
        entry.kind != 0 && has_any_within(births_, entry.revision, entry.revision);
    const bool is_end =
        entry.holds_replaced && has_any_within(ends_, entry.revision, entry.revision);
    const auto found =
        is_birth || is_end ? selection.chosen().find(entry.key) : selection.chosen().end();
    if (found == selection.chosen().end()) {
        return;
    }
    const Lifetime& lifetime = found->second.lifetime;
    const std::size_t bytes_max = selection.query().given_size(lifetime.size);
    if (is_birth && !lifetime.piece_offset && entry.revision == lifetime.born) {
        found->second.record =
            entry.is_patch ? std::nullopt : std::optional<Bytes>(entry.head.substr(0, bytes_max));
    } else if (is_end && lifetime.piece_offset && entry.revision == lifetime.ended &&
               entry.born == lifetime.born) {
        found->second.record.emplace(entry.replaced.substr(0, bytes_max));
    }
}

}  // namespace kvstore::storage::history
