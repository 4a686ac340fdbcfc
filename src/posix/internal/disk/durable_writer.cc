#include "posix/internal/disk/durable_writer.h"

#include <cstddef>
#include <utility>

#include <pthread.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "posix/internal/disk/pool_file_io.h"

namespace kvstore::posix {
namespace {

// The shortest that Linux allows.
constexpr std::uint64_t kSliceNanoseconds = 100'000;

// `sched_attr` of sched_setattr(2). Debian 12's C library does not declare it.
struct SchedulerAttributes {
    std::uint32_t size = sizeof(SchedulerAttributes);
    std::uint32_t policy = 0;
    std::uint64_t flags = 0;
    std::int32_t nice = 0;
    std::uint32_t priority = 0;
    std::uint64_t runtime = 0;
    std::uint64_t deadline = 0;
    std::uint64_t period = 0;
};

bool read_attributes(SchedulerAttributes* attributes) {
    return ::syscall(SYS_sched_getattr, 0, attributes, sizeof(*attributes), 0) == 0;
}

}  // namespace

bool request_short_time_slice() {
    SchedulerAttributes attributes;
    if (!read_attributes(&attributes) || attributes.policy != SCHED_OTHER) {
        return false;
    }
    attributes.runtime = kSliceNanoseconds;
    // Older kernels accept the call and ignore the slice.
    return ::syscall(SYS_sched_setattr, 0, &attributes, 0) == 0 && read_attributes(&attributes) &&
           attributes.runtime == kSliceNanoseconds;
}

async::Task<std::int64_t> DurableWriter::run(FileRequest request) {
    return request.operation == FileOperation::kWriteDurable ? write_durable(request)
                                                             : other_.run(request);
}

async::Task<std::int64_t> DurableWriter::write_durable(FileRequest request) {
    // The clock stands still within a turn. A write that did not wait for the one before it is
    // likely on an idle node, where the thread only adds latency.
    const bool was_queued = clock_.now() == last_end_;
    const bool uses_thread = was_queued && !is_busy_ && slice_ != Slice::kRefused &&
                             !(avoids_thread_ && avoids_thread_());
    async::Task<std::int64_t> write = uses_thread ? run_on_thread(request) : other_.run(request);
    const std::int64_t result = co_await std::move(write);
    last_end_ = clock_.now();
    co_return result;
}

async::Task<std::int64_t> DurableWriter::run_on_thread(FileRequest request) {
    is_busy_ = true;
    std::int64_t result = 0;
    Callback<void()> work = [this, &request, &result, cpu = ::sched_getcpu()] {
        follow_core(cpu);
        result = run_file_request(request);
    };
    co_await pool_.run(std::move(work));
    is_busy_ = false;
    co_return result;
}

// On the core's CPU, waking the thread needs no interrupt and disturbs no other process.
void DurableWriter::follow_core(int cpu) {
    if (slice_ == Slice::kNotRequested) {
        ::pthread_setname_np(::pthread_self(), "durable-writer");
        slice_ = request_short_time_slice() ? Slice::kShort : Slice::kRefused;
    }
    if (slice_ == Slice::kShort && std::exchange(cpu_, cpu) != cpu) {
        cpu_set_t only{};
        CPU_SET(static_cast<std::size_t>(cpu), &only);
        if (::sched_setaffinity(0, sizeof(only), &only) != 0) {
            slice_ = Slice::kRefused;
        }
    }
}

}  // namespace kvstore::posix
