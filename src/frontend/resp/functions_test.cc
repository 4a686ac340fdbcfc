// Functions on one node. test_redis_functions.py has clusters, backups and access rules.
#include <chrono>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "frontend/resp/testing/resp_fixture.h"

namespace kvstore::resp {
namespace {

using testing::AllOf;
using testing::HasSubstr;

std::string library_text(const std::string& name,
                         const std::string& function,
                         const std::string& body) {
    return "#!lua name=" + name + "\nredis.register_function('" + function +
           "', function(keys, args) " + body + " end)";
}

class RespFunctions : public NewestRespFixture {
protected:
    std::string load(const std::string& text) {
        return client_->call_words({"FUNCTION", "LOAD", "REPLACE", text});
    }
};

TEST_F(RespFunctions, EachChangeHoldsForTheNextCall) {
    EXPECT_EQ(call("FCALL f 0"), "-ERR Function not found\r\n");
    EXPECT_EQ(load(library_text("a", "f", "return redis.call('incrby', keys[1], args[1])")),
              "$1\r\na\r\n");
    EXPECT_EQ(call("FCALL F 1 k 5"), ":5\r\n");
    load(library_text("a", "f", "return 2"));
    EXPECT_EQ(call("FCALL f 0"), ":2\r\n");
    EXPECT_EQ(call("FUNCTION DELETE a"), "+OK\r\n");
    EXPECT_EQ(call("FCALL f 0"), "-ERR Function not found\r\n");
}

TEST_F(RespFunctions, LibrariesSurviveARestartAndAreCounted) {
    load(library_text("a", "f", "return 1") + " redis.register_function('g', function() end)");
    call("FLUSHALL");
    stop();
    options_ = Options();
    start();
    call("SCRIPT LOAD return");

    EXPECT_THAT(
        call("INFO memory"),
        HasSubstr(
            "number_of_cached_scripts:1\r\nnumber_of_functions:2\r\nnumber_of_libraries:1\r\n"));
    EXPECT_EQ(call("FCALL f 0"), ":1\r\n");
}

TEST_F(RespFunctions, OfTwoConcurrentLibrariesOnlyOneGetsAFunctionName) {
    const auto other = connect();

    client_->send(TestClient::encode({"FUNCTION", "LOAD", library_text("a", "f", "")}));
    other->send(TestClient::encode({"FUNCTION", "LOAD", library_text("b", "F", "")}));
    world_.run_for(std::chrono::seconds(1));

    EXPECT_THAT(client_->take() + other->take(),
                AllOf(HasSubstr("$1\r\n"), HasSubstr("already exists")));
    EXPECT_THAT(call("INFO memory"), HasSubstr("number_of_libraries:1\r\n"));
}

TEST_F(RespFunctions, ACoreSeesAChangeThatItWasNotToldOfWithinTheSpreadTime) {
    load(library_text("a", "f", "return 1"));
    EXPECT_EQ(call("FCALL f 0"), ":1\r\n");
    const auto erase = [](kv::FunctionLibraries& libraries) {
        libraries.erase("a");
        return Status();
    };

    ASSERT_TRUE(world_.block_on(machine_, access_->change_functions(erase)).ok());
    world_.run_for(kv::kFunctionsSpreadTime);

    EXPECT_EQ(call("FCALL f 0"), "-ERR Function not found\r\n");
}

using RespFunctionsBeforeUpgrade = RespFixture;

TEST_F(RespFunctionsBeforeUpgrade, ListAndFlushWorkButNothingIsStored) {
    EXPECT_THAT(client_->call_words({"FUNCTION", "LOAD", library_text("a", "f", "")}),
                HasSubstr("cluster version 3"));
    EXPECT_EQ(call("FUNCTION FLUSH"), "+OK\r\n");
    EXPECT_EQ(call("FUNCTION LIST"), "*0\r\n");
}

}  // namespace
}  // namespace kvstore::resp
