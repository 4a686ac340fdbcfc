#include "process_counters.h"

#include <cstddef>

#include "sim/give_up.h"

namespace {

constexpr std::size_t kBytesPerWorkUnit = 64;

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): the wrappers have no context
thread_local std::uint64_t work_units = 0;

void count_call(std::size_t bytes = 0) {
    work_units += 1 + (bytes / kBytesPerWorkUnit);
}

}  // namespace

// The linker sends the program's calls here. Changing the list: also change tests/CMakeLists.txt.
// NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp, readability-identifier-naming)
extern "C" {

[[gnu::weak]] int mallctl(
    const char* name, void* old_value, std::size_t* old_size, void* value, std::size_t size);

void* __real_memcpy(void* to, const void* from, std::size_t size);
void* __real_memmove(void* to, const void* from, std::size_t size);
void* __real_memset(void* to, int byte, std::size_t size);
int __real_memcmp(const void* one, const void* other, std::size_t size);
int __real_bcmp(const void* one, const void* other, std::size_t size);
void* __real__Znwm(std::size_t size);

void* __wrap_memcpy(void* to, const void* from, std::size_t size) {
    count_call(size);
    return __real_memcpy(to, from, size);
}

void* __wrap_memmove(void* to, const void* from, std::size_t size) {
    count_call(size);
    return __real_memmove(to, from, size);
}

void* __wrap_memset(void* to, int byte, std::size_t size) {
    count_call(size);
    return __real_memset(to, byte, size);
}

int __wrap_memcmp(const void* one, const void* other, std::size_t size) {
    count_call();
    return __real_memcmp(one, other, size);
}

int __wrap_bcmp(const void* one, const void* other, std::size_t size) {
    count_call();
    return __real_bcmp(one, other, size);
}

// operator new
void* __wrap__Znwm(std::size_t size) {
    count_call();
    return __real__Znwm(size);
}

}  // extern "C"
// NOLINTEND(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp, readability-identifier-naming)

namespace kvstore::storm {
namespace {

void ask_jemalloc(const char* name, void* result, std::size_t* result_size) {
    if (mallctl == nullptr || mallctl(name, result, result_size, /*value=*/nullptr, 0) != 0) {
        give_up("counting memory needs jemalloc 5.3; run ./dev setup");
    }
}

}  // namespace

std::uint64_t work_done() {
    return work_units;
}

void reset_memory_peak() {
    ask_jemalloc("thread.peak.reset", /*result=*/nullptr, /*result_size=*/nullptr);
}

std::uint64_t memory_peak() {
    std::uint64_t bytes = 0;
    std::size_t size = sizeof(bytes);
    ask_jemalloc("thread.peak.read", &bytes, &size);
    return bytes;
}

}  // namespace kvstore::storm
