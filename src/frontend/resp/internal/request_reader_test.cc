// Requests a few at a time.
#include "frontend/resp/internal/request_reader.h"

#include <cstddef>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/commands/family.h"
#include "frontend/resp/testing/pipelines.h"

namespace kvstore::resp {
namespace {

using ::testing::ElementsAre;

class ReadRequests : public ::testing::Test {
protected:
    // Returns: the size of each batch. `lines_` gets "<command>: <arguments>" for each request.
    std::vector<std::size_t> read_all(ByteView input) {
        std::vector<std::size_t> sizes;
        for (outcome_ = RequestParser::Outcome::kRequest;
             outcome_ == RequestParser::Outcome::kRequest;) {
            const RequestReader::Batch batch = reader_.read(input, taken_, room_);
            for (const Request& request : batch.requests) {
                std::string line(request.spec != nullptr ? request.spec->name : "unknown");
                line += ":";
                for (const ByteView argument : request.arguments()) {
                    line.append(" ").append(argument);
                }
                lines_.push_back(line);
                taken_ = request.end;
            }
            if (!batch.requests.empty()) {
                sizes.push_back(batch.requests.size());
            }
            outcome_ = batch.outcome;
        }
        return sizes;
    }

    RequestReader reader_{command_table()};
    RequestRoom room_{};
    std::size_t taken_ = 0;
    RequestParser::Outcome outcome_ = RequestParser::Outcome::kIncomplete;
    std::vector<std::string> lines_;
};

TEST_F(ReadRequests, TellApartNamesAndCountsThatBeginAlike) {
    read_all(
        pipeline_of("GET a;GET b;GEX c;get d;GET e f;GET g;GETS h;INCRBY i;INCRBX j;"
                    "INCRBYFLOAT k;INCRBYFLOAX l;PING;PING;PING"));

    const std::vector<std::string> expected{"get: GET a",
                                            "get: GET b",
                                            "unknown: GEX c",
                                            "get: get d",
                                            "get: GET e f",
                                            "get: GET g",
                                            "unknown: GETS h",
                                            "incrby: INCRBY i",
                                            "unknown: INCRBX j",
                                            "incrbyfloat: INCRBYFLOAT k",
                                            "unknown: INCRBYFLOAX l",
                                            "ping: PING",
                                            "ping: PING",
                                            "ping: PING"};
    EXPECT_EQ(lines_, expected);
}

TEST_F(ReadRequests, ComeInBatchesThatFitTheirRoom) {
    std::string commands;
    for (std::size_t i = 0; i < room_.requests.size() + 1; ++i) {
        commands += "GET k;";
    }
    std::string long_command = "DEL";
    for (std::size_t i = 1; i < room_.arguments.size() / 2; ++i) {
        long_command += " k";
    }
    commands += long_command + ";" + long_command + ";" + long_command + ";";
    commands += long_command + long_command.substr(3) + " k k;GET last";

    EXPECT_THAT(read_all(pipeline_of(commands)),
                ElementsAre(room_.requests.size(), 2U, 2U, 1U, 1U));

    EXPECT_EQ(lines_.back(), "get: GET last");
}

TEST_F(ReadRequests, AreTheSameWhereverTheInputIsCut) {
    const std::string input =
        pipeline_of("SET a 1;SET b 0123456789") + "GET inline\r\n*0\r\n" + pipeline_of("SET c 2");
    for (std::size_t cut = 0; cut < input.size(); ++cut) {
        taken_ = 0;
        lines_.clear();

        read_all(input.substr(0, cut));
        read_all(input);

        ASSERT_THAT(lines_,
                    ElementsAre("set: SET a 1",
                                "set: SET b 0123456789",
                                "get: GET inline",
                                "unknown:",
                                "set: SET c 2"))
            << cut;
        ASSERT_EQ(taken_, input.size());
    }
}

TEST_F(ReadRequests, OfReadsAndWritesAreParsedTogether) {
    EXPECT_THAT(read_all(pipeline_of("GET a;GET b;SET a 1;GET c")), ElementsAre(4U));
}

TEST_F(ReadRequests, BeforeAProtocolErrorAreAllTaken) {
    read_all(pipeline_of("GET a;GET b") + "*2\r\n$3\r\nGET\r\n$01\r\nc\r\n" + pipeline_of("GET d"));

    EXPECT_THAT(lines_, ElementsAre("get: GET a", "get: GET b"));
    EXPECT_EQ(outcome_, RequestParser::Outcome::kError);
    EXPECT_EQ(reader_.parser().error(), "invalid bulk length");
}

}  // namespace
}  // namespace kvstore::resp
