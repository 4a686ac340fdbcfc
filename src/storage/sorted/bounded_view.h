// A view that hides the rows outside an engine's bounds.
#pragma once

#include <memory>

#include "base/status.h"
#include "storage/engine.h"
#include "storage/row_bounds.h"

namespace kvstore::storage::sorted {

// Returns `whole` itself where `bounds` is null.
[[nodiscard]] std::unique_ptr<View> bounded_view(std::unique_ptr<View> whole,
                                                 std::shared_ptr<const RowBounds> bounds);

// Of the row kBoundsKey. Errors: kCorruption.
Result<std::shared_ptr<const RowBounds>> decode_bounds(ByteView stored);

}  // namespace kvstore::storage::sorted
