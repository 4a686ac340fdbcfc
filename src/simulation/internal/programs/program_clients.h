// Redis clients that use scripts, hashes and sets, and the check of their replies.
//
//     counters     fields of small and of paged hashes, and strings: each increment counts once
//     registers    strings that plain commands and scripts share: they are linearizable
//     accounts     fields between which scripts, MULTI and WATCH move amounts: their sum stays 0
//     collections  hashes and sets that always hold the elements 1 to n, whatever is done to them
//     pipelines    a command sees the writes that its connection has sent before it
//     queues       see queue_clients.h
//
// ReplicaWatch::verify() checks that each page has a header or a drop marker.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "history/checks/bank.h"
#include "simulation/internal/keyspaces.h"
#include "simulation/internal/own_clients.h"
#include "simulation/internal/plan.h"
#include "simulation/internal/programs/queue_clients.h"
#include "simulation/internal/programs/redis_client.h"

namespace kvstore::simulation::internal::programs {

class ProgramClients final : public OwnClients {
public:
    ProgramClients(sim::World& world, Fleet& fleet, const ProgramPlan& plan);

    void start() override;
    [[nodiscard]] bool has_begun() const override { return keyspace_.are_made(); }
    void finish() override { caller_.spawn(read_final_state()); }
    [[nodiscard]] std::string judge() const override;
    [[nodiscard]] const history::History& calls() const override { return calls_; }

private:
    // A command, and the operation that it is for a checker.
    struct Step {
        RespCommand command;
        history::Operation operation;
        history::History* history = nullptr;  // null: it changes no value
    };
    struct Counter {
        Bytes key;
        Bytes field;  // empty: the key is a string
    };

    enum class Role : std::uint8_t { kPrograms, kQueues };

    async::Task<void> act(Role role);
    async::Task<void> act_once(RedisClient* client);
    static async::Task<bool> run_steps(RedisClient* client, std::vector<Step> steps);
    async::Task<void> transfer(RedisClient* client);
    async::Task<void> transfer_watching(RedisClient* client);
    async::Task<bool> audit(RedisClient* client);
    async::Task<bool> read_collection(RedisClient* client, Bytes key);
    async::Task<void> read_own_writes(RedisClient* client);
    async::Task<void> read_final_state();

    [[nodiscard]] Step choose_counter_step();
    [[nodiscard]] Step read_step(const Counter& counter, bool uses_script);
    [[nodiscard]] Step choose_register_step();
    [[nodiscard]] RespCommand choose_account_change();
    [[nodiscard]] RespCommand choose_collection_change();
    [[nodiscard]] Bytes choose_account();
    [[nodiscard]] Bytes choose_collection(bool is_set);

    const ProgramPlan plan_;
    Keyspaces keyspace_;
    QueueClients queues_{caller_};
    history::History calls_;
    history::History counter_history_;
    history::History register_history_;
    std::vector<history::Audit> audits_;
    std::map<Bytes, Counter> counters_;  // by their names in the history
    std::uint64_t value_count_ = 0;
    bool has_staged_ = false;
    bool has_read_final_state_ = false;
};

}  // namespace kvstore::simulation::internal::programs
