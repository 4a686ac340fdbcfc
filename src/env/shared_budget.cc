#include "env/shared_budget.h"

#include <algorithm>

#include "env/on_core.h"
#include "env/timer.h"

namespace kvstore::env {
namespace {

// Smaller changes stay on their core, so that small requests write no shared cache line.
constexpr std::size_t kReportedStep = 64U << 10U;
// Holders do not report that they shrink, so a core that has reported much measures again.
constexpr Duration kMeasureInterval = std::chrono::milliseconds(250);
// A core may always hold this share of the budget, so that modest clients go on.
constexpr std::size_t kCertainShare = 256;

bool is_near(std::size_t a, std::size_t b) {
    return std::max(a, b) - std::min(a, b) < kReportedStep;
}

std::size_t left_of(std::size_t all, std::size_t taken) {
    return all - std::min(all, taken);
}

}  // namespace

// Runs on   Its core.
class alignas(64) SharedBudget::Part final : public OtherBudgets {
public:
    Part(SharedBudget& all, Env& env)
        : all_(all),
          env_(env),
          budget_(all.bytes_max_, env.cores.count() > 1 ? this : nullptr),
          timer_(env.clock) {}

    [[nodiscard]] ClientBudget& budget() { return budget_; }
    [[nodiscard]] std::atomic<std::size_t>& lent_bytes() override { return all_.lent_bytes_; }

    std::size_t report(Holding holding) override {
        const std::size_t bytes_max = all_.bytes_max_;
        if (!is_near(holding.bytes, reported_.bytes) ||
            !is_near(holding.pinned_bytes, reported_.pinned_bytes)) {
            publish(holding);
            if (all_.bytes_ > bytes_max && all_.bytes_ != reported_.bytes) {
                ask_to_settle();
            }
        }
        // No eviction frees pinned bytes, so those of other cores count in full.
        const std::size_t pinned = all_.pinned_bytes_ - reported_.pinned_bytes;
        const std::size_t room =
            std::min(bytes_max, left_of(2 * bytes_max, all_.bytes_ - reported_.bytes));
        return std::max(left_of(room, pinned), bytes_max / kCertainShare);
    }

    void measure() {
        budget_.measure();
        publish(budget_.held());
    }

    void stop() {
        is_stopped_ = true;
        timer_.cancel();
    }

private:
    void publish(Holding holding) {
        all_.bytes_ += holding.bytes - reported_.bytes;
        all_.pinned_bytes_ += holding.pinned_bytes - reported_.pinned_bytes;
        reported_ = holding;
        const bool holds_much = holding.bytes + holding.pinned_bytes >= kReportedStep;
        if (holds_much && !timer_.is_running() && !is_stopped_ && env_.cores.count() > 1) {
            timer_.start(env_.clock.now() + kMeasureInterval, [this] { measure(); });
        }
    }

    void ask_to_settle() {
        if (is_stopped_ || all_.is_settling_due_.exchange(true)) {
            return;
        }
        env_.cores.post(kHomeCore, [all = &all_] {
            if (all->settling_.count() == 0) {
                all->settling_.spawn(all->settle());
            }
        });
    }

    SharedBudget& all_;
    Env& env_;
    ClientBudget budget_;
    Holding reported_;  // its part of the sums
    Timer timer_;
    bool is_stopped_ = false;
};

SharedBudget::SharedBudget(Env& env, std::size_t bytes_max)
    : env_(env), bytes_max_(bytes_max), settling_(env.scheduler) {
    for (std::uint32_t core = 0; core < env.cores.count(); ++core) {
        parts_.push_back(std::make_unique<Part>(*this, env.cores.env_of(CoreId(core))));
    }
}

SharedBudget::~SharedBudget() = default;

ClientBudget& SharedBudget::of(CoreId core) const {
    return parts_[core.value()]->budget();
}

std::size_t SharedBudget::measure() {
    parts_.front()->measure();
    return bytes_ + pinned_bytes_;
}

std::uint64_t SharedBudget::eviction_count() const {
    std::uint64_t count = 0;
    for (const auto& part : parts_) {
        count += part->budget().statistics().evictions;
    }
    return count;
}

std::uint64_t SharedBudget::refusal_count() const {
    std::uint64_t count = 0;
    for (const auto& part : parts_) {
        count += part->budget().statistics().refusals;
    }
    return count;
}

async::Task<void> SharedBudget::settle() {
    bool has_evicted = false;
    while (is_settling_due_.exchange(false) || has_evicted) {
        has_evicted = co_await evict_largest();
    }
}

async::Task<bool> SharedBudget::evict_largest() {
    std::vector<std::size_t> largest(parts_.size());
    const auto measure_there = [this, &largest](CoreId core) {
        parts_[core.value()]->measure();
        largest[core.value()] = of(core).largest_bytes();
    };
    co_await call_on_all_cores(&env_, measure_there);
    if (bytes_ <= bytes_max_) {
        co_return false;
    }
    const auto most = std::ranges::max_element(largest);
    const CoreId core(static_cast<std::uint32_t>(most - largest.begin()));
    // The connection may have ended meanwhile, and a much smaller one must not pay for it.
    const auto evict = [this, core, bytes = std::max(*most / 2, ClientBudget::kExemptBytes)] {
        return of(core).evict_largest_above(bytes);
    };
    co_return co_await call_on_core(&env_, core, evict);
}

async::Task<void> SharedBudget::stop() {
    if (parts_.size() == 1) {
        co_return;
    }
    const auto stop_there = [this](CoreId core) {
        parts_[core.value()]->stop();
    };
    co_await call_on_all_cores(&env_, stop_there);
    co_await settling_.close();
}

}  // namespace kvstore::env
