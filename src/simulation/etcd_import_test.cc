// The switch of an import from etcd on three simulated nodes, of which one crashes.
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include <etcd/import.pb.h>
#include <etcd/rpc.pb.h>

#include "http/call_client.h"
#include "kv/types/keyspace_record.h"
#include "simulation/internal/fleet.h"

namespace kvstore::simulation {
namespace {

namespace v1 = kvstore::etcd::v1;
using google::protobuf::MessageLite;
using internal::Member;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* kBeginPath = "/kvstore.etcd.v1.Import/Begin";
constexpr const char* kFinishPath = "/kvstore.etcd.v1.Import/Finish";
constexpr std::int64_t kSourceRevision = 7;

async::Task<Result<http::CallAnswer>> call_once(env::Env* env,
                                                env::Address node,
                                                http::CallRequest request) {
    http::CallClient client(*env, std::move(node));
    KVSTORE_CO_TRY_OK(co_await client.connect(request.deadline));
    co_return co_await client.call(std::move(request));
}

async::Task<void> ignore_answer(async::Task<Result<http::CallAnswer>> call) {
    static_cast<void>(co_await std::move(call));
}

class SimulatedEtcdImport : public ::testing::Test {
protected:
    void SetUp() override {
        for (const auto& member : fleet_.members()) {
            fleet_.start(*member);
        }
        ASSERT_TRUE(world_.run_until([this] { return fleet_.all_up(); }, seconds(30)));
        v1::BeginResponse begun;
        ASSERT_EQ(call(first(), kBeginPath, v1::BeginRequest(), begun), "");
        id_ = begun.id();
        world_.run_for(seconds(5));
    }

    void load() {
        v1::LoadRequest request;
        request.set_id(id_);
        request.set_from_revision(kSourceRevision);
        request.set_to_revision(kSourceRevision);
        mvccpb::KeyValue& record = *request.add_records();
        record.set_key("a");
        record.set_create_revision(2);
        record.set_mod_revision(2);
        record.set_version(1);
        v1::LoadResponse loaded;
        ASSERT_EQ(call(first(), "/kvstore.etcd.v1.Import/Load", request, loaded), "");
    }
    [[nodiscard]] v1::FinishRequest finish_request() const {
        v1::FinishRequest request;
        request.set_id(id_);
        request.set_revision(kSourceRevision);
        return request;
    }

    // Returns once the first node has recorded the switch, and has crashed before making it.
    void crash_in_switch() {
        load();
        const Bytes row = kv::shelf_key(etcd_keyspace(first())->info().shard);
        client_.spawn(ignore_answer(begin_call(first(), kFinishPath, finish_request())));
        const auto is_recorded = [&] {
            return first().node->kv().view()->rows.find(row).has_value();
        };
        ASSERT_TRUE(world_.run_until(is_recorded, seconds(5)));
        fleet_.crash(first(), sim::CrashKind::kKill);
    }

    async::Task<Result<http::CallAnswer>> begin_call(Member& node,
                                                     const char* path,
                                                     const MessageLite& request) {
        return call_once(&client_.env(),
                         node.config.grpc_addr,
                         {.path = path,
                          .message = request.SerializeAsString(),
                          .deadline = async::Deadline::after(world_.now(), seconds(10))});
    }
    // Retries as the command does. Returns: the error; empty: none.
    std::string call(Member& node,
                     const char* path,
                     const MessageLite& request,
                     MessageLite& response) {
        for (int tries = 0; tries < 3'000; ++tries, world_.run_for(milliseconds(10))) {
            const auto answer = world_.block_on(client_, begin_call(node, path, request));
            if (answer.ok() && answer->end.code != http::CallCode::kUnavailable) {
                EXPECT_TRUE(answer->messages.empty() ||
                            response.ParseFromString(answer->messages.front()));
                return answer->end.message;
            }
        }
        return "unavailable";
    }
    // The number of keys named "a", or the error.
    std::string count_through(Member& node) {
        etcdserverpb::RangeRequest request;
        request.set_key("a");
        etcdserverpb::RangeResponse response;
        const std::string error = call(node, "/etcdserverpb.KV/Range", request, response);
        return error.empty() ? std::to_string(response.count()) : error;
    }

    Member& first() { return fleet_.at(0); }
    static kv::KeyspaceHandle etcd_keyspace(Member& node) {
        return node.node->kv().keyspaces().find(kv::kEtcdKeyspaceName);
    }

    sim::World world_{38};
    Random random_{38};
    internal::Fleet fleet_{world_, random_, /*founders=*/3, /*joiners=*/0};
    sim::Host& client_ = world_.add_host("client");
    std::uint64_t id_ = 0;
};

TEST_F(SimulatedEtcdImport, AnInterruptedSwitchEndsWithItsOwnKeysAndNotThoseOfTheNextImport) {
    crash_in_switch();

    v1::BeginResponse begun;
    EXPECT_NE(call(fleet_.at(1), kBeginPath, v1::BeginRequest(), begun).find("needs it empty"),
              std::string::npos);

    world_.run_for(seconds(20));
    EXPECT_EQ(count_through(fleet_.at(2)), "1");
}

}  // namespace
}  // namespace kvstore::simulation
