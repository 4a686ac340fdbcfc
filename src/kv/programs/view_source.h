// The records of one view of a shard, for a program that only reads.
#pragma once

#include <cstddef>
#include <cstdint>

#include "kv/types/call_context.h"
#include "mvcc/programs/workspace.h"
#include "mvcc/record_reader.h"
#include "storage/engine.h"

namespace kvstore::kv {

// Counts a program's reply against the memory of its client.
class LendingSource : public mvcc::RecordSource {
public:
    Status make_room(std::size_t reply_bytes) override {
        if (reply_bytes > lent_bytes_) {
            KVSTORE_TRY_OK(borrow(loan_, reply_bytes - lent_bytes_));
            lent_bytes_ = reply_bytes;
        }
        return {};
    }
    [[nodiscard]] std::size_t lent_bytes() const { return lent_bytes_; }

protected:
    // `loan` may be null. An earlier run of the program has borrowed `lent_bytes`.
    explicit LendingSource(env::ReadLoan* loan, std::size_t lent_bytes = 0)
        : loan_(loan), lent_bytes_(lent_bytes) {}
    ~LendingSource() = default;

private:
    env::ReadLoan* loan_;
    std::size_t lent_bytes_;
};

// Runs on  Where its view does.
class ViewSource final : public LendingSource {
public:
    // The program stops after `steps_max`.
    ViewSource(storage::View& view,
               Revision cleared_below,
               env::ReadLoan* loan,
               std::uint64_t steps_max = UINT64_MAX)
        : LendingSource(loan),
          view_(view),
          records_{.cleared_below = cleared_below},
          steps_max_(steps_max) {}
    virtual ~ViewSource() = default;

    [[nodiscard]] const Status& failure() const { return failure_; }
    [[nodiscard]] bool is_long() const { return steps_ > steps_max_; }

    storage::Lookup find(ByteView key, mvcc::Record& record) override {
        const Result<storage::Lookup> found = records_.find(view_, key, record);
        failure_ = found.status();
        return found.ok() ? *found : storage::Lookup::kMustWait;
    }
    bool keep_running(std::uint64_t steps) override {
        steps_ += steps;
        return !is_long();
    }

private:
    storage::View& view_;
    mvcc::RecordReader records_;  // the workspace hides expired records itself
    const std::uint64_t steps_max_;
    std::uint64_t steps_ = 0;
    Status failure_;
};

}  // namespace kvstore::kv
