#include "storage/sorted/internal/rocks_logger.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <string_view>

#include "base/log.h"
#include "storage/sorted/internal/rocks_status.h"

namespace kvstore::storage::sorted {
namespace {

constexpr std::size_t kLineMax = 1024;

}  // namespace

void RocksLogger::Logv(const char* format, std::va_list arguments) {
    Logv(rocksdb::InfoLogLevel::INFO_LEVEL, format, arguments);
}

void RocksLogger::Logv(rocksdb::InfoLogLevel level, const char* format, std::va_list arguments) {
    if (level < rocksdb::InfoLogLevel::WARN_LEVEL || level >= rocksdb::InfoLogLevel::HEADER_LEVEL) {
        return;
    }
    std::array<char, kLineMax> line{};
    const int written = std::vsnprintf(line.data(), line.size(), format, arguments);
    if (written < 0) {
        return;
    }
    const std::size_t size = std::min(static_cast<std::size_t>(written), line.size() - 1);
    std::string_view text(line.data(), size);
    while (text.ends_with('\n')) {
        text.remove_suffix(1);
    }
    if (mentions_shortage(text)) {
        return;  // it would come with each try; DatabaseEvents says it once
    }
    if (text.contains("opened without unique ID") || text.contains("Tail prefetch size")) {
        return;  // true of every ingested file, and nothing to act on
    }
    if (text.contains("epoch numbers are inferred")) {
        return;  // RocksDB 7.8 wrote the manifest
    }
    if (text.contains("File Deletions ")) {
        return;  // both children of a split link the files at the same time
    }
    if (text.contains("options are not stored")) {
        return;  // see RocksEnv
    }
    const LogLevel ours =
        level == rocksdb::InfoLogLevel::WARN_LEVEL ? LogLevel::kWarning : LogLevel::kError;
    log(ours, "rocksdb", {{"directory", directory_}, {"text", text}});
}

}  // namespace kvstore::storage::sorted
