#include "feeds/base/row_store.h"

#include <algorithm>
#include <ranges>

#include "base/clean_text.h"
#include "env/retry.h"

namespace kvstore::feeds {
namespace {

constexpr Duration kFlushInterval = std::chrono::milliseconds(100);
constexpr Duration kRowsTimeout = std::chrono::seconds(5);

}  // namespace

Status not_found(std::string_view noun, std::string_view name) {
    const std::string kind(noun);
    return {Code::kNotFound,
            "there is no " + kind + " '" + clean_text(name.substr(0, 4 * kNameBytesMax)) +
                "'; `kvstore " + kind + " list` shows them"};
}

std::optional<Bytes> Rows::find(ByteView key) const {
    const auto changed = changed_.find(key);
    return changed != changed_.end() ? changed->second : view_->rows.find(key);
}

void Rows::set(Bytes key, std::optional<Bytes> value) {
    undo_.emplace_back(key, find(key));
    changed_[std::move(key)] = std::move(value);
}

std::vector<ByteView> Rows::list(std::string_view prefix) const {
    std::map<ByteView, ByteView> found;
    const auto& rows = view_->rows.rows;
    auto row = std::ranges::lower_bound(
        rows, prefix, {}, [](const auto& each) { return ByteView(each.first); });
    for (; row != rows.end() && row->first.starts_with(prefix); ++row) {
        found.emplace_hint(found.end(), row->first, row->second);
    }
    for (auto at = changed_.lower_bound(prefix);
         at != changed_.end() && at->first.starts_with(prefix);
         ++at) {
        if (const std::optional<Bytes>& value = at->second) {
            found[at->first] = *value;
        } else {
            found.erase(at->first);
        }
    }
    std::vector<ByteView> values;
    values.reserve(found.size());
    for (const auto& [key, value] : found) {
        values.push_back(value);
    }
    return values;
}

SiteRecord Rows::site() const {
    auto site = decode_fields<SiteRecord>(find(SiteRecord::kRow).value_or(Bytes()), "the site");
    return site.ok() ? *std::move(site) : SiteRecord();
}

void Rows::roll_back() {
    for (; !undo_.empty(); undo_.pop_back()) {
        changed_[undo_.back().first] = std::move(undo_.back().second);
    }
}

std::vector<cluster::MetadataChange> Rows::changes() const {
    std::vector<cluster::MetadataChange> changes;
    for (const auto& [key, value] : changed_) {
        if (value != view_->rows.find(key)) {
            changes.push_back(kv::row_change(*view_, key, value));
        }
    }
    return changes;
}

async::Task<Result<Rows>> RowStore::load() {
    const kv::Inside inside(gate_, kv_.exclusion());
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await kv_.catalog().system().refresh(kv_.deadline_after(kRowsTimeout)));
    co_return known();
}

async::Task<Status> RowStore::change(Edit edit, Content content) {
    const kv::Inside inside(gate_, kv_.exclusion());
    KVSTORE_CO_TRY_OK(inside.status());
    Waiter waiter{.edit = std::move(edit),
                  .content = content,
                  .done = async::OneShot<Status>(kv_.env().scheduler)};
    waiting_.push_back(&waiter);
    if (!std::exchange(is_flushing_, true)) {
        gate_.spawn(flush_all());
    }
    co_return co_await waiter.done;
}

async::Task<void> RowStore::flush_all() {
    env::Clock& clock = kv_.env().clock;
    while (!waiting_.empty()) {
        const auto is_definition = [](const Waiter* waiter) {
            return waiter->content == Content::kDefinition;
        };
        if (clock.now() < next_flush_ && std::ranges::none_of(waiting_, is_definition)) {
            co_await clock.sleep(next_flush_ - clock.now());
        }
        next_flush_ = clock.now() + kFlushInterval;
        const std::vector<Waiter*> waiters = std::exchange(waiting_, {});
        env::Retry retry(kv_.env(),
                         {.pause_first = std::chrono::milliseconds(2),
                          .pause_max = kFlushInterval,
                          .deadline = kv_.deadline_after(kRowsTimeout)});
        Status written;
        for (bool tries = true; tries;) {
            written = co_await flush(&waiters);
            tries = co_await retry.wait_if(written.code() == Code::kConflict);
        }
        if (written.code() == Code::kConflict) {
            written = Status(Code::kUnavailable, "other nodes keep changing the feed; try again");
        }
        for (Waiter* const waiter : waiters) {
            waiter->done.set(written.ok() ? waiter->outcome : written);
        }
    }
    is_flushing_ = false;
}

async::Task<Status> RowStore::flush(const std::vector<Waiter*>* waiters) {
    KVSTORE_CO_TRY(Rows rows, co_await load());
    bool has_definition = false;
    for (Waiter* const waiter : *waiters) {
        rows.undo_.clear();
        waiter->outcome = waiter->edit(rows);
        if (!waiter->outcome.ok()) {
            rows.roll_back();
        }
        has_definition = has_definition || waiter->content == Content::kDefinition;
    }
    std::vector<cluster::MetadataChange> changes = rows.changes();
    if (changes.empty()) {
        co_return Status();
    }
    kv::SystemStore& system = kv_.catalog().system();
    const async::Deadline deadline = kv_.deadline_after(kRowsTimeout);
    auto writing = has_definition ? system.write(std::move(changes), deadline)
                                  : system.log_rows(std::move(changes), deadline);
    KVSTORE_CO_TRY_OK(co_await std::move(writing));
    static_cast<void>(co_await system.refresh(deadline));  // else the view follows a little later
    co_return Status();
}

}  // namespace kvstore::feeds
