// Whatever a file holds: a transaction or a complaint, and neither can steer a terminal. Any bytes
// come back from the way in which they are shown.
#include <cstddef>
#include <cstdint>
#include <string>

#include <boost/json/parse.hpp>

#include "base/assert.h"
#include "cli/client/api_client.h"
#include "cli/data/txn_script.h"
#include "cli/terminal/shown_text.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace cli = kvstore::cli;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::Bytes input(reinterpret_cast<const char*>(data), size);
    const auto body = cli::read_txn_script(cli::TextSource(input));
    const std::string said = body.ok() ? cli::json_line(*body) : body.status().to_string();
    KVSTORE_ASSERT(!said.contains('\x1b'));

    const kvstore::Bytes bytes = "\n" + input;
    const std::string word = cli::shown_text(bytes);
    const auto condition = cli::parse_condition("value(" + word + ") = " + word);
    KVSTORE_ASSERT(condition.ok());
    KVSTORE_ASSERT(cli::bytes_of(*condition, "key") == bytes);
    KVSTORE_ASSERT(boost::json::parse(cli::json_line(*condition)) == *condition);
    const auto operation = cli::parse_operation("put k " + word + " # comment");
    KVSTORE_ASSERT(operation.ok());
    KVSTORE_ASSERT(cli::bytes_of(*operation, "value") == bytes);
    return 0;
}
