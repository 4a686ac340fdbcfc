#include "feeds/base/row_store.h"

#include <algorithm>

namespace kvstore::feeds {
namespace {

constexpr Duration kFlushInterval = std::chrono::milliseconds(100);
constexpr Duration kRowsTimeout = std::chrono::seconds(5);

bool has_definition(const auto& waiters) {
    return std::ranges::any_of(waiters, [](const auto* waiter) {
        return waiter->content == RowStore::Content::kDefinition;
    });
}

}  // namespace

SiteRecord load_site(const metadata::Transaction& rows) {
    auto site = decode_fields<SiteRecord>(rows.find(SiteRecord::kRow).value_or(""), "the site");
    return site.ok() ? *std::move(site) : SiteRecord();
}

void store_site(metadata::Transaction& rows, const SiteRecord& site) {
    rows.set(SiteRecord::kRow, encode_fields(site));
}

metadata::Transaction RowStore::known() const {
    return metadata::Transaction(
        std::shared_ptr<const metadata::SystemRows>(kv_.view(), &kv_.view()->rows));
}

async::Task<Result<metadata::Transaction>> RowStore::load() {
    const kv::Inside inside(gate_, kv_.exclusion());
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await kv_.metadata().refresh(kv_.deadline_after(kRowsTimeout)));
    co_return known();
}

async::Task<Status> RowStore::change(metadata::Edit edit, Content content) {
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
        if (clock.now() < next_flush_ && !has_definition(waiting_)) {
            co_await clock.sleep(next_flush_ - clock.now());
        }
        next_flush_ = clock.now() + kFlushInterval;
        const std::vector<Waiter*> waiters = std::exchange(waiting_, {});
        const Status written = co_await flush(&waiters);
        for (Waiter* const waiter : waiters) {
            waiter->done.set(written.ok() ? waiter->outcome : written);
        }
    }
    is_flushing_ = false;
}

async::Task<Status> RowStore::flush(const std::vector<Waiter*>* waiters) {
    const kv::Inside inside(gate_, kv_.exclusion());
    KVSTORE_CO_TRY_OK(inside.status());
    metadata::Edit edit_all = [waiters](metadata::Transaction& rows) {
        for (Waiter* const waiter : *waiters) {
            waiter->outcome = rows.apply(waiter->edit);
        }
        return Status();
    };
    metadata::UpdateOptions options{
        .timeout = kRowsTimeout,
        .durability = has_definition(*waiters) ? metadata::Durability::kFlushed
                                               : metadata::Durability::kLogged,
        .on_contention =
            Status(Code::kUnavailable, "other nodes keep changing the feed; try again")};
    co_return co_await kv_.metadata().update(std::move(edit_all), std::move(options));
}

}  // namespace kvstore::feeds
