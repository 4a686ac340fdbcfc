#include "storage/sorted/bounded_view.h"

#include <utility>

#include "base/fields.h"
#include "storage/planted_bugs.h"

namespace kvstore::storage::sorted {

namespace {

// Skips the records outside the bounds by seeking, and their other rows one by one.
class BoundedCursor final : public Cursor {
public:
    BoundedCursor(std::unique_ptr<Cursor> rows, Table table, const RowBounds& bounds)
        : rows_(std::move(rows)), table_(table), bounds_(bounds) {}

    void seek(ByteView key) override {
        rows_->seek(key);
        skip_forward();
    }
    void seek_before(ByteView key) override {
        rows_->seek_before(key);
        skip_back();
    }
    void seek_to_last() override {
        rows_->seek_to_last();
        skip_back();
    }
    void next() override {
        rows_->next();
        skip_forward();
    }
    void previous() override {
        rows_->previous();
        skip_back();
    }

    [[nodiscard]] bool valid() const override { return is_inside_; }
    [[nodiscard]] ByteView key() const override { return rows_->key(); }
    [[nodiscard]] ByteView value() const override { return rows_->value(); }
    [[nodiscard]] Status status() const override { return rows_->status(); }

private:
    // Returns: whether the cursor is at a row outside the bounds.
    bool is_at_foreign_row() {
        is_inside_ = rows_->valid() && bounds_.has_row(table_, key(), value());
        return rows_->valid() && !is_inside_;
    }

    void skip_forward() {
        while (is_at_foreign_row()) {
            if (table_ != Table::kCurrent) {
                rows_->next();
            } else if (const auto* const interval = bounds_.find_at_or_after(key())) {
                rows_->seek(interval->from);
            } else {
                return;
            }
        }
    }

    void skip_back() {
        while (is_at_foreign_row()) {
            if (table_ != Table::kCurrent) {
                rows_->previous();
            } else if (const auto* const interval = bounds_.find_at_or_before(key())) {
                rows_->seek_before(interval->to);
            } else {
                return;
            }
        }
    }

    std::unique_ptr<Cursor> rows_;
    Table table_;
    const RowBounds& bounds_;
    bool is_inside_ = false;
};

// Point reads need no check, since a request reaches only the shard of its key.
class BoundedView final : public View {
public:
    BoundedView(std::unique_ptr<View> whole, std::shared_ptr<const RowBounds> bounds)
        : whole_(std::move(whole)), bounds_(std::move(bounds)) {}

    Result<bool> find(Table table, ByteView key, ByteView* value) override {
        return whole_->find(table, key, value);
    }

    [[nodiscard]] std::unique_ptr<Cursor> cursor(Table table) const override {
        std::unique_ptr<Cursor> rows = whole_->cursor(table);
        if (table != Table::kCurrent && table < Table::kExpiry) {
            return rows;
        }
        return std::make_unique<BoundedCursor>(std::move(rows), table, *bounds_);
    }

private:
    std::unique_ptr<View> whole_;
    std::shared_ptr<const RowBounds> bounds_;
};

}  // namespace

std::unique_ptr<View> bounded_view(std::unique_ptr<View> whole,
                                   std::shared_ptr<const RowBounds> bounds) {
    if (bounds == nullptr || planted_bug(bugs::kSplitCursorIgnoresBounds)) {
        return whole;
    }
    return std::make_unique<BoundedView>(std::move(whole), std::move(bounds));
}

Result<std::shared_ptr<const RowBounds>> decode_bounds(ByteView stored) {
    KVSTORE_TRY(RowBounds bounds, decode_fields<RowBounds>(stored, "the shard's key range"));
    return std::make_shared<const RowBounds>(std::move(bounds));
}

}  // namespace kvstore::storage::sorted
