// The records of one view of a shard, for a program that only reads.
#pragma once

#include <cstddef>
#include <cstdint>

#include "kv/types/call_context.h"
#include "mvcc/programs/workspace.h"
#include "mvcc/record_reader.h"
#include "storage/engine.h"

namespace kvstore::kv {

// Runs on  Where its view does.
class ViewSource final : public mvcc::RecordSource {
public:
    // `loan` counts the reply, and may be null.
    ViewSource(storage::View& view, Revision cleared_below, env::ReadLoan* loan)
        : view_(view), records_{.cleared_below = cleared_below}, loan_(loan) {}
    virtual ~ViewSource() = default;

    [[nodiscard]] const Status& failure() const { return failure_; }

    storage::Lookup find(ByteView key, mvcc::Record& record) override {
        const Result<storage::Lookup> found = records_.find(view_, key, record);
        failure_ = found.status();
        return found.ok() ? *found : storage::Lookup::kMustWait;
    }
    bool keep_running(std::uint64_t /*steps*/) override { return true; }
    Status make_room(std::size_t reply_bytes) override {
        if (reply_bytes > lent_bytes_) {
            KVSTORE_TRY_OK(borrow(loan_, reply_bytes - lent_bytes_));
            lent_bytes_ = reply_bytes;
        }
        return {};
    }

private:
    storage::View& view_;
    mvcc::RecordReader records_;  // the workspace hides expired records itself
    env::ReadLoan* loan_;
    std::size_t lent_bytes_ = 0;
    Status failure_;
};

}  // namespace kvstore::kv
