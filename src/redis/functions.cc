#include "redis/functions.h"

#include <chrono>
#include <utility>

#include "base/upgrade/feature.h"
#include "env/retry.h"
#include "redis/executor.h"

namespace kvstore::redis {
namespace {

// Longer than an election.
constexpr Duration kFunctionsConfirmTimeout = std::chrono::seconds(4);
// After a failure, the next call starts a retry if it comes this soon. A later one waits again.
constexpr Duration kFunctionsFailureKeptFor = std::chrono::seconds(1);

}  // namespace

MonotonicTime Functions::now() const {
    return executor_.env().clock.now();
}

Result<kv::FunctionsHandle> Functions::find_confirmed() {
    if (now() < confirmed_until_) {
        return confirmed_;
    }
    if (failure_.ok() || (!is_retrying_ && now() >= failed_until_)) {
        return kv::FunctionsHandle();
    }
    const Status failure = failure_;
    if (!is_retrying_) {
        gate_.spawn(confirm_in_background());
    }
    return failure;
}

async::Task<Status> Functions::confirm_once() {
    const MonotonicTime until = now() + kv::kFunctionsAgeMax;
    const std::uint64_t invalidations_before = invalidation_count_;
    KVSTORE_CO_TRY(kv::FunctionsHandle loaded, co_await load());
    if (invalidation_count_ == invalidations_before && until > confirmed_until_) {
        confirmed_ = std::move(loaded);
        confirmed_until_ = until;
    }
    co_return now() < confirmed_until_
        ? Status()
        : Status(Code::kUnavailable, "they keep changing, or reading them is slow");
}

async::Task<void> Functions::confirm() {
    env::Retry retry(executor_.env(),
                     {.pause_first = std::chrono::milliseconds(1),
                      .pause_max = std::chrono::milliseconds(100),
                      .deadline = async::Deadline::after(now(), kFunctionsConfirmTimeout)});
    Status confirmed;
    for (bool tries = true; tries;) {
        confirmed = co_await confirm_once();
        tries = co_await retry.wait_if(kv::is_outage(confirmed) && !gate_.is_closing());
    }
    failure_ = confirmed.ok() ? confirmed
                              : confirmed.with_context(
                                    "the function was not run, because the libraries cannot be "
                                    "read from the system shard");
    failed_until_ = now() + kFunctionsFailureKeptFor;
}

async::Task<void> Functions::confirm_in_background() {
    is_retrying_ = true;
    co_await confirm();
    is_retrying_ = false;
}

void Functions::invalidate() {
    ++invalidation_count_;
    confirmed_until_ = {};
}

async::Task<Result<kv::FunctionsHandle>> Functions::load() {
    KVSTORE_CO_TRY(known_, co_await executor_.access().load_functions(known_));
    co_return known_;
}

const kv::FunctionLibraries& Functions::known() {
    if (Result<kv::FunctionsHandle> newer = executor_.access().known_functions(known_);
        newer.ok()) {
        known_ = *std::move(newer);
    }
    return *known_;
}

// It invalidates also if the edit has changed nothing: that may be the retry of a change whose node
// has failed before it could.
async::Task<Status> Functions::change(kv::FunctionsEdit edit) {
    const Status changed = co_await executor_.access().change_functions(std::move(edit));
    if (!changed.ok() || executor_.access().level() < features::kFunctions.level) {
        co_return changed;
    }
    const MonotonicTime spread_at = now() + kv::kFunctionsSpreadTime;
    const std::size_t missing_nodes = co_await executor_.scripts().invalidate_functions();
    if (missing_nodes > 0 && now() < spread_at) {
        co_await executor_.env().clock.sleep(spread_at - now());
    }
    co_return Status();
}

}  // namespace kvstore::redis
