#include "mvcc/scan_request.h"

#include "mvcc/internal/walk.h"
#include "txn/range_sum.h"

namespace kvstore::mvcc {

Result<std::uint64_t> sum_range(storage::View* view,
                                const ScanRequest& request,
                                Revision cleared_below) {
    const auto walk = internal::walk_current(*view, request, cleared_below);
    txn::RangeSum sum;
    for (std::size_t count = 0; count <= txn::RangeSum::kRowsMax; ++count) {
        KVSTORE_TRY(const bool any, walk->advance());
        if (!any) {
            return sum.value();
        }
        sum.add(walk->key(), walk->record().mod_revision);
    }
    return std::uint64_t{0};
}

}  // namespace kvstore::mvcc
