#include "redis/text/reply_writer.h"

#include <gtest/gtest.h>

namespace kvstore::redis {
namespace {

TEST(ReplyWriter, TellsErrorsAsTextWhateverTheyQuote) {
    Bytes reply;
    ReplyWriter writer(reply, Protocol::kResp2, /*errors=*/nullptr);
    writer.error("ERR unknown command 'Z\xfcrich'\r\nX");
    writer.error("ERR unknown command 'Z\xc3\xbcrich'");
    EXPECT_EQ(reply,
              "-ERR unknown command 'Z\xef\xbf\xbdrich'  X\r\n"
              "-ERR unknown command 'Z\xc3\xbcrich'\r\n");
}

TEST(ReplyWriter, StatesTheSizeOfEveryBulkString) {
    for (std::size_t size = 0; size < 1100; ++size) {
        const Bytes value(size, 'v');
        Bytes reply(size + kBulkOverheadMax, '.');

        reply.resize(static_cast<std::size_t>(store_bulk(reply.data(), value) - reply.data()));

        ASSERT_EQ(reply, "$" + std::to_string(size) + "\r\n" + value + "\r\n");
    }
}

}  // namespace
}  // namespace kvstore::redis
