#include "backup/stores/file_shelf.h"

#include <gmock/gmock.h>

#include "sim/world.h"

namespace kvstore::backup {
namespace {

using ::testing::ElementsAre;

class SingleFile : public ::testing::Test {
protected:
    ~SingleFile() override { run(shelf_->stop()); }

    template <typename T>
    T run(async::Task<T> task) {
        return world_.block_on(host_, std::move(task));
    }
    FileShelf* make_shelf() { return &host_.own(std::make_unique<FileShelf>(host_.env())); }
    async::Task<Status> save(Bytes content) {
        KVSTORE_CO_TRY(const auto store, co_await shelf_->open("a.kvs", Opening::kNew));
        KVSTORE_CO_TRY_OK(co_await store->put("repo", content));
        co_return co_await store->finish();
    }
    async::Task<Result<Bytes>> load() {
        KVSTORE_CO_TRY(const auto store, co_await shelf_->open("a.kvs", Opening::kExisting));
        co_return co_await store->load("repo");
    }
    Status load_from(const Bytes& file) {
        EXPECT_TRUE(run(env::write_file_atomically(&host_.env().disk, "files/a.kvs", file)).ok());
        return run(load()).status();
    }

    sim::World world_{1};
    sim::Host& host_ = world_.add_host("n1");
    FileShelf* shelf_ = make_shelf();
};

TEST_F(SingleFile, IsAStoreWhileItGrowsAndAppearsAtTheEnd) {
    auto store = *run(shelf_->open("a.kvs", Opening::kNew));
    for (const char* const name : {"repo", "log/3", "log/2", "log/1", "base"}) {
        ASSERT_TRUE(run(store->put(name, name)).ok());
    }
    ASSERT_TRUE(run(store->remove("log/2")).ok());
    EXPECT_EQ(*run(store->load("log/3")), "log/3");
    EXPECT_THAT(*run(store->list("log/", "")), ElementsAre("log/1", "log/3"));
    EXPECT_EQ(run(load()).status().code(), Code::kNotFound);

    ASSERT_TRUE(run(store->finish()).ok());

    store = *run(shelf_->open("a.kvs", Opening::kExisting));
    EXPECT_THAT(*run(store->list("", "log/1")), ElementsAre("log/3", "repo"));
    EXPECT_EQ(run(store->load("log/2")).status().code(), Code::kNotFound);
    EXPECT_EQ(run(store->put("more", "x")).code(), Code::kInvalidArgument);
}

TEST_F(SingleFile, StopsBeforeTheDiskIsFullAndLeavesTheOldFileAlone) {
    ASSERT_TRUE(run(save("old")).ok());
    host_.disk_faults().capacity = 1'000'000;

    EXPECT_EQ(run(save(Bytes(960'000, 'x'))).code(), Code::kDiskFull);
    world_.run_for(std::chrono::seconds(1));

    EXPECT_THAT(host_.files(), ElementsAre("files/a.kvs"));
    EXPECT_EQ(*run(load()), "old");
}

TEST_F(SingleFile, IsOldOrNewAfterAnyCrash) {
    for (std::uint64_t round = 0; round < 60; ++round) {
        ASSERT_TRUE(run(save("old")).ok());
        host_.crash_at_change(1 + (round % 15));

        const bool is_told = world_.try_block_on(host_, save("new")).has_value();
        if (host_.is_up()) {
            host_.crash_at_change(0);
            world_.crash(host_);
        }
        world_.restart(host_);
        shelf_ = make_shelf();
        run(shelf_->remove_leftovers());

        EXPECT_THAT(*run(load()), ::testing::AnyOf("new", is_told ? "new" : "old"));
        EXPECT_THAT(host_.files(), ElementsAre("files/a.kvs"));
    }
}

TEST_F(SingleFile, EveryChangedByteAndEveryCutIsNoticed) {
    ASSERT_TRUE(run(save("content")).ok());
    const Bytes whole = *host_.durable_content("files/a.kvs");

    for (std::size_t at = 0; at < whole.size(); ++at) {
        Bytes changed = whole;
        changed[at] ^= 1;
        EXPECT_EQ(load_from(changed).code(), Code::kCorruption) << at;
        EXPECT_EQ(load_from(whole.substr(0, at)).code(), Code::kCorruption) << at;
    }
    EXPECT_THAT(load_from("REDIS0011").to_string(),
                ::testing::HasSubstr("not made by save-to-file"));
    EXPECT_THAT(load_from("kvstore-file\x02").to_string(), ::testing::HasSubstr("newer version"));
}

TEST_F(SingleFile, TakesBareNamesOnly) {
    for (const std::string& name : std::vector<std::string>{"",
                                                            "..",
                                                            "../keys",
                                                            "/a",
                                                            "a/b",
                                                            "a\\b",
                                                            ".aside",
                                                            {"a\0", 2},
                                                            "\xFF",
                                                            Bytes(201, 'a')}) {
        EXPECT_EQ(run(shelf_->open(name, Opening::kNew)).status().code(), Code::kInvalidArgument);
    }
}

}  // namespace
}  // namespace kvstore::backup
