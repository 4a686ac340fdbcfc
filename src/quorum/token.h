// A key's place on the ring.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/coding.h"
#include "base/hash.h"

namespace kvstore::quorum {

using Token = std::uint64_t;

[[nodiscard]] inline Token token_of(ByteView key) {
    return murmur3(key);
}

// Which of 2^bits equal pieces of the ring holds the token.
[[nodiscard]] constexpr std::size_t piece_of(Token token, unsigned bits) {
    return bits == 0 ? 0 : token >> (64U - bits);
}

// Both ends belong to it.
struct TokenRange {
    Token first = 0;
    Token last = 0;

    [[nodiscard]] static constexpr TokenRange of_piece(std::size_t piece, unsigned bits) {
        const Token begin = bits == 0 ? 0 : Token{piece} << (64U - bits);
        return {.first = begin, .last = begin | (~Token{0} >> bits)};
    }
    [[nodiscard]] constexpr bool contains(Token token) const {
        return token >= first && token <= last;
    }
    [[nodiscard]] constexpr bool contains(TokenRange inner) const {
        return inner.first <= inner.last && contains(inner.first) && contains(inner.last);
    }
};

// A *place* is a key behind its token, big-endian. Rows are stored in the order of their places.
inline constexpr std::size_t kTokenSize = sizeof(Token);

[[nodiscard]] inline Bytes place_of(Token token, ByteView key = {}) {
    Bytes place;
    place.reserve(kTokenSize + key.size());
    put_big_endian64(place, token);
    place.append(key);
    return place;
}

[[nodiscard]] inline Token token_in(ByteView place) {
    Decoder decoder(place);
    const Token token = decoder.big_endian64();
    KVSTORE_ASSERT(decoder.ok());
    return token;
}

}  // namespace kvstore::quorum
