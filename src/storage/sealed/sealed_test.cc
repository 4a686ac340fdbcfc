// Sealed files and logs on the simulated disk, which tears writes within a sector.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "storage/sealed/pages.h"
#include "storage/sealed_directory.h"
#include "storage/wal/record.h"
#include "storage/wal/segment.h"
#include "storage/wal/testing/wal_fixture.h"

namespace kvstore::storage {
namespace {

constexpr const char* kChanges = "shards/1/engine/history/changes-1";
constexpr const char* kFirstSegment = "wal/wal-0000000000000001";

Bytes telling_text(std::size_t size) {
    Bytes text;
    while (text.size() < size) {
        text += "secret " + std::to_string(text.size()) + " ";
    }
    return text.substr(0, size);
}

async::Task<Status> write_synced(env::Disk* disk,
                                 std::string path,
                                 std::uint64_t offset,
                                 Bytes data) {
    std::string folder = path.substr(0, path.rfind('/') + 1);
    folder.resize(folder.empty() ? 0 : folder.size() - 1);
    KVSTORE_CO_TRY_OK(co_await disk->create_directories(folder));
    const env::OpenOptions creating{.create = true};
    KVSTORE_CO_TRY(const auto file, co_await disk->open(path, creating));
    KVSTORE_CO_TRY_OK(co_await file->write_durable(offset, data));
    for (folder = path; !folder.empty();) {
        const std::size_t slash = folder.rfind('/');
        folder.resize(slash == std::string::npos ? 0 : slash);
        KVSTORE_CO_TRY_OK(co_await disk->sync_directory(folder));
    }
    co_return Status();
}

async::Task<Result<Bytes>> read_front(env::Disk* disk, std::string path, std::size_t size) {
    const env::OpenOptions for_reading{.writable = false};
    KVSTORE_CO_TRY(const auto file, co_await disk->open(path, for_reading));
    co_return co_await file->read(0, size);
}

async::Task<Status> cut_synced(env::Disk* disk, std::string path, std::uint64_t size) {
    const env::OpenOptions writing;
    KVSTORE_CO_TRY(const auto file, co_await disk->open(path, writing));
    KVSTORE_CO_TRY_OK(co_await file->truncate(size));
    co_return co_await file->sync();
}

class SealedNode : public testing::WalFixture {
public:
    explicit SealedNode(std::uint64_t seed = 1) : WalFixture(seed) {
        directory = "wal";
        epochs = {1};
    }

