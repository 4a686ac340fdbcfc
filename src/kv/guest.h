// The part of kv on a core other than home: a copy of the catalogue, and the way to the home core.
//
// Writes and point reads use a ForeignGroup for each shard. Everything that may wait for something
// else runs on the home core's Kv, so it behaves there as it does on a node of one core.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "async/task.h"
#include "base/status.h"
#include "cluster/directory.h"
#include "env/on_core.h"
#include "kv/kv.h"
#include "replication/cores/foreign_group.h"

namespace kvstore::kv {

// The catalogue as the home core shows it at one moment. Immutable.
struct ShownCatalog {
    struct Shard {
        ShardId id;
        Bytes range_start;
        Bytes range_end;
        std::shared_ptr<const replication::Window> window;
    };
    struct Entry {
        KeyspaceInfo info;
        std::vector<Shard> shards;
    };

    std::vector<Entry> keyspaces;
    std::shared_ptr<const cluster::ClusterView> view;
    Status exclusion;
};

// Lifetime  Owned by Guests, and made on the home core.
// Runs on   Its core.
class Guest {
public:
    Guest(env::Env& env,
          Kv& home,
          env::CoreLink& link,
          const replication::SharedClock& clock,
          replication::ReplyRoom& room);

    [[nodiscard]] Kv& kv() { return kv_; }
    [[nodiscard]] replication::ShardCaller& caller() { return caller_; }

    void show(const ShownCatalog& catalog);
    // Refuses new work, and waits for coroutines under way.
    async::Task<void> stop() { return kv_.gate_.close(); }

    // ---- as the functions of Kv ----

    [[nodiscard]] KeyspaceHandle find(std::string_view name) const;
    [[nodiscard]] std::vector<KeyspaceInfo> list() const;
    [[nodiscard]] const std::shared_ptr<const cluster::ClusterView>& view() const { return view_; }
    async::Task<Result<KeyspaceHandle>> find_newest(std::string name, async::Deadline deadline);
    async::Task<Result<KeyspaceHandle>> ensure(std::string name);
    async::Task<Result<Holders>> count_holders(ShardId shard, HoldersQuestion question);

    // Suspends: until `task` has run on the home core. This core then shows a catalogue that is at
    //           least as new as the one that the task saw.
    template <typename T>
    async::Task<T> at_home(async::Task<T> task) {
        return env::on_core(&kv_.env(), env::kHomeCore, std::move(task));
    }

    // Runs one of Kv's reads on the home core.
    template <typename T, typename... Arguments>
    async::Task<T> read_at_home(async::Task<T> (Kv::*read)(CallContext,
                                                           KeyspaceHandle,
                                                           Arguments...),
                                CallContext context,
                                KeyspaceHandle keyspace,
                                Arguments... arguments) {
        // Other requests of the connection go on using the session here.
        const std::shared_ptr<SessionToken> session = context.session;
        const SessionToken before = session != nullptr ? *session : SessionToken();
        const auto after = session != nullptr ? std::make_shared<SessionToken>(before) : nullptr;
        context.session = after;
        async::Task<T> task = read_there(
            &kv_.home(), read, std::move(context), keyspace->info(), std::move(arguments)...);
        T result = co_await at_home(std::move(task));
        if (session != nullptr && *session == before) {
            *session = std::move(*after);  // a merge would not take back a forgotten shard
        } else if (session != nullptr) {
            session->merge(*after);
        }
        co_return result;
    }

private:
    template <typename T, typename... Arguments>
    static async::Task<T> read_there(Kv* home,
                                     async::Task<T> (Kv::*read)(CallContext,
                                                                KeyspaceHandle,
                                                                Arguments...),
                                     CallContext context,
                                     KeyspaceInfo keyspace,
                                     Arguments... arguments) {
        KeyspaceHandle same = find_same(*home, std::move(keyspace));
        co_return co_await (home->*read)(
            std::move(context), std::move(same), std::move(arguments)...);
    }
    // The home core's handle of a keyspace; a dropped one where it has no such keyspace any more.
    static KeyspaceHandle find_same(Kv& home, KeyspaceInfo info);
    static async::Task<Result<Holders>> count_there(Kv* home,
                                                    ShardId shard,
                                                    HoldersQuestion question);
    // This core's handle of the keyspace that `task` finds on the home core.
    async::Task<Result<KeyspaceHandle>> find_through(async::Task<Result<KeyspaceHandle>> task,
                                                     std::string name);
    void forget(const std::vector<ShardId>& shards);

    replication::ShardCaller caller_;
    std::map<ShardId, std::unique_ptr<replication::ForeignGroup>> groups_;
    std::map<std::string, KeyspaceHandle, std::less<>> keyspaces_;
    std::shared_ptr<const cluster::ClusterView> view_;
    Kv kv_;
};

}  // namespace kvstore::kv
