#include "cli/redis/key_summary.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <variant>

#include "base/hash.h"
#include "cli/redis/expiry_shift.h"
#include "rdb/payload_reader.h"

namespace kvstore::cli::redis {
namespace {

std::uint64_t hash_number(std::uint64_t number, std::uint64_t seed) {
    return mix64(mix64(seed + 1) ^ number);
}

std::uint64_t hash_id(rdb::StreamId id, std::uint64_t seed) {
    return hash_number(id.sequence, hash_number(id.ms, seed));
}

// Servers differ in the cached count in the header, and in when they change to the dense form.
// Returns: one byte for each register; nullopt: `value` is not a HyperLogLog.
std::optional<Bytes> registers_of(ByteView value) {
    constexpr std::size_t kHeaderSize = 16;
    constexpr std::size_t kRegisterCount = 16384;
    constexpr std::size_t kRegisterBits = 6;
    if (value.size() <= kHeaderSize || !value.starts_with("HYLL")) {
        return std::nullopt;
    }
    const ByteView body = value.substr(kHeaderSize);
    const auto byte_at = [body](std::size_t at) -> unsigned {
        return at < body.size() ? static_cast<unsigned char>(body[at]) : 0;
    };
    Bytes registers;
    if (value[4] == 0 && body.size() == kRegisterCount * kRegisterBits / 8) {
        for (std::size_t bit = 0; registers.size() < kRegisterCount; bit += kRegisterBits) {
            const unsigned two_bytes = byte_at(bit / 8) | (byte_at((bit / 8) + 1) << 8U);
            registers.push_back(static_cast<char>((two_bytes >> (bit % 8)) & 0x3fU));
        }
    }
    // Sparse: 00 and 6 bits, or 01 and 14 bits, count zeros; 1, 5 bits and 2 bits repeat a value.
    for (std::size_t at = 0;
         value[4] == 1 && at < body.size() && registers.size() <= kRegisterCount;
         ++at) {
        if (const unsigned code = byte_at(at); code >= 0x80) {
            registers.append((code & 3U) + 1, static_cast<char>(((code >> 2U) & 0x1fU) + 1));
        } else {
            registers.append((code < 0x40 ? code : ((code & 0x3fU) << 8U) | byte_at(++at)) + 1,
                             '\0');
        }
    }
    return registers.size() == kRegisterCount ? std::optional(registers) : std::nullopt;
}

}  // namespace

void KeySummary::add(const rdb::Item& item) {
    if (const auto* const element = std::get_if<rdb::Element>(&item)) {
        add_element(*element);
    } else if (const auto* const entry = std::get_if<rdb::StreamEntry>(&item)) {
        ordered_ = hash_id(entry->id, ordered_);
        entry_ids_.push_back(entry->id);
    } else if (const auto* const info = std::get_if<rdb::StreamInfo>(&item)) {
        has_lasting_content_ = true;
        ordered_ = hash_id(info->last_id, ordered_);
    } else if (const auto* const group = std::get_if<rdb::Group>(&item)) {
        group_ = hash64(group->name);
        unordered_ += hash_id(group->last_delivered_id, group_);
    } else if (const auto* const pending = std::get_if<rdb::PendingEntry>(&item);
               pending != nullptr && std::ranges::binary_search(entry_ids_, pending->id)) {
        unordered_ += hash64(pending->consumer, hash_id(pending->id, group_));
    }
}

void KeySummary::add_element(const rdb::Element& element) {
    has_lasting_content_ = has_lasting_content_ || !element.expires_at_ms;
    if (type_ == rdb::Type::kString) {
        const std::optional<Bytes> registers = registers_of(element.value);
        ordered_ = registers ? hash64(*registers, 1) : hash64(element.value);
    } else if (type_ == rdb::Type::kList || type_ == rdb::Type::kStream) {
        ordered_ = hash64(element.value, hash64(element.name, ordered_));
    } else {
        // Adding 0 turns -0 into 0, as kvstore does.
        const auto score = std::bit_cast<std::uint64_t>(element.score + 0.0);
        const std::uint64_t hash = hash_number(score, hash64(element.value, hash64(element.name)));
        if (element.expires_at_ms) {
            expiring_fields_.emplace_back(comparable_time(*element.expires_at_ms), hash);
        } else {
            unordered_ += hash;
        }
    }
}

bool KeySummary::is_gone(std::int64_t gone_by_ms) const {
    const auto lasts = [gone_by_ms](const auto& field) {
        return field.first > gone_by_ms;
    };
    return (expires_at_ms && *expires_at_ms <= gone_by_ms) ||
           (!has_lasting_content_ && std::ranges::none_of(expiring_fields_, lasts));
}

std::uint64_t KeySummary::content(std::int64_t gone_by_ms) const {
    std::uint64_t sum = unordered_;
    for (const auto& [time_ms, hash] : expiring_fields_) {
        sum += time_ms > gone_by_ms ? hash_number(static_cast<std::uint64_t>(time_ms), hash) : 0;
    }
    return hash_number(sum, ordered_);
}

std::string_view KeySummary::compare(const KeySummary& target, Tolerance tolerance) const {
    if (is_gone(tolerance.gone_by_ms) && target.is_gone(tolerance.gone_by_ms)) {
        return {};
    }
    if (!type_ || !target.type_) {
        return type_ ? "is missing on the target" : "is only on the target";
    }
    if (type_ != target.type_) {
        return "has another type";
    }
    if (content(tolerance.gone_by_ms) != target.content(tolerance.gone_by_ms)) {
        return "has other content";
    }
    const bool has_same_expiry =
        expires_at_ms && target.expires_at_ms
            ? std::abs(comparable_time(*expires_at_ms) - comparable_time(*target.expires_at_ms)) <=
                  tolerance.expiry_ms
            : expires_at_ms == target.expires_at_ms;
    return has_same_expiry ? std::string_view() : kOtherExpiry;
}

Result<KeySummary> summarize_payload(ByteView payload) {
    KVSTORE_TRY(rdb::PayloadReader reader, rdb::PayloadReader::open(payload));
    return summarize(reader, reader.type());
}

}  // namespace kvstore::cli::redis