    Status write(const std::string& path, const Bytes& data, std::uint64_t offset = 0) {
        return run(write_synced(&env().disk, path, offset, data));
    }
    Result<Bytes> read(const std::string& path) {
        return world.block_on(host, env::read_file(&env().disk, path, 1U << 24U));
    }
    Bytes stored(const std::string& path) { return *host.durable_content(path); }
    void store(const std::string& path, const Bytes& data, std::uint64_t offset = 0) {
        EXPECT_TRUE(run(write_synced(&host.env().disk, path, offset, data)).ok());
    }
    Status run(async::Task<Status> task) {
        return world.try_block_on(host, std::move(task))
            .value_or(Status(Code::kUnavailable, "the host went down"));
    }
    void restart(sim::CrashKind kind = sim::CrashKind::kPowerLoss) {
        host.crash_at_change(0);
        crash(kind);
    }
    void add_epoch() {
        epochs = {1, 2};
        sealed->keyring().add(KeyEpoch(2), key_of(2));
    }
    // Fills several segments.
    void log_entries(int count) {
        for (int i = 0; i < count; ++i) {
            EXPECT_TRUE(driver->append_next(GroupId(1), telling_text(9000)).ok());
            settle();
        }
    }
    bool shows_secrets() {
        return std::ranges::any_of(host.files(), [this](const std::string& path) {
            return stored(path).contains("secret ");
        });
    }
};

TEST(SealedFile, ReadsBackWhatWasAppendedAndStoresNoneOfIt) {
    SealedNode node;
    const Bytes text = telling_text(1'200'000);
    std::size_t size = 0;
    for (const std::size_t more : {1U, 4064U, 1U, 4066U, 4067U, 1'100'000U}) {
        ASSERT_TRUE(node.write(kChanges, text.substr(size, more), size).ok());
        size += more;
        EXPECT_TRUE(*node.read(kChanges) == text.substr(0, size)) << size;
    }
    EXPECT_FALSE(node.shows_secrets());
    for (const std::size_t cut : {9000U, 8132U, 5U, 0U}) {
        ASSERT_TRUE(node.run(cut_synced(&node.env().disk, kChanges, cut)).ok());
        EXPECT_EQ(*node.read(kChanges), text.substr(0, cut));
    }
}

TEST(SealedFile, APowerCutAtAnyChangeKeepsWhatWasSynced) {
    const Bytes text = telling_text(20'000);
    for (std::uint64_t seed = 1; seed <= 120; ++seed) {
        SealedNode node(seed);
        std::size_t synced = 3000;
        ASSERT_TRUE(node.write(kChanges, text.substr(0, synced)).ok());
        for (int life = 0; life < 3; ++life) {
            const std::size_t more = 1 + node.world.random().below(5000);
            node.host.crash_at_change(1 + node.world.random().below(12));
            if (node.run(cut_synced(&node.env().disk, kChanges, synced)).ok() &&
                node.write(kChanges, text.substr(synced, more), synced).ok()) {
                synced += more;
            }
            node.restart();
            const auto read =
                node.world.block_on(node.host, read_front(&node.env().disk, kChanges, synced));
            ASSERT_TRUE(read.ok()) << "seed " << seed << ": " << read.status().to_string();
            ASSERT_TRUE(*read == text.substr(0, synced)) << "seed " << seed;
        }
    }
}

TEST(SealedFile, AFlipInAnyByteThatIsUsedIsNoticed) {
    SealedNode node;
    ASSERT_TRUE(node.write("members", telling_text(5000)).ok());
    constexpr std::uint64_t kUsedHeaderSize = kKeyLabelSize + 84;
    for (std::uint64_t at = 0; at < sealed_page_offset(2); at += at < kFirstPageOffset ? 1 : 3) {
        at = at == kUsedHeaderSize ? kFirstPageOffset : at;
        ASSERT_TRUE(node.host.flip_bit("members", at, at % 8).ok());
        EXPECT_EQ(node.read("members").status().code(), Code::kCorruption) << at;
        ASSERT_TRUE(node.host.flip_bit("members", at, at % 8).ok());
    }
    EXPECT_TRUE(node.read("members").ok());
}

TEST(SealedFile, PlainFilesOtherNamesAndMovedPagesAreRefused) {
    SealedNode node;
    ASSERT_TRUE(node.write("shards/1/shard", telling_text(9000)).ok());
    const Bytes stored = node.stored("shards/1/shard");
    node.store("shards/2/shard", stored);
    EXPECT_EQ(node.read("shards/2/shard").status().message(),
              "shards/2/shard: the file was written as shards/1/shard");
    node.store("members", "plain");
    EXPECT_EQ(node.read("members").status().code(), Code::kCorruption);
    node.store(
        "shards/1/shard", stored.substr(sealed_page_offset(1), kSealedPageSize), kFirstPageOffset);
    EXPECT_EQ(node.read("shards/1/shard").status().code(), Code::kCorruption);
}

TEST(SealedFile, ARestoredDiskImageRepeatsNoNonce) {
    SealedNode node;
    ASSERT_TRUE(node.write(kChanges, "first").ok());
    node.world.crash(node.host, sim::CrashKind::kKill);
    const sim::DiskImage image = node.host.disk_image();
    std::set<Bytes> nonces;
    for (int life = 0; life < 3; ++life) {
        node.host.restore_disk(image);
        node.world.restart(node.host);
        ASSERT_TRUE(node.write(kChanges, "more", 5).ok());
        nonces.insert(node.stored(kChanges).substr(kFirstPageOffset, crypto::kNonceSize));
        node.world.crash(node.host, sim::CrashKind::kKill);
    }
    EXPECT_EQ(nonces.size(), 3U);
}

TEST(SealedNames, StayTheSameThroughTheRenamingsOfAFile) {
    EXPECT_EQ(find_sealed_name("members.new"), "members");
    EXPECT_EQ(find_sealed_name("shards/7/incoming/3-0.cut"), "shards/7/engine/table");
    EXPECT_EQ(find_sealed_name("shards/7/engine/000012.sst"), "shards/7/engine/table");
    EXPECT_EQ(find_sealed_name("shards/7/received/history/changes-2.index.new"),
              "shards/7/engine/history/changes-2.index");
    EXPECT_EQ(find_sealed_name("shards/7/engine/000004.log"), "shards/7/engine/000004.log");
    EXPECT_EQ(find_sealed_name("shards/7/engine/CURRENT"), std::nullopt);
    EXPECT_EQ(find_sealed_name("keys"), std::nullopt);
}

TEST(SealedLog, AChangedLastRecordWithARightChecksumIsNoTornTail) {
    SealedNode node;
    ASSERT_TRUE(node.open().ok());
    node.log_entries(1);
    node.restart();
    EXPECT_FALSE(node.shows_secrets());
    const Bytes segment = node.stored(kFirstSegment);
    const RecordPlace place{
        .salt = decode_segment_header(segment)->salt, .segment = 1, .offset = 8192};
    Bytes record = segment.substr(place.offset);
    RecordHeader header = *find_record_header(record, place);
    record[100] = static_cast<char>(record[100] ^ 1);
    seal_record(record.data(), header, place);
    node.store(kFirstSegment, record, place.offset);
    EXPECT_NE(node.open().message().find("at 8192: an encrypted record fails authentication"),
              std::string_view::npos);
}

TEST(SealedLog, DamageThatLaterRecordsContinueIsNoTornTail) {
    SealedNode node;
    ASSERT_TRUE(node.open().ok());
    node.log_entries(2);
    node.restart();
    ASSERT_TRUE(node.host.flip_bit(kFirstSegment, 8300, 0).ok());
    EXPECT_EQ(node.open().code(), Code::kCorruption);
}

TEST(SealedLog, PlainSegmentsAndSealedOnesAreNotTakenForEachOther) {
    for (const bool is_sealed : {false, true}) {
        SealedNode node;
        node.epochs.resize(is_sealed ? 1 : 0);
        ASSERT_TRUE(node.open().ok());
        node.restart();
        node.epochs.assign(is_sealed ? 0 : 1, 1);
        EXPECT_NE(node.open().message().find("encrypted, and the data directory is"),
                  std::string_view::npos);
    }
}

// A log of two lives with a torn tail, and two other files.
void fill_directory(SealedNode& node) {
    ASSERT_TRUE(node.open().ok());
    node.log_entries(7);
    node.restart();
    ASSERT_TRUE(node.open().ok());
    node.log_entries(1);
    ASSERT_TRUE(node.write("members", telling_text(100)).ok());
    ASSERT_TRUE(node.write(kChanges, telling_text(9000)).ok());
    node.restart();
}

void expect_whole_directory(SealedNode& node, std::uint64_t cut) {
    const Status opened = node.open();
    ASSERT_TRUE(opened.ok()) << "cut " << cut << ": " << opened.to_string();
    const auto& entries = node.recovered.groups[GroupId(1)].entries;
    ASSERT_EQ(entries.size(), 8U) << cut;
    EXPECT_TRUE(entries.rbegin()->second.data == telling_text(9000)) << cut;
    EXPECT_EQ(*node.read("members"), telling_text(100)) << cut;
    EXPECT_TRUE(*node.read(kChanges) == telling_text(9000)) << cut;
    EXPECT_FALSE(node.shows_secrets()) << cut;
}

TEST(SealDirectory, GoesOnAfterAPowerCutAtAnyChange) {
    bool is_done = false;
    for (std::uint64_t cut = 1; !is_done; ++cut) {
        SealedNode node(cut);
        node.epochs = {};
        fill_directory(node);
        ASSERT_TRUE(node.shows_secrets());
        node.epochs = {1};
        for (const std::uint64_t change : {cut, 1 + (cut % 11), std::uint64_t{0}}) {
            static_cast<void>(node.env());
            node.host.crash_at_change(change);
            const Status sealed = node.run(seal_directory(node.sealed));
            ASSERT_TRUE(sealed.ok() || !node.host.is_up()) << cut << ": " << sealed.to_string();
            is_done = is_done || (sealed.ok() && change == cut);
            node.restart();
        }
        expect_whole_directory(node, cut);
    }
}

TEST(RewrapDirectory, GoesOnAfterAPowerCutAtAnyChangeAndFreesTheOldKey) {
    bool is_done = false;
    for (std::uint64_t cut = 1; !is_done; ++cut) {
        SealedNode node(cut);
        node.options.durability = cut % 2 == 0 ? Durability::kAlways : Durability::kInterval;
        node.options.sync_interval = std::chrono::milliseconds(1);
        fill_directory(node);
        node.epochs = {1, 2};
        RewrapProgress progress;
        static_cast<void>(node.env());
        node.host.crash_at_change(cut);
        is_done = node.run(rewrap_directory(node.sealed, &progress)).ok();
        if (!is_done) {
            node.restart();
            static_cast<void>(node.env());
            ASSERT_TRUE(node.run(rewrap_directory(node.sealed, &progress)).ok()) << cut;
        }
        node.epochs = {2};
        node.restart();
        expect_whole_directory(node, cut);
    }
}

async::Task<void> move_later(env::Env* env, Duration pause, std::string from, std::string to) {
    co_await env->clock.sleep(pause);
    const Status moved = co_await env->disk.rename(std::move(from), std::move(to));
    EXPECT_TRUE(moved.ok());
}

TEST(RewrapDirectory, FindsAFolderThatIsRenamedMeanwhile) {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        SealedNode node(seed);
        ASSERT_TRUE(node.write("shards/1/kept/1", "before it").ok());
        ASSERT_TRUE(node.write("shards/1/received/newest", "moved").ok());
        node.add_epoch();
        const Duration pause = std::chrono::microseconds(250) * seed;
        node.host.spawn(move_later(&node.env(), pause, "shards/1/received", "shards/1/engine"));
        RewrapProgress progress;
        ASSERT_TRUE(node.run(rewrap_directory(node.sealed, &progress)).ok());
        node.settle();
        node.sealed->keyring().forget(KeyEpoch(1));
        EXPECT_TRUE(node.read("shards/1/engine/newest").ok()) << seed;
    }
}

async::Task<void> log_and_release(env::Env* env, testing::LogDriver* driver, int count) {
    for (int i = 0; i < count; ++i) {
        EXPECT_TRUE(driver->append_next(GroupId(1), telling_text(9000)).ok());
        driver->release(GroupId(1), Index(driver->last(GroupId(1)).value() - 1));
        co_await env->clock.sleep(std::chrono::milliseconds(1));
    }
}

TEST(RewrapDirectory, KeepsALogWholeThatIsWrittenAndRecycledMeanwhile) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        SealedNode node(seed);
        ASSERT_TRUE(node.open().ok());
        node.log_entries(8);
        node.host.spawn(log_and_release(&node.env(), node.driver.get(), 40));
        node.world.run_for(std::chrono::milliseconds(seed));
        node.add_epoch();
        RewrapProgress progress;
        ASSERT_TRUE(node.run(rewrap_directory(node.sealed, &progress)).ok());
        const auto before = std::move(node.driver);
        node.epochs = {2};
        node.restart();
        const Status opened = node.open();
        ASSERT_TRUE(opened.ok()) << "seed " << seed << ": " << opened.to_string();
        EXPECT_TRUE(before->allows(node.recovered, before->acknowledged_count())) << seed;
    }
}

TEST(RewrapDirectory, StopsAtAHeaderThatItCannotOpen) {
    SealedNode node;
    ASSERT_TRUE(node.write("members", "rows").ok());
    ASSERT_TRUE(node.host.flip_bit("members", 300, 0).ok());
    node.add_epoch();
    RewrapProgress progress;
    EXPECT_TRUE(
        node.run(rewrap_directory(node.sealed, &progress)).message().starts_with("members:"));
}

}  // namespace
}  // namespace kvstore::storage
