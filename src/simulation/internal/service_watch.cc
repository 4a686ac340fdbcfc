#include "simulation/internal/service_watch.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "history/operation.h"
#include "http/client.h"

namespace kvstore::simulation::internal {
namespace {

constexpr Duration kPause = std::chrono::seconds(1);
constexpr Duration kTimeout = std::chrono::seconds(2);
constexpr std::uint16_t kHttpPort = 8080;
constexpr unsigned kOk = 200;
// Of the keyspace `default`, which has one shard.
constexpr std::string_view kKey = "watch.";
constexpr std::string_view kKeyspace = "default";

std::string seconds_text(Duration span) {
    return std::to_string(std::chrono::duration_cast<std::chrono::seconds>(span).count()) + " s";
}

// The replica of `default` here, if it takes part.
std::optional<replication::ShardStatistics> find_replica(const Member& member) {
    for (replication::ShardStatistics& shard : member.node->kv().host().statistics()) {
        if (shard.description.keyspace == kKeyspace && shard.health.ok()) {
            return std::move(shard);
        }
    }
    return std::nullopt;
}

}  // namespace

ServiceWatch::ServiceWatch(sim::World& world,
                           Fleet& fleet,
                           Clients& clients,
                           Disturbances& disturbances)
    : world_(world),
      fleet_(fleet),
      clients_(clients),
      disturbances_(disturbances),
      desk_(world.add_host("watch")) {}

void ServiceWatch::start() {
    is_started_ = true;
    last_write_ = world_.now();
    visit();
}

void ServiceWatch::visit() {
    if (is_stopping_) {
        return;
    }
    for (const std::unique_ptr<Member>& member : fleet_.members()) {
        if (!member->is_up()) {
            continue;
        }
        Ward& ward = wards_[member->name];
        if (ward.life != member->life) {
            ward = Ward();
            ward.life = member->life;
        }
        write(*member);
        ask(*member);
    }
    world_.after(kPause, [this] { visit(); });
}

void ServiceWatch::write(Member& member) {
    Ward& ward = wards_[member.name];
    if (std::exchange(ward.is_writing, true)) {
        return;
    }
    ++under_way_;
    history::Operation question;
    question.kind = history::OperationKind::kWrite;
    question.key = Bytes(kKey) + member.name;
    question.argument = std::to_string(++write_count_);
    clients_.ask(
        member,
        std::move(question),
        [this, name = member.name, life = ward.life, begun = world_.now()](const Answer& answer) {
            --under_way_;
            const bool is_done = answer.outcome == history::Outcome::kOk;
            last_write_ = is_done ? world_.now() : last_write_;
            Ward& asked = wards_[name];
            if (asked.life != life) {
                return;
            }
            asked.is_writing = false;
            if (is_done) {
                asked.failing_since.reset();
            } else if (!asked.failing_since) {
                asked.failing_since = begun;
            }
        });
}

void ServiceWatch::ask(Member& member) {
    Ward& ward = wards_[member.name];
    if (std::exchange(ward.is_asking, true)) {
        return;
    }
    ++under_way_;
    desk_.spawn(ask_readiness(member.name, ward.life));
}

async::Task<void> ServiceWatch::ask_readiness(std::string name, std::uint64_t life) {
    http::Client client(desk_.env(), {.host = name, .port = kHttpPort});
    http::ClientRequest request;
    request.target = "/readyz";
    const auto deadline = async::Deadline::after(world_.now(), kTimeout);
    const auto answer = co_await client.request(std::move(request), deadline);
    --under_way_;
    Ward& ward = wards_[name];
    if (ward.life != life) {
        co_return;
    }
    ward.is_asking = false;
    const bool is_ready = answer.ok() && answer->status == kOk;
    if (!answer.ok()) {
        ward.answers_since.reset();
    } else if (!ward.answers_since || ward.is_ready != is_ready) {
        ward.answers_since = world_.now();
    }
    ward.is_ready = is_ready;
    ward.was_refilling = answer.ok() && answer->body.contains("[-]quorum");
    ward.why_not = answer.ok() ? answer->body : std::string();
}

// ---- a majority ----

// The most nodes that are sound and reach one another.
std::vector<Member*> ServiceWatch::find_company() {
    std::vector<Member*> sound;
    for (const std::unique_ptr<Member>& member : fleet_.members()) {
        if (disturbances_.is_sound(*member)) {
            sound.push_back(member.get());
        }
    }
    const auto is_company = [&](std::uint32_t some) {
        for (std::size_t i = 0; i < sound.size(); ++i) {
            for (std::size_t j = 0; j < i; ++j) {
                if ((some >> i & some >> j & 1U) != 0 &&
                    !disturbances_.are_connected(*sound[i], *sound[j])) {
                    return false;
                }
            }
        }
        return true;
    };
    std::uint32_t best = 0;
    for (std::uint32_t some = (1U << sound.size()) - 1; some > 0; --some) {
        if (std::popcount(some) > std::popcount(best) && is_company(some)) {
            best = some;
        }
    }
    std::vector<Member*> company;
    for (std::size_t i = 0; i < sound.size(); ++i) {
        if ((best >> i & 1U) != 0) {
            company.push_back(sound[i]);
        }
    }
    return company;
}

// By what each of their replicas believes: a change of members may be under way.
bool ServiceWatch::are_majority(const std::vector<Member*>& members) {
    std::vector<NodeId> holders;
    std::vector<std::vector<NodeId>> beliefs;
    for (const Member* const member : members) {
        if (auto replica = find_replica(*member)) {
            holders.push_back(member->node->kv().self());
            beliefs.push_back(std::move(replica->voters));
        }
    }
    return !beliefs.empty() &&
           std::ranges::all_of(beliefs, [&holders](const std::vector<NodeId>& voters) {
               const auto here = std::ranges::count_if(voters, [&holders](NodeId voter) {
                   return std::ranges::find(holders, voter) != holders.end();
               });
               return 2 * static_cast<std::size_t>(here) > voters.size();
           });
}

void ServiceWatch::look_for_company() {
    look_for_majority();
    const auto running =
        std::ranges::count_if(fleet_.members(), [](const auto& member) { return member->is_up(); });
    if (!majority_since_ || static_cast<std::size_t>(running) != company_.size()) {
        whole_since_.reset();
    } else if (!whole_since_) {
        whole_since_ = world_.now();
    }
}

void ServiceWatch::look_for_majority() {
    const std::vector<Member*> now = find_company();
    std::erase_if(company_, [&now](const Member* member) {
        return std::ranges::find(now, member) == now.end();
    });
    if (majority_since_ && are_majority(company_)) {
        return;
    }
    majority_since_.reset();
    company_ = now;
    if (are_majority(company_)) {
        majority_since_ = world_.now();
    }
}

// ---- judgement ----

std::string ServiceWatch::judge(const Member& member, const Ward& ward) const {
    const MonotonicTime now = world_.now();
    if (!ward.answers_since || now - *ward.answers_since < kReadyMax) {
        return {};
    }
    const MonotonicTime calm = disturbances_.calm_since();
    // A refill takes as long as its data need. QuorumClients checks that it ends.
    if (!ward.is_ready && !ward.was_refilling && calm <= now && now - calm > 2 * kReadyMax) {
        return member.name + " is not ready, and no fault explains it: " + ward.why_not;
    }
    // A node can know its leader and still get no write through a slow or lossy link. So it is
    // judged only after all running nodes have reached one another for long enough to elect again.
    const bool reaches_all = whole_since_ && now - *whole_since_ > kWriteMax;
    if (ward.is_ready && reaches_all && ward.failing_since &&
        now - *ward.failing_since > kReadyMax) {
        return member.name + " reports that it is ready but has served no write for " +
               seconds_text(now - *ward.failing_since);
    }
    return {};
}

std::string ServiceWatch::look() {
    if (!is_started_ || is_stopping_) {
        return {};
    }
    look_for_company();
    const MonotonicTime now = world_.now();
    if (majority_since_ && now - std::max(*majority_since_, last_write_) > kWriteMax) {
        return "no write succeeded for " +
               seconds_text(now - std::max(*majority_since_, last_write_)) +
               ", though a majority runs without a fault";
    }
    for (const std::unique_ptr<Member>& member : fleet_.members()) {
        const auto ward = wards_.find(member->name);
        if (ward == wards_.end() || !member->is_up() || ward->second.life != member->life) {
            continue;
        }
        if (std::string found = judge(*member, ward->second); !found.empty()) {
            return found;
        }
    }
    return {};
}

}  // namespace kvstore::simulation::internal
