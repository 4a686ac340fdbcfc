#include "quorum/token.h"

#include <cstddef>
#include <map>

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore::quorum {
namespace {

// From Python's mmh3: hash64(bytes(255 - 3 * i for i in range(size)), signed=False)[0].
TEST(QuorumToken, IsMurmur3OfUnsignedBytes) {
    const std::map<int, Token> vectors{{0, 0},
                                       {1, 0x47da3778a4e290ec},
                                       {7, 0x8ce55f267568c61c},
                                       {8, 0x8ae92e127a49398c},
                                       {9, 0x748f57c594193b87},
                                       {15, 0xfd88c46ae2733f92},
                                       {16, 0x30c77ef4b0bf40de},
                                       {17, 0x5439e008c144b28b},
                                       {31, 0xb4b21e9406e7d6ea},
                                       {33, 0x1190067b557d5a97}};
    for (const auto& [size, token] : vectors) {
        Bytes key;
        for (int i = 0; i < size; ++i) {
            key.push_back(static_cast<char>(255 - (3 * i)));
        }
        EXPECT_EQ(token_of(key), token) << size;
    }
}

TEST(QuorumToken, PiecesCoverTheRingWithoutGaps) {
    for (unsigned bits = 0; bits <= 8; ++bits) {
        Token next = 0;
        for (std::size_t piece = 0; piece < (1U << bits); ++piece) {
            const auto range = TokenRange::of_piece(piece, bits);
            ASSERT_EQ(range.first, next);
            ASSERT_EQ(piece_of(range.first, bits), piece);
            ASSERT_EQ(piece_of(range.last, bits), piece);
            next = range.last + 1;
        }
        EXPECT_EQ(next, 0U);
    }
}

TEST(QuorumToken, PlacesSortByToken) {
    Random random(1);
    for (int i = 0; i < 1000; ++i) {
        const Token left = random.next();
        const Token right = random.next();
        ASSERT_EQ(place_of(left, "z") < place_of(right, "a"), left < right);
        ASSERT_EQ(token_in(place_of(left, "key")), left);
    }
}

}  // namespace
}  // namespace kvstore::quorum
