#include "kv/tables/pins.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "base/fields.h"

namespace kvstore::kv {
namespace {

auto pin_rows(const cluster::ClusterView& view) {
    const auto at = [&rows = view.rows.rows](ByteView key) {
        return std::ranges::lower_bound(
            rows, key, {}, [](const auto& row) { return ByteView(row.first); });
    };
    return std::span(at(kPinRowPrefix), at(prefix_end(kPinRowPrefix)));
}

async::Task<void> remove_quietly(CoreContext* core, SystemStore* store, std::string id) {
    static_cast<void>(co_await remove_pin(core, store, std::move(id)));  // it is tried again
}

}  // namespace

async::Task<Result<std::string>> add_pin(CoreContext* core, SystemStore* store, Pin pin) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY(const auto pins, co_await load_pins(core, store));
    const auto is_own = [&pin](const auto& other) {
        return !pin.owner.empty() && other.second.owner == pin.owner;
    };
    if (pins.size() >= kPinsMax ||
        std::cmp_greater_equal(std::ranges::count_if(pins, is_own), kOwnPinsMax)) {
        co_return Status(Code::kTooLarge,
                         "a cluster has at most 64 pins, and a user 32; release one with `kvstore "
                         "pin drop`, or wait until one expires");
    }
    const std::string id = "p" + std::to_string(core->env().entropy.next());
    std::vector<cluster::MetadataChange> changes;
    changes.push_back(row_change(*core->view(), Bytes(kPinRowPrefix) + id, encode_fields(pin)));
    KVSTORE_CO_TRY_OK(co_await store->write_rows(std::move(changes)));
    co_return id;
}

async::Task<Result<Pin>> load_pin(SystemStore* store, std::string id) {
    constexpr std::size_t kIdBytesMax = 32;
    KVSTORE_CO_TRY(const std::optional<Bytes> row,
                   co_await store->load_row(Bytes(kPinRowPrefix) + id.substr(0, kIdBytesMax)));
    if (!row) {
        co_return Status(Code::kNotFound, "there is no such pin; it may have expired");
    }
    co_return decode_fields<Pin>(*row, "the record of a pin");
}

async::Task<Result<std::vector<std::pair<std::string, Pin>>>> load_pins(CoreContext* core,
                                                                        SystemStore* store) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await store->refresh());
    std::vector<std::pair<std::string, Pin>> pins;
    for (const auto& [key, value] : pin_rows(*core->view())) {
        KVSTORE_CO_TRY(Pin pin, decode_fields<Pin>(value, "the record of a pin"));
        pins.emplace_back(key.substr(kPinRowPrefix.size()), std::move(pin));
    }
    co_return pins;
}

async::Task<Status> remove_pins_at(CoreContext* core,
                                   SystemStore* store,
                                   KeyspaceHandle keyspace,
                                   const Position* erased) {
    KVSTORE_CO_TRY(const auto pins, co_await load_pins(core, store));
    const auto is_erased = [erased](const auto& place) {
        return std::ranges::count(erased->places, place.first, &Position::Place::shard) != 0;
    };
    for (const auto& [id, pin] : pins) {
        // An erasure also removes all closed shards of the keyspace.
        if (pin.keyspace == keyspace->info().name &&
            (keyspace->may_have_split() || std::ranges::any_of(pin.history.places, is_erased))) {
            KVSTORE_CO_TRY_OK(co_await remove_pin(core, store, id));
        }
    }
    co_return Status();
}

async::Task<Status> remove_pin(CoreContext* core, SystemStore* store, std::string id) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await store->refresh());
    std::vector<cluster::MetadataChange> changes;
    changes.push_back(row_change(*core->view(), Bytes(kPinRowPrefix) + id, std::nullopt));
    const Status removed = co_await store->write_rows(std::move(changes));
    // The row never changes, so it was removed meanwhile.
    co_return removed.code() == Code::kConflict ? Status() : removed;
}

void remove_expired_pins(CoreContext& core, SystemStore& store, Jobs& jobs) {
    for (const auto& [key, value] : pin_rows(*core.view())) {
        const Result<Pin> pin = decode_fields<Pin>(value, "the record of a pin");
        if (!pin.ok() || pin->expires_at_ms <= core.now_ms()) {
            jobs.start(cluster::kSystemShardId,
                       {},
                       remove_quietly(&core, &store, key.substr(kPinRowPrefix.size())));
            return;
        }
    }
}

}  // namespace kvstore::kv
