// Reading the rows of the files into memory, table by table in the order of their keys.
#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/landmark.h"
#include "base/log.h"
#include "storage/off_core.h"
#include "storage/planted_bugs.h"
#include "storage/tiered/internal/residence.h"

namespace kvstore::storage::tiered {
namespace {

// Taken in one turn: before the shard serves, and while it does.
constexpr std::uint64_t kOpeningStepBytes = 4U << 20U;
constexpr std::uint64_t kServingStepBytes = 256U << 10U;

// These take about the same time.
constexpr std::uint64_t kBlockingReadsPerStep = 16;
constexpr std::uint64_t kBlockingStepBytes = 128U << 10U;

constexpr std::uint64_t kFillPauseMax = 4096;

}  // namespace

Status Residence::FillStep::read(const View& view, std::size_t bytes_max) {
    const auto cursor = view.cursor(static_cast<Table>(table));
    for (cursor->seek(from); cursor->valid(); cursor->next()) {
        if (rows.size() > bytes_max) {
            has_more = true;
            next.assign(cursor->key());
            break;
        }
        put_length_prefixed(rows, cursor->key());
        put_length_prefixed(rows, cursor->value());
    }
    return cursor->status();
}

async::Task<Status> Residence::open(std::uint64_t bytes_max, Duration delay) {
    while (stage_ == Stage::kFilling && (fill_table_ == 0 || filled_bytes_ < bytes_max)) {
        const bool is_needed = fill_table_ == 0 || bytes_max == UINT64_MAX;
        const Status read = co_await fill_step(std::min(kOpeningStepBytes, bytes_max));
        if (!read.ok() && is_needed) {
            co_return read;
        }
        if (!read.ok()) {
            give_up_filling(read);
        }
    }
    if (stage_ == Stage::kFilling) {
        gate_.spawn(fill_in_background(delay));
    }
    report();
    co_return Status();
}

async::Task<void> Residence::fill_in_background(Duration delay) {
    if (std::exchange(is_filling_, true)) {
        co_return;
    }
    if (delay > Duration()) {
        co_await env_.clock.sleep(delay);
    }
    while (stage_ == Stage::kFilling && !gate_.is_closing()) {
        const MonotonicTime began = env_.clock.now();
        const Status read = co_await fill_step(kServingStepBytes);
        if (!read.ok()) {
            give_up_filling(read);
        }
        // Both halves of a split fill at once, under the full load. Each takes half of the time.
        if (delay > Duration()) {
            co_await env_.clock.sleep(std::min(env_.clock.now() - began, delay));
        }
    }
    is_filling_ = false;
}

Residence::FillStep Residence::next_step() const {
    FillStep step;
    step.table = fill_table_;
    step.from = fill_from_;
    step.epoch = epoch_;
    return step;
}

async::Task<Status> Residence::fill_step(std::size_t bytes_max) {
    FillStep step = next_step();
    bytes_max = std::min<std::uint64_t>(bytes_max, share_.buffer_bytes());
    {
        const std::unique_ptr<View> rows = view(sorted::Use::kTrial, Pieces::kLeftOut);
        Callback<Status()> work = [&step, &rows, bytes_max] {
            return step.read(*rows, bytes_max);
        };
        KVSTORE_CO_TRY_OK(co_await run_off_core(&env_.disk, std::move(work)));
    }
    take(step);
    adjust();
    co_return Status();
}

// A start applies its log without waiting, and a cold key costs as much as sixty rows in a row. So
// it takes at most twice as long as the better of reading every row and reading none.
void Residence::note_blocking_read() {
    if (stage_ != Stage::kFilling || ++blocking_count_ % kBlockingReadsPerStep != 0) {
        return;
    }
    FillStep step = next_step();
    const Status read = step.read(*view(sorted::Use::kTrial, Pieces::kLeftOut),
                                  std::min(kBlockingStepBytes, share_.buffer_bytes()));
    if (read.ok()) {
        take(step);
    } else {
        give_up_filling(read);
    }
}

// What has changed since the step was read is in memory or absent, unless a flush has ended since.
void Residence::take(const FillStep& step) {
    const bool is_fresh = step.epoch == epoch_ || planted_bug(bugs::kEngineKeepsStaleLoads);
    if (!is_fresh || stage_ != Stage::kFilling || step.table != fill_table_ ||
        step.from != fill_from_) {
        return;
    }
    const auto table = static_cast<Table>(step.table);
    memory::MemoryTable& rows = tables_.unobserved(table);
    for (Decoder from(step.rows); !from.at_end();) {
        const ByteView key = from.length_prefixed();
        const ByteView value = from.length_prefixed();
        if (changes_.is_absent(table, key)) {
            continue;
        }
        // The keys rise, so none that is looked up was appended by this step.
        if (rows.is_after_all(key)) {
            rows.append(key, value);
        } else if (!rows.find_entry(key)) {
            rows.write(key, value, {}).entry.set_marks(0);
        }
    }
    rows.end_append();
    filled_bytes_ += step.rows.size();
    fill_from_ = step.next;
    fill_table_ += step.has_more ? 0 : 1;
    if (fill_table_ == kTableCount) {
        if (fill_pause_ > 1) {
            reach(Landmark::kRowsReadBack);
        }
        enter(Stage::kWhole);
    }
}

void Residence::stop_filling() {
    enter(Stage::kPartial);
    fill_pause_ = std::min(2 * fill_pause_, kFillPauseMax);
    fill_wait_ = fill_pause_;
}

// The rows that can be read are still served. A read that needs a damaged one says so.
void Residence::give_up_filling(const Status& why) {
    if (stage_ == Stage::kFilling) {
        log_error("a shard's files could not be read into memory", {{"error", why.to_string()}});
        has_met_damage_ = why.code() == Code::kCorruption;
        stop_filling();
    }
}

}  // namespace kvstore::storage::tiered
