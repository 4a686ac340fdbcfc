#include "simulation/internal/transactions/caller.h"

#include <algorithm>

#include "base/log.h"

namespace kvstore::simulation::internal::transactions {
namespace {

using std::chrono::milliseconds;

// The clients ask for nothing wrong.
bool is_never_right(Code code) {
    return code == Code::kInternal || code == Code::kInvalidArgument ||
           code == Code::kFutureRevision || code == Code::kUnimplemented || code == Code::kTooLarge;
}

sim::Host& add_client_host(sim::World& world, std::string_view keyspace) {
    std::string name = std::string(keyspace.substr(0, 1)) + "1";
    while (world.find_host(name) != nullptr) {
        ++name.back();
    }
    return world.add_host(name);
}

}  // namespace

Caller::Caller(sim::World& world,
               Fleet& fleet,
               std::uint64_t seed,
               std::uint32_t shards,
               std::string_view keyspace)
    : world_(world),
      fleet_(fleet),
      host_(add_client_host(world, keyspace)),
      random_(seed),
      shards_(shards),
      keyspace_(keyspace),
      begin_(world.now()) {}

void Caller::spawn(async::Task<void> client) {
    ++busy_count_;
    host_.spawn(keep_busy(std::move(client)));
}

async::Task<void> Caller::keep_busy(async::Task<void> client) {
    co_await std::move(client);
    --busy_count_;
}

Duration Caller::some(Duration least, Duration most) {
    const auto width = static_cast<std::uint64_t>((most - least).count());
    return least + Duration(static_cast<Duration::rep>(random_.below(width + 1)));
}

MonotonicTime Caller::stamp() {
    last_stamp_ = std::max(since_begin(world_.now()), last_stamp_ + Duration(1));
    return last_stamp_;
}

Desk Caller::choose_desk(const Terms& terms) {
    Member* const member = fleet_.choose(random_, &Member::is_up);
    if (member == nullptr) {
        return {};
    }
    const auto core = static_cast<std::uint32_t>(random_.below(member->host->env().cores.count()));
    Desk desk{.member = member, .core = env::CoreId(core), .keyspace_name = keyspace_};
    desk.kv = &member->node->kv(desk.core);
    const Duration timeout = terms.may_be_hasty && random_.chance(1, 16)
                                 ? some(Duration(1), milliseconds(10))
                                 : some(milliseconds(500), milliseconds(3'000));
    desk.context.deadline = async::Deadline::after(world_.now(), timeout);
    return desk;
}

history::Call Caller::record(const Terms& terms,
                             history::Call call,
                             Duration timeout,
                             const Status& status) {
    call.outcome = outcome_of(status);
    call.returned = stamp();
    history::Operation& operation = calls_.emplace_back();
    operation.key = Bytes(terms.name) + " " + history::call_text(call);
    // A call that runs out of time was not answered, also if it did nothing.
    operation.outcome =
        status.code() == Code::kDeadlineExceeded ? history::Outcome::kUnknown : call.outcome;
    operation.called = call.called;
    operation.returned = call.returned;
    operation.patience = terms.stay == Duration(0) ? timeout : Duration(0);
    if (!status.ok()) {
        operation.key += ": " + status.to_string();
        log_info("simulation: a call failed", {{"call", operation.key}});
    }
    // The keyspace keeps all its history, but a replica gives it up when its disk is full or bad.
    may_lack_history_ =
        may_lack_history_ || std::ranges::any_of(fleet_.members(), &Member::has_had_disk_fault);
    if (is_never_right(status.code()) ||
        (status.code() == Code::kCompacted && !may_lack_history_)) {
        fail(operation.key);
    }
    return call;
}

}  // namespace kvstore::simulation::internal::transactions
