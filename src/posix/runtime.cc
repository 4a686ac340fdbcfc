#include "posix/runtime.h"

#include <cstdio>
#include <cstdlib>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include <pthread.h>

#include "base/assert.h"
#include "posix/internal/core_loop.h"

namespace kvstore::posix {
namespace {

std::thread start_thread(CoreLoop* loop, std::uint32_t core) {
    try {
        return std::thread([loop, core] {
            ::pthread_setname_np(::pthread_self(), ("core-" + std::to_string(core)).c_str());
            loop->run();
            loop->end();
        });
    } catch (const std::system_error& error) {
        const std::string message =
            "kvstore: core " + std::to_string(core) + " cannot start its thread: " + error.what() +
            "; lower --cores, or raise the process's limits on threads and memory\n";
        static_cast<void>(std::fputs(message.c_str(), stderr));
        std::_Exit(EXIT_FAILURE);
    }
}

}  // namespace

struct Runtime::State {
    explicit State(unsigned blocking_threads) : shared(blocking_threads) {}
    [[nodiscard]] CoreLoop& home() const { return *shared.loops.front(); }

    SharedByCores shared;
    std::vector<std::thread> threads;  // of all cores but home
};

Runtime::Runtime(const RuntimeOptions& options)
    : state_(std::make_unique<State>(options.blocking_threads)) {
    KVSTORE_ASSERT(options.cores > 0);
    SharedByCores& shared = state_->shared;
    for (std::uint32_t core = 0; core < options.cores; ++core) {
        shared.loops.push_back(std::make_unique<CoreLoop>(options, shared, env::CoreId(core)));
    }
    // Connections give way to them, so that files keep their share.
    shared.connection_count = std::size_t{kDescriptorsOfACore} * (options.cores - 1);
    for (std::uint32_t core = 1; core < options.cores; ++core) {
        state_->threads.push_back(start_thread(shared.loops[core].get(), core));
    }
}

// Any thread may post to any loop, so all threads end before the first loop is destroyed.
Runtime::~Runtime() {
    SharedByCores& shared = state_->shared;
    for (std::uint32_t core = 1; core < shared.loops.size(); ++core) {
        env().cores.post(env::CoreId(core), [loop = shared.loops[core].get()] { loop->stop(); });
    }
    for (std::thread& thread : state_->threads) {
        thread.join();
    }
    state_->home().end();
    shared.file_io.finish();
    shared.blocking.finish();
}

env::Env& Runtime::env() {
    return state_->home().env();
}

void Runtime::run() {
    state_->home().run();
}

void Runtime::stop() {
    state_->home().stop();
}

void Runtime::run_until_done(async::Task<void> work, const bool* is_done) {
    env().scheduler.post([task = std::move(work)]() mutable { async::spawn(std::move(task)); });
    state_->home().run_until(is_done);
}

Status Runtime::on_signal(int signal, Callback<void()> action) {
    return state_->home().services().on_signal(signal, std::move(action));
}

bool Runtime::uses_io_uring() const {
    return state_->home().uses_io_uring();
}

void Runtime::prefer_io_uring_while(Callback<bool()> condition) {
    if (uses_io_uring()) {
        state_->home().durable_writer().avoid_thread_while(std::move(condition));
    }
}

}  // namespace kvstore::posix
