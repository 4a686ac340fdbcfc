#include "security/tls_records.h"

#include <gtest/gtest.h>

#include "crypto/testing/test_authority.h"

namespace kvstore::security {
namespace {

TEST(TlsMemoryFile, ReadsBackAndNoticesEveryChangedByte) {
    const TlsMemory memory{
        .generation = 3,
        .cluster = 77,
        .rows_version = 12,
        .stage = {.stage = Stage::kRequired, .try_expires_at_ms = 5},
        .authorities = {.generation = 2, .all = {{.nodes = "n", .clients = "c", .bridge = "b"}}},
        .awaited = {NodeId(3)},
        .keys = {{.id = "i", .nodes = "nk", .clients = "ck"}},
        .claim_key = "k"};
    const Bytes stored = encode_tls_memory(memory);

    EXPECT_EQ(*decode_tls_memory(stored), memory);
    EXPECT_EQ(*decode_tls_memory(encode_tls_memory({})), TlsMemory());
    for (std::size_t at = 0; at < stored.size(); ++at) {
        Bytes changed = stored;
        changed[at] ^= 1;
        EXPECT_FALSE(decode_tls_memory(changed).ok()) << at;
        EXPECT_FALSE(decode_tls_memory(stored.substr(0, at)).ok()) << at;
    }
}

TEST(JoinToken, CarriesItsInvitationAndIsRefusedWhenCutOff) {
    const crypto::testing::TestAuthority authority(1'800'000'000'000);
    const Invitation invitation{.identity = authority.make(crypto::CertificateKind::kNode, "n4"),
                                .authorities = authority.own().certificates};

    const std::string token = encode_join_token(invitation);

    EXPECT_EQ(*decode_join_token(token), invitation);
    EXPECT_EQ(decode_join_token(token.substr(0, 800)).status().code(), Code::kInvalidArgument);
}

}  // namespace
}  // namespace kvstore::security
