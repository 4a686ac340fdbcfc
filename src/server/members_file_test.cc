#include "server/members_file.h"

#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/coding.h"
#include "sim/world.h"

namespace kvstore::server {
namespace {

using ::testing::HasSubstr;

class MembersFile : public ::testing::Test {
protected:
    MembersFile() {
        for (const std::uint64_t id : {1U, 2U, 3U}) {
            cluster::NodeRecord node;
            node.id = NodeId(id);
            node.name = "n" + std::to_string(id);
            node.peer_address = "10.0.0." + std::to_string(id) + ":7070";
            node.state = cluster::NodeState::kActive;
            rows_.rows.emplace_back(cluster::node_key(node.id), cluster::encode_node(node));
        }
        members_ = encode_members(**cluster::ClusterView::build(rows_));
    }

    env::Disk& disk() { return machine_.env().disk; }
    Result<std::optional<KnownMembers>> read() {
        return world_.block_on(machine_, read_members(&disk()));
    }
    void save(std::uint64_t generation) {
        ASSERT_TRUE(world_.block_on(machine_, write_members(&disk(), members_, generation)).ok());
    }
    Bytes content(std::string file) {
        return *world_.block_on(machine_, env::read_file(&disk(), std::move(file), 1U << 20U));
    }
    void write(std::string file, Bytes bytes) {
        ASSERT_TRUE(
            world_
                .block_on(machine_,
                          env::write_file_atomically(&disk(), std::move(file), std::move(bytes)))
                .ok());
    }

    sim::World world_{1};
    sim::Host& machine_ = world_.add_host("n1");
    metadata::SystemRows rows_{.version = MapVersion(1), .rows = {}};
    Bytes members_;
};

TEST_F(MembersFile, IsReadAsItWasWritten) {
    ASSERT_FALSE(read()->has_value());
    save(5);
    const auto known = read();
    ASSERT_TRUE(known.ok() && known->has_value());
    EXPECT_EQ((*known)->generation, 5U);
    EXPECT_EQ((*known)->rows, rows_);
}

// An older program wrote only this one, whatever the copy says.
TEST_F(MembersFile, OfAnOlderProgramCountsAsTheNewest) {
    save(5);
    Bytes fewer;
    put_varint(fewer, 1);
    write("members", fewer);
    const auto known = read();
    ASSERT_TRUE(known.ok() && known->has_value());
    EXPECT_TRUE((*known)->rows.rows.empty());
}

TEST_F(MembersFile, HealsFromOneWholeCopyAndNeverShowsADamagedOne) {
    save(5);
    const Bytes good = content("members");
    for (std::size_t bit = 0; bit < good.size() * 8; ++bit) {
        const std::string file = bit % 2 == 0 ? "members" : "members-copy";
        ASSERT_TRUE(machine_.flip_bit(file, bit / 8, bit % 8).ok());
        const auto known = read();
        ASSERT_TRUE(known.ok() && known->has_value()) << bit;
        EXPECT_EQ((*known)->rows, rows_) << bit;
        ASSERT_TRUE(machine_.flip_bit(file, bit / 8, bit % 8).ok());
    }
    for (const char* file : {"members", "members-copy"}) {
        ASSERT_TRUE(machine_.flip_bit(file, 20, 1).ok());
    }
    EXPECT_EQ(read().status().code(), Code::kCorruption);
    EXPECT_THAT(read().status().to_string(), HasSubstr("members-copy"));
}

}  // namespace
}  // namespace kvstore::server
