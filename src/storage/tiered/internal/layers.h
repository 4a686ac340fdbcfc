// Runs of changed rows laid over the sorted files: the view of a shard that is not whole in memory.
#pragma once

#include <array>
#include <memory>
#include <utility>

#include "storage/engine.h"
#include "storage/tiered/internal/journal.h"

namespace kvstore::storage::tiered {

// The newest row of each key, erased ones too. Null without runs.
[[nodiscard]] std::unique_ptr<Cursor> merge_runs(const Runs& runs);

struct Layers {
    Runs runs;
    bool shows_files = true;  // false: the table was cleared since the last flush
};

// Runs on   Any thread, one at a time. It may block.
class LayeredView final : public View {
public:
    LayeredView(std::unique_ptr<View> files, std::array<Layers, kTableCount> layers)
        : files_(std::move(files)), layers_(std::move(layers)) {}

    Result<bool> find(Table table, ByteView key, ByteView* value) override;
    [[nodiscard]] std::unique_ptr<Cursor> cursor(Table table) const override;

private:
    std::unique_ptr<View> files_;
    std::array<Layers, kTableCount> layers_;
};

}  // namespace kvstore::storage::tiered
