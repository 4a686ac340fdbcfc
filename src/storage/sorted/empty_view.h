// A view of tables without rows.
#pragma once

#include <memory>

#include "storage/engine.h"

namespace kvstore::storage::sorted {

class EmptyCursor final : public Cursor {
public:
    void seek(ByteView /*key*/) override {}
    void seek_before(ByteView /*key*/) override {}
    void seek_to_last() override {}
    void next() override {}
    void previous() override {}
    [[nodiscard]] bool valid() const override { return false; }
    [[nodiscard]] ByteView key() const override { return {}; }
    [[nodiscard]] ByteView value() const override { return {}; }
    [[nodiscard]] Status status() const override { return {}; }
};

class EmptyView final : public View {
public:
    Result<bool> find(Table /*table*/, ByteView /*key*/, ByteView* /*value*/) override {
        return false;
    }
    [[nodiscard]] std::unique_ptr<Cursor> cursor(Table /*table*/) const override {
        return std::make_unique<EmptyCursor>();
    }
};

}  // namespace kvstore::storage::sorted
