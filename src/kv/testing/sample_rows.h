// Rows for the tests of response encoders.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "mvcc/record.h"
#include "mvcc/shard/shard.h"

namespace kvstore::kv::testing {

// Combines empty, escaped, binary and large bytes with the kinds of lifetime and value.
inline std::vector<mvcc::ScanRow> sample_rows() {
    std::vector<mvcc::ScanRow> rows(1);
    for (const Bytes& bytes : {Bytes(), Bytes("a\"\né"), Bytes("\xff"), Bytes(20'000, 'v')}) {
        for (const std::uint64_t lease : {0U, 7U, 4096U}) {
            for (const std::uint64_t expires_at_ms : {0U, 500U, 90'001U}) {
                for (const auto kind : {mvcc::ValueKind::kString, mvcc::ValueKind::kHash}) {
                    const std::uint64_t number = UINT64_MAX >> (rows.size() % 64);
                    rows.push_back({.key = bytes.substr(0, 200),
                                    .value = bytes,
                                    .record = {.value = {},
                                               .kind = kind,
                                               .version = Version(number),
                                               .create_revision = Revision(number / 3),
                                               .mod_revision = Revision(number / 2),
                                               .version_count = rows.size(),
                                               .lease = lease,
                                               .expires_at_ms = expires_at_ms}});
                }
            }
        }
    }
    return rows;
}

}  // namespace kvstore::kv::testing
