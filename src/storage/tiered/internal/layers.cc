#include "storage/tiered/internal/layers.h"

#include <ranges>

#include "base/assert.h"
#include "storage/sorted/empty_view.h"

namespace kvstore::storage::tiered {
namespace {

// Two cursors as one. The upper one wins where both have a key, and only the lower one can fail.
//
// Invariants  moving forward, both stand at their first row at or after the place; backward, at
//             their last row at or before it
class OverlayCursor final : public Cursor {
public:
    enum class Erased : std::uint8_t { kShown, kHidden };

    OverlayCursor(std::unique_ptr<Cursor> upper, std::unique_ptr<Cursor> lower, Erased erased)
        : upper_(std::move(upper)), lower_(std::move(lower)), erased_(erased) {}

    void seek(ByteView key) override {
        upper_->seek(key);
        lower_->seek(key);
        settle(Way::kForward);
    }
    void seek_before(ByteView key) override {
        upper_->seek_before(key);
        lower_->seek_before(key);
        settle(Way::kBackward);
    }
    void seek_to_last() override {
        upper_->seek_to_last();
        lower_->seek_to_last();
        settle(Way::kBackward);
    }
    void next() override {
        if (way_ == Way::kBackward) {
            seek(Bytes(key()) + '\0');
        } else {
            step();
            settle(way_);
        }
    }
    void previous() override {
        if (way_ == Way::kForward) {
            seek_before(Bytes(key()));
        } else {
            step();
            settle(way_);
        }
    }

    [[nodiscard]] bool valid() const override { return at_ != nullptr; }
    [[nodiscard]] ByteView key() const override { return at_->key(); }
    [[nodiscard]] ByteView value() const override { return at_->value(); }
    [[nodiscard]] bool is_erased() const override { return at_->is_erased(); }
    [[nodiscard]] Status status() const override { return lower_->status(); }

private:
    enum class Way : std::uint8_t { kForward, kBackward };

    void step() {
        KVSTORE_ASSERT(valid());
        for (Cursor* const cursor : {at_, is_tie_ ? lower_.get() : nullptr}) {
            if (cursor != nullptr) {
                way_ == Way::kForward ? cursor->next() : cursor->previous();
            }
        }
    }

    void settle(Way way) {
        way_ = way;
        for (choose(); erased_ == Erased::kHidden && valid() && is_erased(); choose()) {
            step();
        }
    }

    void choose() {
        is_tie_ = false;
        if (!lower_->valid()) {
            at_ = upper_->valid() && lower_->status().ok() ? upper_.get() : nullptr;
        } else if (!upper_->valid()) {
            at_ = lower_.get();
        } else {
            const int order = upper_->key().compare(lower_->key());
            is_tie_ = order == 0;
            at_ = is_tie_ || (order < 0) == (way_ == Way::kForward) ? upper_.get() : lower_.get();
        }
    }

    std::unique_ptr<Cursor> upper_;
    std::unique_ptr<Cursor> lower_;
    Erased erased_;
    Way way_ = Way::kForward;
    Cursor* at_ = nullptr;
    bool is_tie_ = false;
};

}  // namespace

// The oldest run is the longest, and stands outermost: its rows pass one comparison.
std::unique_ptr<Cursor> merge_runs(const Runs& runs) {
    std::unique_ptr<Cursor> merged;
    for (const auto& run : runs | std::views::reverse) {
        std::unique_ptr<Cursor> older = SortedRun::cursor(run);
        if (merged != nullptr) {
            older = std::make_unique<OverlayCursor>(
                std::move(merged), std::move(older), OverlayCursor::Erased::kShown);
        }
        merged = std::move(older);
    }
    return merged;
}

Result<bool> LayeredView::find(Table table, ByteView key, ByteView* value) {
    const Layers& layers = layers_[static_cast<std::size_t>(table)];
    for (const auto& run : layers.runs | std::views::reverse) {
        if (const std::optional<SortedRun::Row> row = run->find(key)) {
            *value = row->value;
            return !row->is_erased;
        }
    }
    return layers.shows_files ? files_->find(table, key, value) : false;
}

std::unique_ptr<Cursor> LayeredView::cursor(Table table) const {
    const Layers& layers = layers_[static_cast<std::size_t>(table)];
    std::unique_ptr<Cursor> stored =
        layers.shows_files ? files_->cursor(table) : std::make_unique<sorted::EmptyCursor>();
    if (layers.runs.empty()) {
        return stored;
    }
    return std::make_unique<OverlayCursor>(
        merge_runs(layers.runs), std::move(stored), OverlayCursor::Erased::kHidden);
}

}  // namespace kvstore::storage::tiered
