// The event loop of the client's thread. Other threads reach it only through its Mailbox.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include <poll.h>

#include "clock.h"

namespace kvstore::detail {

using Task = std::function<void()>;

// Runs on  Any thread. It may outlive its loop.
class Mailbox {
public:
    Mailbox();
    ~Mailbox();

    // Returns: false once it is closed. Every task that it accepts will run.
    bool post(Task task);
    void close();
    [[nodiscard]] int descriptor() const { return descriptor_; }
    // Runs the tasks that wait. Returns: false if they were the last.
    bool deliver();

private:
    std::mutex mutex_;
    std::vector<Task> tasks_;
    bool is_open_ = true;
    int descriptor_;
};

// Neither function may add or remove a Pollable.
class Pollable {
public:
    virtual ~Pollable() = default;
    // Sends what it can. Returns: what to wait for.
    virtual pollfd prepare() = 0;
    virtual void on_ready() = 0;
};

class Loop {
public:
    // Returns when the mailbox is closed and empty.
    void run();
    // Runs `task` before the next wait, outside the current call stack.
    void defer(Task task) { deferred_.push_back(std::move(task)); }
    void run_deferred();
    void add(Pollable* pollable) { pollables_.push_back(pollable); }
    void remove(Pollable* pollable) { std::erase(pollables_, pollable); }
    [[nodiscard]] const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }

private:
    friend class Timer;
    using Timers = std::multimap<Time, class Timer*>;

    void run_timers();

    std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
    std::vector<Task> deferred_;
    std::vector<Pollable*> pollables_;
    Timers timers_;
};

// Runs one task at a time in the future. The task may destroy its timer.
class Timer {
public:
    explicit Timer(Loop& loop) : loop_(loop) {}
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;
    ~Timer() { cancel(); }

    void set(Time time, Task task);
    void cancel();

private:
    friend class Loop;

    Loop& loop_;
    std::optional<Loop::Timers::iterator> place_;
    Task task_;
};

}  // namespace kvstore::detail
