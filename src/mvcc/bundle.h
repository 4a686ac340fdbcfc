// A bundle is several small commands in one log entry. It exists from level 3 on.
//
// Each command keeps its own revision, history entry and outcome. Only the cost of the entry is
// shared: Raft, the write-ahead log and the checksum (docs/adr/0048-bundles-and-runs.md).
//
//     1 byte   0x83
//     2 bytes  the number of commands, little-endian; at least 1
//     then items, of which the last is a command:
//
//     0xff, 8 bytes    the stamp of the single operations that follow
//     0x00, bytes      an encoded command, behind its length
//     operation        a command of this one operation (command.cc); its kind is neither byte
//
// Changing this layout: with another first byte, at a new level.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/coding.h"
#include "base/hlc.h"
#include "base/level.h"
#include "mvcc/command.h"
#include "storage/engine.h"

namespace kvstore::mvcc {

inline constexpr Level kBundleLevel{3};
inline constexpr char kBundleTag = '\x83';
inline constexpr std::size_t kBundleHeadBytes = 3;

[[nodiscard]] inline bool is_bundle(ByteView encoded) {
    return encoded.size() >= kBundleHeadBytes && encoded.front() == kBundleTag;
}
// 1 for anything but a bundle.
[[nodiscard]] inline std::size_t command_count(ByteView encoded) {
    return is_bundle(encoded) ? load_fixed<std::uint16_t>(&encoded[1]) : 1;
}

// The engine cannot commit in the middle of an entry. A bundle therefore takes only operations on
// one key that write no more than they carry.
[[nodiscard]] constexpr bool may_be_bundled(const Operation& operation) noexcept {
    const OperationTraits& traits = traits_of(operation.kind);
    return traits.target == Target::kKey && traits.growth != Growth::kValue &&
           operation.kind != OperationKind::kSetExpiry && operation.kind != OperationKind::kEdit &&
           is_for_clients(operation);
}
// Also false for the steps of a transaction, which a new leader looks for in its log.
[[nodiscard]] bool may_be_bundled(const Command& command) noexcept;

// Writes a bundle into memory that the caller provides.
class BundleWriter {
public:
    // What an item needs beyond encoded_bytes_max() of its operation, or the size of its command.
    static constexpr std::size_t kItemOverhead = 1 + kVarintBytesMax;

    explicit BundleWriter(char* to) : begin_(to), end_(to + kBundleHeadBytes) {}

    // Requires of these: there is room, and it may be bundled.
    void add(Version stamp, const Operation& operation) { add(stamp, {&operation, 1}); }
    void add(Version stamp, std::span<const Operation> operations);  // each is a command
    void add(ByteView command);

    [[nodiscard]] std::size_t size() const { return static_cast<std::size_t>(end_ - begin_); }
    [[nodiscard]] std::size_t count() const { return count_; }
    // More commands may be added afterwards. Requires: count() is from 1 to 65,535.
    ByteView finish();

private:
    char* begin_;
    char* end_;
    std::size_t count_ = 0;
    std::optional<std::uint64_t> stamp_ms_;  // of the last stamp written
};

struct BundledCommand {
    ByteView encoded;  // empty: it is `operation`
    Version stamp;
    Operation operation;

    // As mvcc::first_key().
    [[nodiscard]] ByteView first_key() const {
        return encoded.empty() ? operation.key : mvcc::first_key(encoded);
    }
};

// Consecutive plain puts with one stamp.
struct PlainPuts {
    Version stamp;
    std::array<ByteView, storage::kRunKeysMax> keys;
    std::array<ByteView, storage::kRunKeysMax> values;
};

// A position in a bundle. It views the bundle's bytes, and may be copied.
class BundleReader {
public:
    // Requires: is_bundle(encoded).
    explicit BundleReader(ByteView encoded)
        : rest_(encoded.substr(kBundleHeadBytes)), left_(command_count(encoded)) {}

    [[nodiscard]] std::size_t left() const { return left_; }
    // Reads the next `to.size()` commands. Requires: so many are left, and `to` is not empty.
    // Returns: false if the bundle is malformed. Bytes behind its last command count as that.
    [[nodiscard]] bool read(std::span<BundledCommand> to);
    // A faster read() of as many plain puts as come next, up to `count_max`.
    // Requires: so many commands are left, and fit `to`. Returns: their number, which may be 0.
    [[nodiscard]] std::size_t read_puts(PlainPuts& to, std::size_t count_max);
    // Copies the unread bytes to `*bytes`, and views those from now on.
    void move_to(Bytes* bytes) { rest_ = bytes->assign(rest_); }

private:
    const char* read_item(ByteView rest, BundledCommand& to);

    ByteView rest_;
    std::size_t left_;
    Version stamp_;
};

// The keys of kCurrent that the next `count_max` commands read. It skips what is malformed.
void collect_keys(BundleReader reader, std::size_t count_max, std::vector<Bytes>& keys);

}  // namespace kvstore::mvcc
