// Whatever a `.env` file holds: an address, nothing of ours, or a complaint that names the line.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/log.h"
#include "config/sources.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): libFuzzer's bytes are unsigned
    const kvstore::ByteView input(reinterpret_cast<const char*>(data), size);
    kvstore::set_log_level(kvstore::LogLevel::kError);
    kvstore::config::Config config;
    const kvstore::Status status = kvstore::config::apply_dotenv(config, input, ".env");
    KVSTORE_ASSERT(status.ok() || status.message().starts_with(".env:"));
    // Behind other lines, the same line means the same.
    const std::string before = config.grpc_addr.to_string();
    if (status.ok() && !input.empty() && !input.contains('\0') &&
        static_cast<unsigned char>(input.front()) < 0x80) {
        kvstore::config::Config again;
        const std::string longer = "A=b\r\n" + std::string(input) + "\n# the end\n";
        KVSTORE_ASSERT(kvstore::config::apply_dotenv(again, longer, ".env").ok());
        KVSTORE_ASSERT(again.grpc_addr.to_string() == before);
    }
    return 0;
}
