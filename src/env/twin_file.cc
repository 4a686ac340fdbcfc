#include "env/twin_file.h"

#include <utility>

namespace kvstore::env {
namespace {

struct Copy {
    Bytes content;
    std::uint64_t generation = 0;
};

// Errors: kNotFound: there is none; the judge's.
async::Task<Result<Copy>> read_copy(Disk* disk,
                                    std::string path,
                                    std::uint64_t size_max,
                                    JudgeCopy judge) {
    KVSTORE_CO_TRY(const bool exists, co_await disk->exists(path));
    if (!exists) {
        co_return Status(Code::kNotFound, path + " is missing");
    }
    Copy copy;
    KVSTORE_CO_TRY(copy.content, co_await read_file(disk, path, size_max));
    const Result<std::uint64_t> generation = judge(copy.content);
    if (!generation.ok()) {
        co_return generation.status().with_context(path);
    }
    copy.generation = *generation;
    co_return copy;
}

}  // namespace

std::string twin_name(const std::string& name) {
    return name + "-copy";
}

async::Task<Result<std::optional<TwinFile>>> read_twin_file(Disk* disk,
                                                            std::string name,
                                                            std::uint64_t size_max,
                                                            JudgeCopy judge) {
    auto first = co_await read_copy(disk, name, size_max, judge);
    auto second = co_await read_copy(disk, twin_name(name), size_max, judge);
    if (!first.ok() && !second.ok()) {
        if (first.status().code() != Code::kNotFound) {
            const std::string also = "; " + std::string(second.status().message());
            co_return first.status().with_message(std::string(first.status().message()) + also);
        }
        if (second.status().code() != Code::kNotFound) {
            co_return second.status();
        }
        co_return std::optional<TwinFile>();
    }
    TwinFile file;
    const bool is_first_newest =
        first.ok() && (!second.ok() || first->generation >= second->generation);
    file.repair = first.ok() ? second.status() : first.status();
    if (first.ok() && second.ok() && first->generation != second->generation) {
        const std::string older = is_first_newest ? twin_name(name) : name;
        file.repair = Status(Code::kConflict, older + " is older than its other copy");
    }
    file.content = std::move(is_first_newest ? first->content : second->content);
    co_return std::optional<TwinFile>(std::move(file));
}

async::Task<Status> write_twin_file(Disk* disk, std::string name, Bytes content) {
    KVSTORE_CO_TRY_OK(co_await write_file_atomically(disk, twin_name(name), content));
    co_return co_await write_file_atomically(disk, std::move(name), std::move(content));
}

}  // namespace kvstore::env
