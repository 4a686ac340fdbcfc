#include "posix/log_writer.h"

#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"

namespace kvstore::posix {

struct LogWriter::Queue {
    Queue(int descriptor, Duration timeout) : descriptor(descriptor), timeout(timeout) {}

    void add(std::string_view line) {
        {
            const std::lock_guard lock(mutex);
            const bool is_notice = noticing == std::this_thread::get_id();
            if (!is_notice && waiting.size() + line.size() > kWaitingBytesMax) {
                ++dropped;
                ++dropped_now;
                return;
            }
            waiting.append(line);
        }
        changed.notify_all();
    }

    void flush() {
        std::unique_lock lock(mutex);
        if (is_stuck) {
            return;  // it has been waited for
        }
        is_stuck =
            !changed.wait_for(lock, timeout, [this] { return waiting.empty() && !is_writing; });
    }

    // Returns: whether the thread ends by itself now.
    bool end() {
        std::unique_lock lock(mutex);
        changed.wait(lock, [this] { return noticing == std::thread::id(); });
        is_ending = true;
        changed.notify_all();
        return waiting.empty() && !is_writing;
    }

    void run() {
        std::unique_lock lock(mutex);
        while (!is_ending || !waiting.empty()) {
            if (waiting.empty()) {
                changed.wait(lock);
                continue;
            }
            const std::string taken = std::exchange(waiting, {});
            const std::uint64_t lost = std::exchange(dropped_now, 0);
            is_writing = true;
            lock.unlock();
            write_all(taken);
            lock.lock();
            // Behind the end the log is no longer ours.
            if (lost > 0 && !is_ending) {
                noticing = std::this_thread::get_id();
                lock.unlock();
                log_warning("log lines were dropped, because the log output was not read",
                            {{"lines", lost}});
                lock.lock();
                noticing = {};
            }
            is_writing = false;
            is_stuck = false;
            changed.notify_all();
        }
    }

    void write_all(std::string_view text) const {
        while (!text.empty()) {
            const ssize_t size = ::write(descriptor, text.data(), text.size());
            if (size < 0 && errno != EINTR && errno != EAGAIN) {
                return;  // nobody is left to tell
            }
            if (size < 0 && errno == EAGAIN) {
                std::this_thread::sleep_for(std::chrono::milliseconds(1));
            }
            text.remove_prefix(size > 0 ? static_cast<std::size_t>(size) : 0);
        }
    }

    const int descriptor;
    const Duration timeout;
    std::mutex mutex;
    std::condition_variable changed;
    std::string waiting;
    std::uint64_t dropped = 0;
    std::uint64_t dropped_now = 0;  // since that was last told
    std::thread::id noticing;       // the writing thread, while it logs the count of dropped lines
    bool is_writing = false;
    bool is_stuck = false;
    bool is_ending = false;
    std::thread thread;
};

namespace {

// What the log's sink, a plain function, finds the writer by.
// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): the sink takes no context
LogWriter* the_writer = nullptr;

void take_line(LogLevel level, std::string_view line) {
    the_writer->write(std::string(line) + "\n");
    // The process may end right behind an error.
    if (level == LogLevel::kError) {
        the_writer->flush();
    }
}

}  // namespace

LogWriter::LogWriter(int descriptor, Duration timeout)
    : queue_(std::make_shared<Queue>(descriptor, timeout)) {
    KVSTORE_ASSERT(the_writer == nullptr);
    the_writer = this;
    queue_->thread = std::thread([queue = queue_] { queue->run(); });
    set_log_sink(&take_line);
}

LogWriter::~LogWriter() {
    queue_->flush();
    if (queue_->end()) {
        queue_->thread.join();
    } else {
        queue_->thread.detach();  // it waits for a reader that may never come
    }
    set_log_sink(/*sink=*/nullptr);
    the_writer = nullptr;
}

void LogWriter::write(std::string_view text) {
    queue_->add(text);
}

void LogWriter::flush() {
    queue_->flush();
}

std::uint64_t LogWriter::dropped_count() const {
    const std::lock_guard lock(queue_->mutex);
    return queue_->dropped;
}

}  // namespace kvstore::posix
