// Each pass keeps the first items behind those of the pass before, as many as fit.
#include "redis/commands/collections/sort_in_passes.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "collection/sort_in_steps.h"

namespace kvstore::redis {
namespace {

class SortPass {
public:
    SortPass(CollectionCall& call, collection::Direction direction)
        : call_(call), is_descending_(direction == collection::Direction::kBackward) {}

    // Collects the next items, of which no more than `count_max` are needed.
    void collect(Callback<void(TakeSortItem& take)>& produce, std::uint64_t count_max) {
        if (!held_.empty()) {
            shown_ = std::move(held_.back());
        }
        held_.clear();
        held_bytes_ = 0;
        refused_.reset();
        std::uint64_t number = 0;
        std::size_t all_bytes = 0;
        TakeSortItem take = [&](const SortItem& item) {
            all_bytes += sizeof(Held) + item.text.size() + item.payload.size();
            offer({.weight = item.weight, .text = item.text, .number = number++},
                  item.payload,
                  count_max);
            return call_.keep_running();
        };
        produce(take);
        bytes_max_ = std::max(bytes_max_, all_bytes / kHeldShare);
        Callback<bool()> keep_running = [this] {
            return call_.keep_running();
        };
        const auto is_less = [this](const Held& one, const Held& other) {
            return is_before(one.key(), other.key());
        };
        if (call_.is_ok()) {
            collection::sort_in_steps(held_, is_less, keep_running);
        }
    }

    [[nodiscard]] bool is_last() const { return !refused_; }
    [[nodiscard]] std::size_t size() const { return held_.size(); }
    [[nodiscard]] SortItem operator[](std::size_t at) const {
        const Held& held = held_[at];
        return {.weight = held.weight,
                .text = held.key().text,
                .payload = ByteView(held.bytes).substr(held.text_size)};
    }

private:
    static constexpr std::size_t kHeldBytesMin = 12U << 20U;
    // A pass may also hold this part of all items, which limits the number of passes.
    static constexpr std::size_t kHeldShare = 8;

    struct Key {
        double weight = 0;
        ByteView text;
        std::uint64_t number = 0;  // in the input
    };
    struct Held {
        [[nodiscard]] Key key() const {
            return {.weight = weight, .text = {bytes.data(), text_size}, .number = number};
        }

        Bytes bytes;  // the text and the payload
        std::size_t text_size = 0;
        double weight = 0;
        std::uint64_t number = 0;
    };

    [[nodiscard]] bool is_before(const Key& one, const Key& other) const {
        if (one.weight != other.weight) {
            return (one.weight < other.weight) != is_descending_;
        }
        const int order = one.text.compare(other.text);
        return order == 0 ? one.number < other.number : (order < 0) != is_descending_;
    }

    void offer(const Key& key, ByteView payload, std::uint64_t count_max) {
        if ((shown_ && !is_before(shown_->key(), key)) ||
            (refused_ && !is_before(key, refused_->key()))) {
            return;
        }
        Held& held = held_.emplace_back();
        held.bytes.reserve(key.text.size() + payload.size());
        held.bytes.append(key.text).append(payload);
        held.text_size = key.text.size();
        held.weight = key.weight;
        held.number = key.number;
        held_bytes_ += sizeof(Held) + held.bytes.size();
        if (held_bytes_ > bytes_max_ && held_.size() > 1) {
            call_.announce_memory(held_bytes_);
            keep_first(std::clamp<std::uint64_t>(count_max, 1, held_.size() * 3 / 4));
        }
    }

    // Requires: more are held.
    void keep_first(std::size_t count) {
        constexpr std::size_t kComparisonsInAStep = 16;
        std::size_t comparisons = 0;
        const auto end = held_.begin() + static_cast<std::ptrdiff_t>(count);
        std::ranges::nth_element(held_, end, [&](const Held& one, const Held& other) {
            if (++comparisons % kComparisonsInAStep == 0) {
                static_cast<void>(call_.keep_running());
            }
            return is_before(one.key(), other.key());
        });
        for (auto at = end; at != held_.end(); ++at) {
            held_bytes_ -= sizeof(Held) + at->bytes.size();
        }
        refused_ = std::move(*end);
        held_.erase(end, held_.end());
    }

    CollectionCall& call_;
    bool is_descending_;
    std::size_t bytes_max_ = kHeldBytesMin;
    std::vector<Held> held_;
    std::size_t held_bytes_ = 0;
    std::optional<Held> shown_;    // the last of the pass before
    std::optional<Held> refused_;  // the first that this pass has no room for
};

}  // namespace

void sort_in_passes(CollectionCall& call,
                    collection::Direction direction,
                    collection::Range wanted,
                    Callback<void(TakeSortItem& take)> produce,
                    TakeSortItem visitor) {
    const std::uint64_t end = wanted.first + wanted.count;
    SortPass pass(call, direction);
    std::uint64_t rank = 0;
    do {
        pass.collect(produce, end - rank);
        if (!call.is_ok()) {
            return;
        }
        for (std::size_t at = 0; at < pass.size() && rank < end; ++at, ++rank) {
            if (rank >= wanted.first && !visitor(pass[at])) {
                return;
            }
        }
    } while (!pass.is_last() && rank < end);
}

}  // namespace kvstore::redis
