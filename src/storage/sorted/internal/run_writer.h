// Writes rows in rising order into files that the database then takes in together.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/sst_file_writer.h>

#include "storage/sorted/internal/database.h"

namespace kvstore::storage::sorted {

// Of files that are not ingested yet. Those that a crash leaves are removed at the next start.
inline constexpr std::string_view kUningestedSuffix = ".cut";

// Lifetime  Within its database. ingest() or discard() before destruction.
// Runs on   One thread at a time, and every call blocks.
// Errors    kDiskFull, kIoError, kCorruption; only discard() may follow.
class RunWriter {
public:
    // `name` differs from that of every other writer of the database.
    RunWriter(Database& database, std::string name, std::uint64_t file_bytes);

    Status put(std::uint8_t prefix, ByteView key, ByteView value);
    Status erase(std::uint8_t prefix, ByteView key);
    // The next row begins a new file.
    Status end_file();
    // Does nothing without rows.
    Status ingest();
    void discard();

private:
    Status begin_row(std::uint8_t prefix, ByteView key);
    [[nodiscard]] std::string path_of(std::size_t number) const;

    Database& database_;
    std::string name_;
    std::uint64_t file_bytes_;
    std::unique_ptr<rocksdb::SstFileWriter> open_;
    std::vector<rocksdb::ExternalSstFileInfo> finished_;
    Bytes key_;
};

}  // namespace kvstore::storage::sorted
