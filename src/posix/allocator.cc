#include "posix/allocator.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include <sys/types.h>

// Null unless jemalloc is linked; sanitizer builds and most tests do not link it.
extern "C" [[gnu::weak]] int mallctl(
    const char* name, void* old_value, std::size_t* old_size, void* value, std::size_t size);

namespace kvstore::posix {

void set_free_memory_delay(std::chrono::milliseconds delay) {
    unsigned arena_count = 0;
    std::size_t count_size = sizeof(arena_count);
    if (mallctl == nullptr ||
        mallctl("arenas.narenas", &arena_count, &count_size, /*value=*/nullptr, 0) != 0) {
        return;
    }
    ssize_t delay_ms = delay.count();
    const auto set = [&delay_ms](const std::string& name) {
        static_cast<void>(mallctl(name.c_str(),
                                  /*old_value=*/nullptr,
                                  /*old_size=*/nullptr,
                                  &delay_ms,
                                  sizeof(delay_ms)));
    };
    // The first is for arenas that do not exist yet. Setting those one by one fails harmlessly.
    set("arenas.dirty_decay_ms");
    for (unsigned arena = 0; arena < arena_count; ++arena) {
        set("arena." + std::to_string(arena) + ".dirty_decay_ms");
    }
}

std::optional<env::AllocatorUsage> find_allocator_usage() {
    // Writing the epoch refreshes the statistics.
    std::uint64_t epoch = 1;
    if (mallctl == nullptr ||
        mallctl("epoch", /*old_value=*/nullptr, /*old_size=*/nullptr, &epoch, sizeof(epoch)) != 0) {
        return std::nullopt;
    }
    bool has_failed = false;
    const auto read = [&has_failed](const char* name) {
        std::size_t bytes = 0;
        std::size_t size = sizeof(bytes);
        has_failed = mallctl(name, &bytes, &size, /*value=*/nullptr, 0) != 0 || has_failed;
        return bytes;
    };
    const env::AllocatorUsage usage{.allocated_bytes = read("stats.allocated"),
                                    .active_bytes = read("stats.active"),
                                    .metadata_bytes = read("stats.metadata"),
                                    .resident_bytes = read("stats.resident"),
                                    .mapped_bytes = read("stats.mapped"),
                                    .retained_bytes = read("stats.retained")};
    return has_failed ? std::nullopt : std::optional(usage);
}

}  // namespace kvstore::posix
