#include "posix/internal/disk/durable_writer.h"

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>

#include "async/sync.h"
#include "posix/internal/disk/pool_file_io.h"
#include "posix/internal/disk/posix_file.h"
#include "posix/runtime.h"
#include "posix/testing/temporary_folder.h"

namespace kvstore::posix {
namespace {

class CountingFileIo final : public FileIo {
public:
    async::Task<std::int64_t> run(FileRequest request) override {
        ++count;
        co_return run_file_request(request);
    }

    int count = 0;
};

class DurableWrites : public testing::Test {
protected:
    void SetUp() override {
        bool has_short_slices = false;
        std::thread([&] { has_short_slices = request_short_time_slice(); }).join();
        if (!has_short_slices) {
            GTEST_SKIP() << "short time slices need Linux 6.12";
        }
        ASSERT_EQ(::sched_getaffinity(0, sizeof(allowed_), &allowed_), 0);
    }
    void TearDown() override { ::sched_setaffinity(0, sizeof(allowed_), &allowed_); }

    // Each begins in the turn in which the one before it ended. Returns: the last result.
    async::Task<std::int64_t> write_in_a_row(int count, int descriptor) {
        co_await runtime_.env().clock.sleep(std::chrono::microseconds(1));
        std::int64_t result = 0;
        for (int i = 0; i < count; ++i) {
            char byte = static_cast<char>('a' + i);
            const FileRequest request{.operation = FileOperation::kWriteDurable,
                                      .descriptor = descriptor,
                                      .offset = static_cast<std::uint64_t>(i),
                                      .data = &byte,
                                      .size = 1};
            result = co_await writer_.run(request);
        }
        co_return result;
    }

    static cpu_set_t cpus_of_the_writer() {
        cpu_set_t cpus{};
        for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
            std::string name;
            if (std::ifstream(task.path() / "comm") >> name && name == "durable-writer") {
                ::sched_getaffinity(std::stoi(task.path().filename()), sizeof(cpus), &cpus);
            }
        }
        return cpus;
    }

    cpu_set_t allowed_{};
    TemporaryFolder folder_;
    std::string path_ = folder_.path() + "/log";
    Descriptor file_{::open(path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)};
    Runtime runtime_{RuntimeOptions{.root_directory = folder_.path()}};
    CountingFileIo other_;
    DurableWriter writer_{runtime_.env().scheduler, runtime_.env().clock, other_};
};

TEST_F(DurableWrites, OnlyThoseThatWereQueuedUseTheThread) {
    EXPECT_EQ(runtime_.block_on(write_in_a_row(4, file_.value())), 1);
    EXPECT_EQ(other_.count, 1);
    EXPECT_EQ(runtime_.block_on(write_in_a_row(1, file_.value())), 1);
    EXPECT_EQ(other_.count, 2);

    std::string content;
    std::ifstream(path_) >> content;
    EXPECT_EQ(content, "abcd");
}

TEST_F(DurableWrites, NoneUsesTheThreadWhileItIsAvoided) {
    bool is_avoided = true;
    writer_.avoid_thread_while([&is_avoided] { return is_avoided; });

    runtime_.block_on(write_in_a_row(4, file_.value()));
    EXPECT_EQ(other_.count, 4);
    is_avoided = false;
    runtime_.block_on(write_in_a_row(4, file_.value()));
    EXPECT_EQ(other_.count, 5);
}

TEST_F(DurableWrites, AnErrorOnTheThreadIsReturned) {
    EXPECT_EQ(runtime_.block_on(write_in_a_row(2, /*descriptor=*/-1)), -EBADF);
    EXPECT_EQ(other_.count, 1);
}

TEST_F(DurableWrites, NoneWaitsBehindAnother) {
    struct Beside {
        static async::Task<void> write(DurableWriter* writer, FileRequest request, int* done) {
            co_await writer->run(request);
            ++*done;
        }
        static async::Task<void> write_three(env::Clock* clock, DurableWriter* writer, int file) {
            char byte = 'x';
            const FileRequest request{.operation = FileOperation::kWriteDurable,
                                      .descriptor = file,
                                      .data = &byte,
                                      .size = 1};
            int done = 0;
            for (int i = 0; i < 3; ++i) {
                async::spawn(write(writer, request, &done));
            }
            while (done < 3) {
                co_await clock->sleep(Duration::zero());
            }
        }
    };

    runtime_.block_on(Beside::write_three(&runtime_.env().clock, &writer_, file_.value()));

    EXPECT_EQ(other_.count, 2);
}

TEST_F(DurableWrites, TheThreadFollowsTheCoreToEachCpu) {
    for (std::size_t cpu = 0; cpu < CPU_SETSIZE; ++cpu) {
        if (!CPU_ISSET(cpu, &allowed_)) {
            continue;
        }
        cpu_set_t only{};
        CPU_SET(cpu, &only);
        ASSERT_EQ(::sched_setaffinity(0, sizeof(only), &only), 0);

        runtime_.block_on(write_in_a_row(2, file_.value()));

        const cpu_set_t followed = cpus_of_the_writer();
        EXPECT_TRUE(CPU_EQUAL(&followed, &only)) << "CPU " << cpu;
    }
}

}  // namespace
}  // namespace kvstore::posix
