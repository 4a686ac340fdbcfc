#include "metadata/store.h"

#include <algorithm>
#include <utility>

#include "env/retry.h"

namespace kvstore::metadata {
namespace {

constexpr Duration kRetryPauseFirst = std::chrono::milliseconds(2);
constexpr Duration kRetryPauseMax = std::chrono::milliseconds(100);

async::Task<Status> run_edit(Edit* edit, Transaction* transaction) {
    co_return (*edit)(*transaction);
}

}  // namespace

struct Store::Attempt {
    Status status;
    bool is_final = false;  // the edit has failed, or has changed nothing
    bool may_have_written = false;
};

async::Task<Store::Attempt> Store::try_update(AsyncEdit* edit, const UpdateOptions* options) {
    Attempt attempt;
    const bool reads_all = options->only_keys.empty();
    auto reading = reads_all ? read(step_deadline(*options)) : read_some(options->only_keys);
    Result<SystemRows> newest = co_await std::move(reading);
    Result<std::shared_ptr<const SystemRows>> rows = std::shared_ptr<const SystemRows>();
    if (!newest.ok()) {
        rows = newest.status();
    } else if (reads_all) {
        rows = adopt(*std::move(newest));
    } else {
        rows = std::make_shared<const SystemRows>(*std::move(newest));
    }
    if (!rows.ok()) {
        attempt.status = rows.status();
        co_return attempt;
    }
    Transaction transaction(*std::move(rows));
    attempt.status = co_await (*edit)(&transaction);
    if (transaction.is_stale()) {
        attempt.status = conflict_status();
    } else if (attempt.status.ok() && transaction.has_writes()) {
        const async::Deadline deadline = step_deadline(*options);
        attempt.status = co_await commit(std::move(transaction), deadline, options->durability);
        attempt.may_have_written =
            attempt.status.ok() || attempt.status.effect() == Effect::kUnknown;
    } else {
        attempt.is_final = true;
    }
    co_return attempt;
}

async::Task<Status> Store::update(AsyncEdit edit, UpdateOptions options) {
    std::optional<env::Retry> retry;
    bool may_have_written = false;
    bool has_read_back = false;
    Status status;
    for (bool tries = true; tries;) {
        const Attempt attempt = co_await try_update(&edit, &options);
        may_have_written = may_have_written || attempt.may_have_written;
        status = attempt.status;
        if (attempt.is_final) {
            break;
        }
        if (status.ok() && options.after_write == AfterWrite::kRefresh) {
            static_cast<void>(co_await refresh(step_deadline(options)));
        }
        if (status.ok() && options.after_write != AfterWrite::kEditAgain) {
            break;
        }
        const bool is_contended = status.ok() || status.code() == Code::kConflict;
        const bool is_outage =
            status.code() == Code::kUnavailable || status.code() == Code::kDeadlineExceeded;
        status = is_contended ? options.on_contention : status;
        if (!retry) {
            retry.emplace(
                env_,
                env::RetryPolicy{.pause_first = kRetryPauseFirst,
                                 .pause_max = kRetryPauseMax,
                                 .deadline = options.retry_until.value_or(step_deadline(options))});
        }
        // Reading a write back is no retry, and needs no time to be left.
        if (!attempt.status.ok() || std::exchange(has_read_back, true)) {
            tries = co_await retry->wait_if(is_contended || (is_outage && options.is_idempotent));
        }
    }
    co_return status.ok() || !may_have_written ? status : status.with_unknown_effect();
}

async::Task<Status> Store::update(Edit edit, UpdateOptions options) {
    AsyncEdit run = [&edit](Transaction* transaction) {
        return run_edit(&edit, transaction);
    };
    co_return co_await update(std::move(run), std::move(options));
}

async::Task<Status> Store::commit(Transaction transaction,
                                  async::Deadline deadline,
                                  Durability durability) {
    if (!transaction.has_writes()) {
        co_return Status();
    }
    co_return co_await write(transaction.changes(), deadline, durability);
}

async::Task<Status> Store::refresh(async::Deadline deadline) {
    deadline.at = std::min(deadline.at, deadline_after().at);
    KVSTORE_CO_TRY(SystemRows rows, co_await read(deadline));
    co_return adopt(std::move(rows)).status();
}

async::Task<Result<std::optional<Bytes>>> Store::load_row(Bytes key) {
    std::vector<Bytes> keys{key};
    KVSTORE_CO_TRY(const SystemRows rows, co_await read_some(std::move(keys)));
    co_return rows.find(key);
}

async::Task<Status> Store::write_own_row(Bytes key, Bytes value) {
    UpdateOptions options{.deadline = deadline_after(kRowTimeout),
                          .after_write = AfterWrite::kReturn,
                          .only_keys = {key}};
    return update(
        [key = std::move(key), value = std::move(value)](Transaction& transaction) {
            transaction.set(key, value);
            return Status();
        },
        std::move(options));
}

}  // namespace kvstore::metadata
