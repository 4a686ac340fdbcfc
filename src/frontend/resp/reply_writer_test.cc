#include "frontend/resp/reply_writer.h"

#include <gtest/gtest.h>

namespace kvstore::resp {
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

}  // namespace
}  // namespace kvstore::resp
