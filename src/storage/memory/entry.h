// What lies in the arena for one key: varint key size, varint value size, a byte of marks, key,
// value. The key never changes or moves. The value and its size may be overwritten while another
// core reads them (overwrite_counters.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "base/bytes.h"
#include "base/coding.h"

namespace kvstore::storage::memory {

// Set when an entry is written or found, on any core. The other bits belong to the table's owner.
inline constexpr std::uint8_t kUsedMark = 1;

struct Entry {
    ByteView key;
    ByteView value;

    [[nodiscard]] std::size_t size() const { return key.size() + value.size(); }
    // The same entry after an overwrite.
    [[nodiscard]] Entry with_value_size(std::size_t size) const {
        return {.key = key, .value = {value.data(), size}};  // NOLINT(*-data-usage): it has a size
    }

    [[nodiscard]] std::uint8_t marks() const noexcept {
        return marks_byte().load(std::memory_order_relaxed);
    }
    // It may undo a use by another core, which costs a row its second chance and no more.
    void set_marks(std::uint8_t marks) const noexcept {
        marks_byte().store(marks, std::memory_order_relaxed);
    }
    void note_use() const noexcept {
        if ((marks() & kUsedMark) == 0) {
            marks_byte().fetch_or(kUsedMark, std::memory_order_relaxed);
        }
    }

private:
    [[nodiscard]] std::atomic_ref<std::uint8_t> marks_byte() const noexcept {
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the arena is writable
        char* const at = const_cast<char*>(key.data()) - 1;
        return std::atomic_ref<std::uint8_t>(*reinterpret_cast<std::uint8_t*>(at));
    }
};

[[nodiscard]] constexpr std::size_t varint_bytes(std::uint64_t value) noexcept {
    std::size_t bytes = 1;
    while (value >= 0x80) {
        value >>= 7U;
        ++bytes;
    }
    return bytes;
}

[[nodiscard]] constexpr std::size_t entry_bytes(std::size_t key_size,
                                                std::size_t value_size) noexcept {
    return varint_bytes(key_size) + varint_bytes(value_size) + 1 + key_size + value_size;
}

// Writes an entry of entry_bytes() at `to`; its value is `head` followed by `tail`.
inline void write_entry(
    char* to, ByteView key, ByteView head, ByteView tail, std::uint8_t marks) noexcept {
    to = store_varint(to, key.size());
    to = store_varint(to, head.size() + tail.size());
    *to++ = static_cast<char>(marks);
    to = store_bytes(to, key);
    to = store_bytes(to, head);
    store_bytes(to, tail);
}

// ---- bytes that one core may overwrite while another reads them ----
//
// C++ has no atomic memcpy yet (P1478). A plain one between the fences of a sequence lock is right
// on every supported processor. The thread sanitizer gets the slow form that the language defines.

#if defined(__SANITIZE_THREAD__)
inline constexpr bool kCopiesByteByByte = true;
#elif defined(__has_feature)
inline constexpr bool kCopiesByteByByte = __has_feature(thread_sanitizer);
#else
inline constexpr bool kCopiesByteByByte = false;
#endif

[[nodiscard]] inline unsigned char load_shared(const char* at) noexcept {
    return static_cast<unsigned char>(__atomic_load_n(at, __ATOMIC_RELAXED));
}

inline void copy_shared(ByteView shared, Bytes* to) {
    if constexpr (kCopiesByteByByte) {
        to->clear();
        for (const char& byte : shared) {
            to->push_back(static_cast<char>(load_shared(&byte)));
        }
    } else {
        to->assign(shared);
    }
}

[[gnu::always_inline]] inline char* store_shared(char* to, ByteView bytes) noexcept {
    if constexpr (kCopiesByteByByte) {
        for (const char byte : bytes) {
            std::atomic_ref(*to++).store(byte, std::memory_order_relaxed);
        }
        return to;
    }
    return store_bytes(to, bytes);
}

// An entry can change its size if the value's size has a varint of this length before and after.
inline constexpr std::size_t kOneByteSizeMax = 0x7f;
inline constexpr std::size_t kTwoByteSizeMax = 0x3fff;

// Gives the entry of `key` the value `head` followed by `tail`.
// Requires: `key` lies in an entry with room for that, and the varint keeps its length. Above
//           kTwoByteSizeMax, the size stays.
[[gnu::always_inline]] inline void overwrite_value(ByteView key,
                                                   ByteView head,
                                                   ByteView tail) noexcept {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the arena is writable
    char* const marks = const_cast<char*>(key.data()) - 1;
    std::size_t size = head.size() + tail.size();
    if (size > kOneByteSizeMax && size <= kTwoByteSizeMax) {
        std::atomic_ref(marks[-2]).store(static_cast<char>(size | 0x80U),
                                         std::memory_order_relaxed);
        size >>= 7U;
    }
    if (size <= kOneByteSizeMax) {
        std::atomic_ref(marks[-1]).store(static_cast<char>(size), std::memory_order_relaxed);
    }
    store_shared(store_shared(marks + 1 + key.size(), head), tail);
}

// Reads a varint that we wrote ourselves, and moves `at` behind it.
[[nodiscard]] inline std::size_t read_own_varint(const char*& at) noexcept {
    std::size_t value = load_shared(at++);
    if (value < 0x80) [[likely]] {
        return value;
    }
    value &= 0x7fU;
    for (unsigned shift = 7;; shift += 7) {
        const unsigned char byte = load_shared(at++);
        value |= static_cast<std::size_t>(byte & 0x7fU) << shift;
        if (byte < 0x80) {
            return value;
        }
    }
}

[[nodiscard]] inline Entry read_entry(const char* at) noexcept {
    const std::size_t key_size = read_own_varint(at);
    const std::size_t value_size = read_own_varint(at);
    return {.key = {at + 1, key_size}, .value = {at + 1 + key_size, value_size}};
}

}  // namespace kvstore::storage::memory
