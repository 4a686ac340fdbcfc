// How an engine gives its files to the child of a split, and how that child trims them.
#include <utility>

#include "base/fields.h"
#include "base/log.h"
#include "storage/memory/memory_view.h"
#include "storage/off_core.h"
#include "storage/tiered/internal/tiered_engine.h"

namespace kvstore::storage::tiered {

namespace {

// Replaces kMeta, and drops the history that older levels keep in tables.
async::Task<Status> add_first_flush(sorted::SortedFiles* files, const FirstState* state) {
    memory::TableSet tables;
    for (const auto& [key, value] : state->meta) {
        static_cast<void>(tables.put(Table::kMeta, key, value, {}));
    }
    static_cast<void>(tables.put(Table::kMeta, kBoundsKey, encode_fields(state->bounds), {}));
    tables.commit(state->applied);

    const memory::MemoryView rows(&tables);
    sorted::Flush flush;
    flush.applied = state->applied;
    for (const Table table : {Table::kMeta, Table::kLog, Table::kIndex}) {
        flush.tables[static_cast<std::size_t>(table)] = {.is_cleared = true,
                                                         .rows = rows.cursor(table)};
    }
    co_return co_await files->add(std::move(flush));
}

}  // namespace

async::Task<Status> TieredEngine::link_into(std::string directory,
                                            ShardId shard,
                                            const FirstState* state) {
    const async::GateGuard inside(gate_);
    if (!inside.is_inside()) {
        co_return engine_closing_status();
    }
    if (files_ == nullptr) {
        co_return co_await Engine::link_into(std::move(directory), shard, state);
    }
    KVSTORE_CO_TRY_OK(co_await files_->link_into(directory, shard));
    KVSTORE_CO_TRY(const auto linked, co_await open_files(directory, shard));
    const Status added = co_await add_first_flush(linked.get(), state);
    const Status closed = co_await linked->close();
    co_return added.ok() ? closed : added;
}

void TieredEngine::tend_trim() {
    // Reads are slow until the rows are in memory, so those get the disk first.
    if (files_->has_foreign_rows() && residence_.stage() != Stage::kFilling &&
        !std::exchange(is_trimming_, true)) {
        gate_.spawn(trim());
    }
    if (has_stale_bounds_ && !tables_.batch_is_open()) {
        has_stale_bounds_ = false;
        erase(Table::kMeta, kBoundsKey);
        static_cast<void>(commit(tables_.applied()));  // the next commit fails in the same way
        flusher_->request();
    }
}

async::Task<void> TieredEngine::trim() {
    const Status trimmed = co_await files_->trim();
    if (!trimmed.ok() && trimmed.code() != Code::kUnavailable && trim_failure_.ok()) {
        log_warning("a shard could not remove the rows that a split left in its files; retrying",
                    {{"directory", directory_}, {"reason", trimmed.to_string()}});
    }
    has_stale_bounds_ = trimmed.ok();
    trim_failure_ = trimmed;
    is_trimming_ = false;
}

async::Task<Status> TieredEngine::wait_for_trim() {
    constexpr Duration kTrimPause = std::chrono::milliseconds(20);
    while (files_ != nullptr && files_->has_foreign_rows()) {
        if (gate_.is_closing() || is_compaction_cancelled_) {
            co_return engine_closing_status();
        }
        tend_trim();
        co_await env_.clock.sleep(kTrimPause);
        KVSTORE_CO_TRY_OK(is_trimming_ ? Status() : trim_failure_);
    }
    co_return Status();
}

}  // namespace kvstore::storage::tiered
