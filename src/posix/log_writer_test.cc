#include "posix/log_writer.h"

#include <array>
#include <chrono>
#include <string>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/log.h"

namespace kvstore::posix {
namespace {

// A pipe whose reader reads when it is asked to.
class LogWriterTest : public ::testing::Test {
protected:
    LogWriterTest() { EXPECT_EQ(::pipe2(ends_.data(), O_CLOEXEC), 0); }
    ~LogWriterTest() override {
        ::close(ends_[0]);
        ::close(ends_[1]);
    }

    // Up to `end`, which must come.
    std::string read_until(const std::string& end) const {
        std::string text;
        std::array<char, 4096> piece{};
        while (!text.contains(end)) {
            const ssize_t size = ::read(ends_[0], piece.data(), piece.size());
            if (size <= 0) {
                ADD_FAILURE() << "the pipe ended before '" << end << "'";
                break;
            }
            text.append(piece.data(), static_cast<std::size_t>(size));
        }
        return text;
    }
    [[nodiscard]] int written_end() const { return ends_[1]; }
    [[nodiscard]] int read_end() const { return ends_[0]; }

private:
    std::array<int, 2> ends_{};
};

TEST_F(LogWriterTest, LinesAndTextLeaveInTheirOrder) {
    LogWriter writer(written_end());
    log_info("first");
    writer.write("for people\n");
    log_info("last");

    const std::string text = read_until("last");

    EXPECT_LT(text.find("first"), text.find("for people\n"));
    EXPECT_EQ(writer.dropped_count(), 0U);
}

TEST_F(LogWriterTest, AReaderThatStopsHoldsNobodyUpAndIsToldWhatItMissed) {
    LogWriter writer(written_end(), std::chrono::milliseconds(10));
    // The thread is stuck before the first line is dropped, so one notice tells of all. A second
    // could be written after the test, into the pipe of the next.
    writer.write(std::string(LogWriter::kWaitingBytesMax / 4, '.'));
    read_until(".");
    const std::string filler(1000, 'x');
    for (int i = 0; i < 5000; ++i) {
        log_warning("line", {{"number", i}, {"filler", filler}});
    }
    log_error("one wait for all errors of a reader that has stopped");
    log_error("this one does not wait");
    EXPECT_GT(writer.dropped_count(), 0U);

    const std::string text = read_until("log lines were dropped");

    EXPECT_NE(text.find("\"number\":0,"), std::string::npos);
    EXPECT_NE(text.find("\"number\":1,"), std::string::npos);
}

TEST_F(LogWriterTest, TheCountOfDroppedLinesGetsIntoAFullQueue) {
    LogWriter writer(written_end(), std::chrono::seconds(60));
    writer.write(std::string(LogWriter::kWaitingBytesMax, 'A'));
    read_until("A");
    writer.write(std::string(LogWriter::kWaitingBytesMax, 'B'));
    for (int i = 0; i < 7; ++i) {
        writer.write("dropped\n");
    }
    read_until("B");
    writer.write(std::string(LogWriter::kWaitingBytesMax, 'C'));

    const std::string text = read_until("\n");

    EXPECT_NE(text.find("\"lines\":7"), std::string::npos);
}

TEST_F(LogWriterTest, AnErrorHasLeftWhenItsCallReturns) {
    LogWriter writer(written_end(), std::chrono::seconds(60));

    log_error("the last words of a process");

    EXPECT_EQ(::fcntl(read_end(), F_SETFL, O_NONBLOCK), 0);
    EXPECT_NE(read_until("\n").find("last words"), std::string::npos);
}

TEST_F(LogWriterTest, EndsThoughNobodyReads) {
    {
        LogWriter writer(written_end(), std::chrono::milliseconds(10));
        writer.write(std::string(LogWriter::kWaitingBytesMax - 4, 'x') + "end\n");
    }
    // What its thread still holds leaves when somebody reads after all.
    EXPECT_EQ(read_until("end\n").size(), LogWriter::kWaitingBytesMax);
}

}  // namespace
}  // namespace kvstore::posix
