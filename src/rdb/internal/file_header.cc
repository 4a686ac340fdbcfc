#include "rdb/internal/file_header.h"

#include <array>
#include <charconv>
#include <optional>
#include <string>

#include "rdb/internal/format.h"

namespace kvstore::rdb {
namespace {

struct OtherFormat {
    std::string_view start;
    std::string_view what;
    std::string_view advice;
};

constexpr auto kOtherFormats = std::to_array<OtherFormat>({
    {"\x1f\x8b", "compressed with gzip", "unpack it with `gunzip` first"},
    {"\x28\xb5\x2f\xfd", "compressed with zstd", "unpack it with `unzstd` first"},
    {"\3757zXZ", "compressed with xz", "unpack it with `unxz` first"},
    {"BZh", "compressed with bzip2", "unpack it with `bunzip2` first"},
    {"PK\x03\x04", "a zip archive", "unpack it with `unzip` first"},
    {"*", "an append-only file (AOF)", kAppendOnlyAdvice},
    {"#TS:", "an append-only file (AOF)", kAppendOnlyAdvice},
    {"file ", "the manifest of append-only files (AOF)", kAppendOnlyAdvice},
});

std::optional<std::uint16_t> version_after(std::string_view magic, ByteView header) {
    if (header.size() != kFileHeaderSize || !header.starts_with(magic)) {
        return std::nullopt;
    }
    std::uint16_t version = 0;
    const char* const end = std::from_chars(&header[magic.size()], header.end(), version).ptr;
    return end == header.end() && version > 0 ? std::optional(version) : std::nullopt;
}

Status too_new(std::uint16_t version, std::uint16_t newest, std::string_view server) {
    return {Code::kUnimplemented,
            "the file has RDB version " + std::to_string(version) +
                ", and the newest supported one is " + std::to_string(newest) + " (" +
                std::string(server) +
                "); use a newer kvstore, or copy the keys with DUMP and RESTORE"};
}

}  // namespace

Result<std::uint16_t> parse_file_header(ByteView header) {
    if (const auto version = version_after("REDIS", header)) {
        if (*version > kVersionRedis88) {
            return too_new(*version, kVersionRedis88, "Redis 8.8");
        }
        return *version;
    }
    if (const auto version = version_after("VALKEY", header); version >= kVersionValkey9) {
        if (*version > kVersionValkey9) {
            return too_new(*version, kVersionValkey9, "Valkey 9.1");
        }
        return *version;
    }
    for (const OtherFormat& format : kOtherFormats) {
        if (header.starts_with(format.start)) {
            return Status(
                Code::kInvalidArgument,
                "the file is " + std::string(format.what) + "; " + std::string(format.advice));
        }
    }
    const std::string what = header.empty() ? "the file is empty"
                                            : "the file does not start with an RDB header, such as "
                                              "REDIS0010 or VALKEY080";
    return Status(Code::kInvalidArgument,
                  what + "; use the dump.rdb that SAVE or `redis-cli --rdb` writes");
}

}  // namespace kvstore::rdb
