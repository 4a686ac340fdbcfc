// A lower bound of the keys in kExpiry, so that cursors skip the erased rows at its start.
//
// That table is read and erased from its first key on. Journals and unmerged files keep each erased
// row, and a seek from the start would pass all of them every time. So a cursor that starts at the
// floor reports the first key that it finds, and later views start there.
#pragma once

#include <memory>
#include <optional>

#include "base/bytes.h"
#include "storage/engine.h"

namespace kvstore::storage::tiered {

// Runs on     The engine's core. Its views run where the views that they wrap do.
// Invariants  kExpiry has no row below the floor
class ExpiryFloor {
public:
    struct Probe;

    // Requires: it is called for every put to kExpiry.
    void note_put(ByteView key);
    // Returns: a view of the same rows. Requires: `view` shows the newest state.
    [[nodiscard]] std::unique_ptr<View> apply_to(std::unique_ptr<View> view);

private:
    Bytes floor_;
    std::shared_ptr<Probe> probe_;     // shared by all views until one of them has filled it
    std::optional<Bytes> lowest_put_;  // since the probe was made
};

}  // namespace kvstore::storage::tiered
