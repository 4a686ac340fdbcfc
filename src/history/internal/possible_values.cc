#include "history/internal/possible_values.h"

#include <algorithm>

#include "base/parse.h"

namespace kvstore::history::internal {

PossibleValues::PossibleValues(const History& history,
                               const KeyOperations& key,
                               const WrittenValues& written)
    : written_(written) {
    for (const std::size_t place : key.places) {
        const Operation& operation = history[place];
        if (!may_have_effect(operation)) {
            continue;
        }
        only_appends_ = only_appends_ && operation.kind == OperationKind::kAppend;
        if (operation.kind == OperationKind::kIncrement && !operation.number) {
            sums_since_ = std::min(sums_since_, operation.called);
        }
        if (operation.kind != OperationKind::kAppend) {
            continue;
        }
        // In order of call, so that the first is the earliest.
        appended_.try_emplace(*operation.argument, operation.called);
        appended_sizes_.push_back(operation.argument->size());
        if (operation.outcome == Outcome::kOk) {
            grown_.push_back({.returned = operation.returned, .size = operation.argument->size()});
        }
    }
    std::ranges::sort(appended_sizes_);
    const auto repeated = std::ranges::unique(appended_sizes_);
    appended_sizes_.erase(repeated.begin(), repeated.end());
    std::ranges::sort(grown_, {}, &Grown::returned);
    for (std::size_t i = 1; i < grown_.size(); ++i) {
        grown_[i].size += grown_[i - 1].size;
    }
}

std::optional<std::size_t> PossibleValues::least_size(MonotonicTime moment) const {
    if (!only_appends_) {
        return std::nullopt;
    }
    const auto behind = std::ranges::lower_bound(grown_, moment, {}, &Grown::returned);
    return behind == grown_.begin() ? 0 : (behind - 1)->size;
}

bool PossibleValues::is_base(ByteView value, MonotonicTime moment) const {
    if (value.empty()) {
        return true;
    }
    const Writers* const writers = written_.find(Bytes(value));
    return (writers != nullptr && writers->earliest_call <= moment) ||
           (sums_since_ <= moment && parse_int64(value).has_value());
}

bool PossibleValues::are_possible(const MaybeValue& value, MonotonicTime moment) const {
    if (!value) {
        return true;
    }
    const ByteView whole(*value);
    if (whole.empty()) {
        const Writers* const writers = written_.find(value);
        const auto appended = appended_.find(*value);
        return (writers != nullptr && writers->earliest_call <= moment) ||
               (appended != appended_.end() && appended->second <= moment);
    }
    // Whether what begins at each place can be made of appended values alone.
    std::vector<bool> is_appended(whole.size() + 1);
    is_appended[whole.size()] = true;
    for (std::size_t at = whole.size(); at-- > 0;) {
        for (const std::size_t size : appended_sizes_) {
            if (size == 0 || at + size > whole.size() || !is_appended[at + size]) {
                continue;
            }
            const auto found = appended_.find(Bytes(whole.substr(at, size)));
            if (found != appended_.end() && found->second <= moment) {
                is_appended[at] = true;
                break;
            }
        }
    }
    for (std::size_t at = 0; at <= whole.size(); ++at) {
        if (is_appended[at] && is_base(whole.substr(0, at), moment)) {
            return true;
        }
    }
    return false;
}

}  // namespace kvstore::history::internal
