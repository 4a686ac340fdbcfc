#include "storage/sorted/internal/stored_state.h"

#include <bitset>
#include <span>

#include "base/coding.h"
#include "base/reason.h"

namespace kvstore::storage::sorted {
namespace {

constexpr std::uint8_t kFormatVersion = 2;

using PrefixSet = std::bitset<256>;

PrefixSet used_prefixes(const StoredState& state) {
    PrefixSet used;
    used.set(kStatePrefix);
    for (const std::uint8_t prefix : state.prefixes) {
        used.set(prefix);
    }
    for (const std::uint8_t prefix : state.dead) {
        used.set(prefix);
    }
    return used;
}

}  // namespace

std::optional<std::uint8_t> StoredState::find_free_prefix() const {
    const PrefixSet used = used_prefixes(*this);
    for (std::size_t prefix = 0; prefix < used.size(); ++prefix) {
        if (!used.test(prefix)) {
            return static_cast<std::uint8_t>(prefix);
        }
    }
    return std::nullopt;
}

Bytes StoredState::encode() const {
    Bytes stored;
    stored.push_back(static_cast<char>(has_lookups ? kFormatVersion : 1));
    put_fixed(stored, applied.value());
    for (const std::uint8_t prefix :
         std::span(prefixes).first(kTableCount - (has_lookups ? 0 : 1))) {
        stored.push_back(static_cast<char>(prefix));
    }
    for (const std::uint8_t prefix : dead) {
        stored.push_back(static_cast<char>(prefix));
    }
    return stored;
}

Result<StoredState> StoredState::decode(ByteView stored) {
    Decoder decoder(stored);
    StoredState state;
    const auto version = decoder.fixed<std::uint8_t>();
    state.applied = Index(decoder.fixed<std::uint64_t>());
    state.has_lookups = version == kFormatVersion;
    state.prefixes.back() = kStatePrefix;
    for (std::uint8_t& prefix :
         std::span(state.prefixes).first(kTableCount - (state.has_lookups ? 0 : 1))) {
        prefix = decoder.fixed<std::uint8_t>();
    }
    if (!decoder.ok()) {
        return Status(Code::kCorruption, "the engine's state record is truncated");
    }
    if (version == 0 || version > kFormatVersion) {
        return Status(Code::kCorruption,
                      "the engine's state record has format " + std::to_string(version) +
                          ", this program reads " + std::to_string(kFormatVersion))
            .with_reason(version > kFormatVersion ? Reason::kNewerFormat : Reason::kNone);
    }
    while (!decoder.at_end()) {
        state.dead.push_back(decoder.fixed<std::uint8_t>());
    }
    if (!state.has_lookups) {
        const std::optional<std::uint8_t> free = state.find_free_prefix();
        if (!free) {
            return Status(Code::kUnavailable,
                          "too many cleared tables await removal; run the previous version of "
                          "kvstore until it has removed them");
        }
        state.prefixes.back() = *free;
    }
    // Every prefix stands for one thing.
    if (used_prefixes(state).count() != 1 + state.prefixes.size() + state.dead.size()) {
        return Status(Code::kCorruption, "the engine's state record uses a prefix twice");
    }
    return state;
}

}  // namespace kvstore::storage::sorted
