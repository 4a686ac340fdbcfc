#include "frontend/resp/internal/command_log/sampling.h"

#include <algorithm>
#include <optional>

#include "frontend/resp/internal/hub.h"
#include "redis/command_table.h"

namespace kvstore::resp {
namespace {

// Nullopt: the request has no keys.
std::optional<redis::KeyPositions> find_keys(const Request& request) {
    const CommandSpec* const spec = request.spec;
    if (spec == nullptr || !spec->keys.has_any() ||
        !redis::arity_suits(spec->arity, request.count) ||
        (spec->permission != Permission::kKeys && spec->permission != Permission::kKeyNames)) {
        return std::nullopt;
    }
    const redis::KeyPositions positions(*spec, request.arguments());
    return positions.count() > 0 ? std::optional(positions) : std::nullopt;
}

}  // namespace

void sample_request(Session& session, const Request& request) {
    const std::optional<redis::KeyPositions> keys = find_keys(request);
    if (!keys) {
        return;
    }
    const bool is_write = request.spec->has(kFlagWrite | kFlagMayWrite);
    std::size_t bytes = 0;
    for (const ByteView argument : request.arguments().subspan(1)) {
        bytes += is_write ? argument.size() : 0;
    }
    access::Access& access = session.hub().access();
    const ByteView key = request.arguments()[keys->at(access.activity().pick(keys->count()))];
    access.add_sample(
        session.reads(),
        *session.keyspace(),
        {.key = key, .is_write = is_write, .written_bytes = bytes, .key_count = keys->count()});
}

// The name of an unknown command is left out, since it may be a password.
void label_other_request(const Request& request, access::RequestLabel& label) {
    const std::optional<redis::KeyPositions> keys = find_keys(request);
    label.operation = request.spec != nullptr ? request.spec->name : "unknown";
    label.has_key = keys.has_value();
    label.key.assign(keys ? request.arguments()[keys->at(0)] : ByteView());
}

void InlineTimer::start() {
    began_ = session_.hub().env().clock.read_boot_time();
}

void InlineTimer::add_if_slow(MonotonicTime began, std::size_t count) const {
    const env::Clock& clock = session_.hub().env().clock;
    const Duration elapsed = clock.read_boot_time() - began;
    if (elapsed >= access::Activity::kSlowFrom) {
        access::RequestLabel label;
        label_request(first_, label);
        label.pipelined = std::max<std::size_t>(count, 1);
        session_.hub().access().activity().add_slow(
            label, *session_.keyspace(), session_.reads(), clock.now() - elapsed);
    }
}

void add_slow_slot(access::Activity& activity, const Slot& slot) {
    if (slot.session != nullptr && slot.began) {
        const kv::CallContext context{.caller = slot.session->reads().caller, .trace = slot.trace};
        access::RequestLabel label = slot.label;
        // Who may see a key depends on its keyspace.
        label.has_key = label.has_key && slot.label_database == slot.session->client().database;
        activity.add_slow(label, *slot.session->keyspace(), context, *slot.began);
    }
}

}  // namespace kvstore::resp
