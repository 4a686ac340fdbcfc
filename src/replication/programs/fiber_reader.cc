#include "replication/programs/fiber_reader.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "async/sync.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::replication {
namespace {

constexpr std::uint64_t kStepsOfTurn = mvcc::RecordSource::kStepsMax / 2;
// With fewer, a reader would spend its time on yielding.
constexpr std::uint64_t kStepsOfReaderMin = 10'000;

// A step takes longer than a nanosecond, except in the simulator. There it sleeps instead, so that
// other commands overlap with a long one.
async::Task<void> let_others_run(env::Env* env, std::uint64_t steps) {
    const Duration least = std::chrono::nanoseconds(std::min(steps, kStepsOfTurn));
    const Duration spent = env->clock.read_boot_time() - env->clock.boot_now();
    if (spent < least / 2) {
        co_await env->clock.sleep(least - spent);
    } else {
        co_await async::next_turn(env->scheduler);
    }
}

async::Task<void> sleep_briefly(env::Clock* clock) {
    co_await clock->sleep(std::chrono::milliseconds(1));
}

}  // namespace

FiberReader::FiberReader(env::Env& env,
                         LocalReplica& replica,
                         async::Fiber& fiber,
                         Callback<Status()> check)
    : env_(env), replica_(replica), fiber_(fiber), check_(std::move(check)) {
    ++env_.scheduler.long_work_count();
}

FiberReader::~FiberReader() {
    --env_.scheduler.long_work_count();
}

bool FiberReader::note(const Status& status) {
    if (failure_.ok()) {
        failure_ = status;
    }
    return failure_.ok();
}

bool FiberReader::resume(const Status& status) {
    return note(status.ok() ? check_() : status);
}

bool FiberReader::keep_running(std::uint64_t steps) {
    steps_ += steps;
    if (steps_ < kStepsOfReaderMin || steps_ * env_.scheduler.long_work_count() < kStepsOfTurn) {
        return failure_.ok();
    }
    ++yield_count_;
    return await(let_others_run(&env_, std::exchange(steps_, 0)));
}

bool FiberReader::await(async::Task<void> task) {
    fiber_.await(std::move(task));
    return resume({});
}

bool FiberReader::await(async::Task<Status> task) {
    return resume(fiber_.await(std::move(task)));
}

bool FiberReader::wait_while(Callback<bool()> holds, Duration timeout, const Status& late) {
    const MonotonicTime began = env_.clock.now();
    while (failure_.ok() && holds()) {
        if (env_.clock.now() - began >= timeout) {
            return note(late);
        }
        await(sleep_briefly(&env_.clock));
    }
    return failure_.ok();
}

bool FiberReader::wait_for_whole_state() {
    while (failure_.ok() && replica_.facts().is_in_command) {
        await(replica_.read(
            [](storage::View* /*view*/, const ReplicaFacts& /*facts*/) { return Status(); }));
    }
    return failure_.ok();
}

storage::Lookup FiberReader::find(ByteView key, mvcc::Record& record) {
    using storage::Lookup;
    Lookup found = find_in_memory(key, record);
    if (found == Lookup::kMustWait && failure_.ok()) {
        if (const std::vector<Bytes> leaves = read_ahead_.on_miss(key); !leaves.empty()) {
            static_cast<void>(fiber_.await(replica_.bring(&leaves)));
            found = resume({}) ? find_in_memory(key, record) : found;
        }
    }
    if (found == Lookup::kMustWait && failure_.ok()) {
        found = load(key, record);
    }
    if (found == Lookup::kFound && record.kind == mvcc::ValueKind::kPage) {
        read_ahead_.on_page(key, record.value);
    }
    return found;
}

storage::Lookup FiberReader::find_in_memory(ByteView key, mvcc::Record& record) {
    using storage::Lookup;
    if (!failure_.ok()) {
        return Lookup::kMustWait;
    }
    Lookup found = replica_.find(key, /*now_ms=*/0, &record);
    // A long delete hides keys before it has removed them.
    if (found == Lookup::kAbsent && replica_.facts().is_in_command) {
        if (!wait_for_whole_state()) {
            return Lookup::kMustWait;
        }
        found = replica_.find(key, /*now_ms=*/0, &record);
    }
    return found;
}

storage::Lookup FiberReader::load(ByteView key, mvcc::Record& record) {
    using storage::Lookup;
    const Result<LoadedRecord> loaded =
        fiber_.await(replica_.load(Bytes(key), /*now_ms=*/0, &loaded_));
    if (!resume(loaded.status())) {
        return Lookup::kMustWait;
    }
    record = loaded->record.value_or(mvcc::Record());
    return loaded->record ? Lookup::kFound : Lookup::kAbsent;
}

std::optional<mvcc::ScanPage> FiberReader::scan(const mvcc::ScanRequest& request) {
    mvcc::ScanPage page;
    ViewWork work = [&page, &request](storage::View* view,
                                      const ReplicaFacts& /*facts*/) -> Status {
        KVSTORE_TRY(page, mvcc::Shard::scan(view, request));
        return {};
    };
    if (!failure_.ok() || !await(replica_.read(std::move(work)))) {
        return std::nullopt;
    }
    return page;
}

}  // namespace kvstore::replication
