#include "kv/tables/pins.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/fields.h"

namespace kvstore::kv {
namespace {

async::Task<void> remove_quietly(CoreContext* core, std::string id) {
    static_cast<void>(co_await remove_pin(core, std::move(id)));  // it is tried again
}

}  // namespace

async::Task<Result<std::string>> add_pin(CoreContext* core, Pin pin) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    const std::string id = "p" + std::to_string(core->env().entropy.next());
    metadata::Edit edit = [&](metadata::Transaction& transaction) -> Status {
        const std::vector<Pin> pins = transaction.load_all<Pin>();
        const auto own_count =
            pin.owner.empty() ? 0 : std::ranges::count(pins, pin.owner, &Pin::owner);
        if (pins.size() >= kPinsMax || std::cmp_greater_equal(own_count, kOwnPinsMax)) {
            return {Code::kTooLarge,
                    "a cluster has at most 64 pins, and a user 32; release one with `kvstore pin "
                    "drop`, or wait until one expires"};
        }
        transaction.store(id, pin);
        return {};
    };
    KVSTORE_CO_TRY_OK(co_await core->metadata().update(std::move(edit)));
    co_return id;
}

async::Task<Result<Pin>> load_pin(CoreContext* core, std::string id) {
    constexpr std::size_t kIdBytesMax = 32;
    id.resize(std::min(id.size(), kIdBytesMax));
    std::vector<Bytes> keys{Bytes(kPinRowPrefix) + id};
    KVSTORE_CO_TRY(const metadata::SystemRows rows,
                   co_await core->metadata().read_some(std::move(keys)));
    co_return metadata::Transaction(rows).load<Pin>(id);
}

async::Task<Result<std::vector<std::pair<std::string, Pin>>>> load_pins(CoreContext* core) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    KVSTORE_CO_TRY_OK(co_await core->metadata().refresh());
    std::vector<std::pair<std::string, Pin>> pins;
    for (const auto& [key, value] : core->view()->rows.with_prefix(kPinRowPrefix)) {
        KVSTORE_CO_TRY(Pin pin, decode_fields<Pin>(value, Pin::kDescription));
        pins.emplace_back(key.substr(kPinRowPrefix.size()), std::move(pin));
    }
    co_return pins;
}

async::Task<Status> remove_pins_at(CoreContext* core,
                                   KeyspaceHandle keyspace,
                                   const Position* erased) {
    KVSTORE_CO_TRY(const auto pins, co_await load_pins(core));
    const auto is_erased = [erased](const auto& place) {
        return std::ranges::count(erased->places, place.first, &Position::Place::shard) != 0;
    };
    for (const auto& [id, pin] : pins) {
        // An erasure also removes all closed shards of the keyspace.
        if (pin.keyspace == keyspace->info().name &&
            (keyspace->may_have_split() || std::ranges::any_of(pin.history.places, is_erased))) {
            KVSTORE_CO_TRY_OK(co_await remove_pin(core, id));
        }
    }
    co_return Status();
}

async::Task<Status> remove_pin(CoreContext* core, std::string id) {
    const Inside inside = core->enter();
    KVSTORE_CO_TRY_OK(inside.status());
    metadata::Edit edit = [&id](metadata::Transaction& transaction) {
        transaction.erase<Pin>(id);
        return Status();
    };
    co_return co_await core->metadata().update(std::move(edit));
}

void remove_expired_pins(CoreContext& core, Jobs& jobs) {
    for (const auto& [key, value] : core.view()->rows.with_prefix(kPinRowPrefix)) {
        const Result<Pin> pin = decode_fields<Pin>(value, Pin::kDescription);
        if (!pin.ok() || pin->expires_at_ms <= core.now_ms()) {
            jobs.start(cluster::kSystemShardId,
                       {},
                       remove_quietly(&core, key.substr(kPinRowPrefix.size())));
            return;
        }
    }
}

}  // namespace kvstore::kv
