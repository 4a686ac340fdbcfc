#include "storage/tiered/internal/expiry_floor.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace kvstore::storage::tiered {

// The first key of the table in one view. The cursor that claims it writes it once.
struct ExpiryFloor::Probe {
    std::atomic<bool> is_claimed{false};
    std::atomic<bool> is_filled{false};
    Bytes first;
};

namespace {

// Any key is a floor of an empty table. This one is above every expiry time.
constexpr ByteView kFloorOfEmptyTable = "\xff\xff\xff\xff\xff\xff\xff\xff";

class FlooredCursor final : public Cursor {
public:
    FlooredCursor(std::unique_ptr<Cursor> rows,
                  Bytes floor,
                  std::shared_ptr<ExpiryFloor::Probe> probe)
        : rows_(std::move(rows)), floor_(std::move(floor)), probe_(std::move(probe)) {}

    void seek(ByteView key) override {
        if (key > floor_) {
            rows_->seek(key);
            return;
        }
        rows_->seek(floor_);
        if (rows_->status().ok() && !probe_->is_claimed.exchange(true)) {
            probe_->first = rows_->valid() ? rows_->key() : kFloorOfEmptyTable;
            probe_->is_filled.store(true, std::memory_order_release);
        }
    }
    void seek_before(ByteView key) override { rows_->seek_before(key); }
    void seek_to_last() override { rows_->seek_to_last(); }
    void next() override { rows_->next(); }
    void previous() override { rows_->previous(); }
    [[nodiscard]] bool valid() const override { return rows_->valid(); }
    [[nodiscard]] ByteView key() const override { return rows_->key(); }
    [[nodiscard]] ByteView value() const override { return rows_->value(); }
    [[nodiscard]] Status status() const override { return rows_->status(); }

private:
    std::unique_ptr<Cursor> rows_;
    Bytes floor_;
    std::shared_ptr<ExpiryFloor::Probe> probe_;
};

class FlooredView final : public View {
public:
    FlooredView(std::unique_ptr<View> view, Bytes floor, std::shared_ptr<ExpiryFloor::Probe> probe)
        : view_(std::move(view)), floor_(std::move(floor)), probe_(std::move(probe)) {}

    Result<bool> find(Table table, ByteView key, ByteView* value) override {
        return view_->find(table, key, value);
    }
    [[nodiscard]] std::unique_ptr<Cursor> cursor(Table table) const override {
        std::unique_ptr<Cursor> rows = view_->cursor(table);
        if (table != Table::kExpiry) {
            return rows;
        }
        return std::make_unique<FlooredCursor>(std::move(rows), floor_, probe_);
    }

private:
    std::unique_ptr<View> view_;
    Bytes floor_;
    std::shared_ptr<ExpiryFloor::Probe> probe_;
};

}  // namespace

void ExpiryFloor::note_put(ByteView key) {
    if (!lowest_put_ || key < *lowest_put_) {
        lowest_put_ = key;
        if (key < floor_) {
            floor_ = key;
        }
    }
}

// A row that exists now was either in the view that filled the probe, or was put later.
std::unique_ptr<View> ExpiryFloor::apply_to(std::unique_ptr<View> view) {
    if (probe_ != nullptr && probe_->is_filled.load(std::memory_order_acquire)) {
        floor_ = lowest_put_ ? std::min(probe_->first, *lowest_put_) : probe_->first;
        probe_.reset();
    }
    if (probe_ == nullptr) {
        probe_ = std::make_shared<Probe>();
        lowest_put_.reset();
    }
    return std::make_unique<FlooredView>(std::move(view), floor_, probe_);
}

}  // namespace kvstore::storage::tiered
