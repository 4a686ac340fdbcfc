#include "storage/sorted/internal/rocks_status.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <system_error>

#include "base/reason.h"

namespace kvstore::storage::sorted {
namespace {

constexpr std::array kShortages{EDQUOT, EMFILE, ENFILE, ENOMEM};

Code to_code(const rocksdb::Status& status) {
    if (status.IsCorruption()) {
        return Code::kCorruption;
    }
    if (is_shortage(status)) {
        return Code::kDiskFull;
    }
    if (status.IsIOError()) {
        return Code::kIoError;
    }
    if (status.IsIncomplete() || status.IsBusy() || status.IsTimedOut() || status.IsTryAgain() ||
        status.IsShutdownInProgress()) {
        return Code::kUnavailable;
    }
    return Code::kInternal;
}

}  // namespace

bool is_shortage(const rocksdb::Status& status) {
    if (status.IsNoSpace() || !status.IsIOError()) {
        return status.IsNoSpace();
    }
    // Of an error number RocksDB keeps only the text, at the end.
    const std::string text = status.ToString();
    return std::ranges::any_of(kShortages, [&text](int error) {
        return text.ends_with(std::generic_category().message(error));
    });
}

bool mentions_shortage(std::string_view text) {
    const auto mentions = [text](int error) {
        return text.contains(std::generic_category().message(error));
    };
    return mentions(ENOSPC) || std::ranges::any_of(kShortages, mentions);
}

Status to_status(const rocksdb::Status& status, std::string_view directory) {
    if (status.ok()) {
        return {};
    }
    return recover_reason(Status(to_code(status), status.ToString())).with_context(directory);
}

}  // namespace kvstore::storage::sorted
