#include "keeper.h"

#include <utility>

#include "engine.h"

namespace kvstore::detail {

void Keeper::keep(const std::shared_ptr<Tenure>& tenure) {
    drop(tenure->id);  // a store that was made anew gives old ids again
    Entry& entry = entries_.try_emplace(tenure->id, engine_.loop()).first->second;
    entry.tenure = tenure;
    schedule(entry);
}

void Keeper::guard(std::uint64_t lease, Bytes key, std::uint64_t revision) {
    if (const auto found = entries_.find(lease); found != entries_.end()) {
        found->second.key = std::move(key);
        found->second.revision = revision;
    }
}

void Keeper::drop(std::uint64_t lease) {
    if (const auto entry = entries_.extract(lease)) {
        entry.mapped().tenure->lost.request_stop();
    }
}

void Keeper::close() {
    while (!entries_.empty()) {
        drop(entries_.begin()->first);
    }
}

void Keeper::schedule(Entry& entry) {
    const Tenure& tenure = *entry.tenure;
    entry.expiry.set(tenure.safe_until(), [this, id = tenure.id] { drop(id); });
    // Rounding down to a grid makes leases with the same time to live due together.
    const Time due = tenure.kept_at.load() + tenure.ttl / 3;
    renew_at(entry, due - due.time_since_epoch() % (tenure.ttl / 12));
}

void Keeper::renew_at(Entry& entry, Time time) {
    entry.renewal.set(time, [this, id = entry.tenure->id] {
        constexpr std::size_t kLeasesPerCallMax = 10'000;
        due_.push_back(id);
        if (due_.size() == 1) {
            engine_.loop().defer([this] { renew_due(); });
        } else if (due_.size() == kLeasesPerCallMax) {
            renew_due();
        }
    });
}

void Keeper::renew_due() {
    std::vector<std::uint64_t> leases = std::exchange(due_, {});
    std::erase_if(leases, [this](std::uint64_t id) { return !entries_.contains(id); });
    if (leases.empty()) {
        return;
    }
    // Short calls keep the pauses between attempts short, so a new leader is found in time.
    Duration span = Seconds(5);
    for (const std::uint64_t id : leases) {
        span =
            std::min(span, std::max<Duration>(entries_.at(id).tenure->ttl / 4, Milliseconds(500)));
    }
    engine_.submit({.method = Method::kKeepLease,
                    .body = keep_body(leases),
                    .is_urgent = true,
                    .deadline = Clock::now() + span},
                   [this, leases](Ending ending) { on_renewed(leases, std::move(ending)); });
}

void Keeper::on_renewed(const std::vector<std::uint64_t>& leases, Ending ending) {
    std::set<std::uint64_t> kept;
    if (ending.reply.ok()) {
        kept.insert(ending.reply->leases.begin(), ending.reply->leases.end());
    }
    const Time now = Clock::now();
    for (const std::uint64_t id : leases) {
        const auto found = entries_.find(id);
        if (found == entries_.end()) {
            continue;
        }
        Entry& entry = found->second;
        if (!ending.reply.ok()) {
            renew_at(entry, now + entry.tenure->ttl / 50);
        } else if (!kept.contains(id) || now >= entry.tenure->safe_until() ||
                   entry.tenure->lost.stop_requested()) {
            drop(id);
        } else {
            entry.tenure->kept_at = ending.sent_at;
            schedule(entry);
            check_key(entry);
        }
    }
}

void Keeper::check_key(const Entry& entry) {
    if (entry.key.empty()) {
        return;
    }
    engine_.submit(
        {.body = get_body(entry.key), .is_urgent = true, .deadline = entry.tenure->safe_until()},
        [this, id = entry.tenure->id, revision = entry.revision](const Ending& ending) {
            if (ending.reply.ok() && ending.reply->record.value_or(Record()).revision != revision) {
                drop(id);
            }
        });
}

}  // namespace kvstore::detail
