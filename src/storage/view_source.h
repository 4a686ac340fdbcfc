// The rows of a view that stands still, as a snapshot.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "env/disk.h"
#include "storage/engine.h"

namespace kvstore::storage {

class ViewSource final : public SnapshotSource {
public:
    // The view is read through `pool`, off the core; null: it never blocks.
    ViewSource(std::unique_ptr<View> view, Index applied, env::Disk* pool)
        : view_(std::move(view)), applied_(applied), pool_(pool) {}

    [[nodiscard]] Index applied_index() const override { return applied_; }
    async::Task<Result<std::vector<Row>>> next(std::size_t bytes_max) override;

private:
    Status read(std::size_t bytes_max, std::vector<Row>& rows);

    std::unique_ptr<View> view_;
    Index applied_;
    env::Disk* pool_;
    std::size_t table_ = 0;
    std::unique_ptr<Cursor> cursor_;
};

}  // namespace kvstore::storage
