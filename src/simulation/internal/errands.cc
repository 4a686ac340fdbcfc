#include "simulation/internal/errands.h"

#include <utility>

#include "base/log.h"
#include "simulation/internal/attempt.h"
#include "simulation/internal/direct_call.h"

namespace kvstore::simulation::internal {
namespace {

constexpr Duration kErrandPause = std::chrono::milliseconds(200);
constexpr Duration kErrandTimeout = std::chrono::seconds(5);
constexpr std::uint32_t kErrandTriesMax = 50;

}  // namespace

Errands::Errands(sim::World& world, Fleet& fleet, Random& random, const Plan& plan)
    : world_(world), fleet_(fleet), random_(random), keyspaces_{"default"} {
    for (const KeyspacePlan& keyspace : plan.keyspaces) {
        keyspaces_.push_back(keyspace.name);
    }
}

bool Errands::begin(FaultKind kind) {
    if (kind == FaultKind::kChangeKeyspace) {
        return change();
    }
    if (choose_up() == nullptr) {
        return false;
    }
    auto errand = std::make_shared<Errand>();
    errand->keyspace = "brief" + std::to_string(++count_);
    errand->lives =
        kind == FaultKind::kRemakeKeyspace ? static_cast<std::uint32_t>(random_.between(2, 4)) : 1;
    make(errand);
    return true;
}

bool Errands::change() {
    Member* const member = choose_up();
    if (member == nullptr) {
        return false;
    }
    kv::KeyspaceChange change;
    if (random_.chance(2, 3)) {
        change.history = std::chrono::milliseconds(random_.chance(1, 3) ? 0 : random_.below(5'000));
    }
    // Never fewer than the disks that a run may lose.
    if (!change.history || random_.chance(1, 2)) {
        change.replication_factor = random_.chance(1, 2) ? 3 : 5;
    }
    member->host->spawn(
        change_at(&member->node->kv(), keyspaces_[random_.below(keyspaces_.size())], change));
    return true;
}

void Errands::try_again(const ErrandRef& errand, void (Errands::*step)(const ErrandRef&)) {
    if (++errand->tries < kErrandTriesMax) {
        world_.after(kErrandPause, [this, errand, step] { (this->*step)(errand); });
    }
}

void Errands::make(const ErrandRef& errand) {
    if (Member* const member = choose_up()) {
        member->host->spawn(create_at(this, &member->node->kv(), errand));
    }
}

void Errands::write(const ErrandRef& errand) {
    Member* const member = choose_up();
    if (member == nullptr) {
        return try_again(errand, &Errands::write);
    }
    auto attempt = std::make_shared<Attempt>();
    attempt->context.deadline = async::Deadline::after(world_.now(), kErrandTimeout);
    attempt->question.kind = history::OperationKind::kWrite;
    attempt->question.key = named(errand->keyspace, "k");
    errand->value = std::to_string(errand->lives) + "." + std::to_string(errand->tries);
    attempt->question.argument = errand->value;
    attempt->done = [this, errand](const Answer& answer) {
        if (answer.outcome == history::Outcome::kOk) {
            errand->tries = 0;
            read(errand);
        } else if (answer.outcome == history::Outcome::kFailed) {
            try_again(errand, &Errands::write);
        }
    };
    member->host->spawn(call_directly(&member->node->kv(), std::move(attempt)));
}

void Errands::read(const ErrandRef& errand) {
    Member* const member = choose_up();
    if (member == nullptr) {
        return try_again(errand, &Errands::read);
    }
    auto attempt = std::make_shared<Attempt>();
    attempt->context.deadline = async::Deadline::after(world_.now(), kErrandTimeout);
    attempt->question.kind = history::OperationKind::kRead;
    attempt->question.key = named(errand->keyspace, "k");
    attempt->done = [this, errand, name = member->name](const Answer& answer) {
        if (answer.outcome != history::Outcome::kOk) {
            return try_again(errand, &Errands::read);
        }
        if (answer.observed != history::MaybeValue(errand->value)) {
            fleet_.fail("keyspace " + errand->keyspace + " was made and written, and " + name +
                        " shows " + history::value_text(answer.observed.value_or(std::nullopt)) +
                        " in the place of '" + errand->value + "'");
        }
        errand->tries = 0;
        drop(errand);
    };
    // A node that dies never answers; reading twice does no harm.
    world_.after(2 * kErrandTimeout,
                 [attempt] { attempt->finish({.outcome = history::Outcome::kFailed}); });
    member->host->spawn(call_directly(&member->node->kv(), std::move(attempt)));
}

void Errands::drop(const ErrandRef& errand) {
    if (Member* const member = choose_up()) {
        member->host->spawn(drop_at(this, &member->node->kv(), errand));
    }
}

async::Task<void> Errands::create_at(Errands* errands, kv::Kv* kv, ErrandRef errand) {
    const auto made =
        co_await kv->catalog().create(kv::CallContext(), errand->keyspace, kv->options().defaults);
    if (made.ok()) {
        errands->world_.after(Duration(), [errands, errand] { errands->write(errand); });
    }
}

async::Task<void> Errands::drop_at(Errands* errands, kv::Kv* kv, ErrandRef errand) {
    const Status dropped = co_await kv->catalog().drop(kv::CallContext(), errand->keyspace);
    if (dropped.ok() && --errand->lives > 0) {
        errands->world_.after(Duration(), [errands, errand] { errands->make(errand); });
    }
}

async::Task<void> Errands::change_at(kv::Kv* kv, std::string keyspace, kv::KeyspaceChange change) {
    const auto changed = co_await kv->catalog().change(kv::CallContext(), keyspace, change);
    log_info("simulation: a keyspace was to change",
             {{"keyspace", keyspace}, {"status", changed.status().to_string()}});
}

}  // namespace kvstore::simulation::internal
