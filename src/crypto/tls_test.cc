#include "crypto/tls.h"

#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "crypto/certificate.h"
#include "crypto/testing/test_authority.h"

namespace kvstore::crypto {
namespace {

using ::testing::HasSubstr;
using testing::kDayMs;
using testing::TestAuthority;

constexpr std::uint64_t kTlsNowMs = 1'800'000'000'000;

struct TlsEnd {
    TlsStream stream;
    Bytes plain{};
    Bytes wire{};
    Status outcome{};

    // One byte at a time.
    void take_from(TlsEnd& other) {
        for (const char byte : std::exchange(other.wire, {})) {
            if (outcome.ok()) {
                outcome = stream.receive(ByteView(&byte, 1), plain, wire);
            }
        }
    }
};

// Two ends behind their handshake.
struct TlsPair {
    TlsPair(const TlsContext& calling,
            const TlsContext& accepting,
            const std::string& host = "n1",
            std::uint64_t server_now_ms = kTlsNowMs)
        : client{.stream = TlsStream(calling, {.now_ms = kTlsNowMs, .host = host})},
          server{.stream = TlsStream(accepting, {.now_ms = server_now_ms})} {
        client.outcome = client.stream.receive({}, client.plain, client.wire);
        exchange();
    }
    void exchange() {
        while (!client.wire.empty() || !server.wire.empty()) {
            server.take_from(client);
            client.take_from(server);
        }
    }

    TlsEnd client;
    TlsEnd server;
};

class TlsStreams : public ::testing::Test {
protected:
    const TestAuthority authority_{kTlsNowMs};
    const Identity node_ = authority_.make(CertificateKind::kNode, "n1");
    const Identity ada_ = authority_.make(CertificateKind::kUser, "ada");
    const std::shared_ptr<const TlsContext> server_ = authority_.context(Counterpart::kUser, node_);
    const std::shared_ptr<const TlsContext> client_ = authority_.context(Counterpart::kServer);
};

TEST_F(TlsStreams, CarryDataThatComeOneByteAtATimeAndEndEachDirectionAlone) {
    TlsPair pair(*client_, *server_);
    const Bytes question(20'000, 'q');

    ASSERT_TRUE(pair.client.stream.send(question, pair.client.wire).ok());
    pair.client.stream.end(pair.client.wire);
    EXPECT_EQ(pair.client.wire.find("qqqq"), Bytes::npos);
    pair.exchange();
    ASSERT_TRUE(pair.server.stream.send("answer", pair.server.wire).ok());
    pair.exchange();

    EXPECT_EQ(pair.server.plain, question);
    EXPECT_TRUE(pair.server.stream.has_peer_ended());
    EXPECT_EQ(pair.client.plain, "answer");
    EXPECT_FALSE(pair.server.stream.peer_certificate().has_value());
}

TEST_F(TlsStreams, NoticeAChangedByte) {
    TlsPair pair(*client_, *server_);

    ASSERT_TRUE(pair.client.stream.send("pay 10", pair.client.wire).ok());
    pair.client.wire[8] ^= 1;
    pair.exchange();

    EXPECT_EQ(pair.server.outcome.code(), Code::kUnavailable);
    EXPECT_EQ(pair.server.plain, "");
}

TEST_F(TlsStreams, TellWhoseCertificateTheClientShowed) {
    const TlsPair pair(*authority_.context(Counterpart::kServer, ada_), *server_);

    const CertificateFacts shown = pair.server.stream.peer_certificate().value();

    EXPECT_EQ(shown.name, "ada");
    EXPECT_EQ(shown.expires_at_ms, kTlsNowMs + kDayMs);
    EXPECT_EQ(shown.fingerprint, describe_certificates(ada_.certificates).at(0).fingerprint);
}

TEST_F(TlsStreams, CheckTheHostThatWasCalled) {
    EXPECT_TRUE(TlsPair(*client_, *server_, "127.0.0.1").client.stream.is_established());
    EXPECT_THAT(TlsPair(*client_, *server_, "n2").client.outcome.to_string(),
                HasSubstr("mismatch"));
    EXPECT_THAT(TlsPair(*client_, *server_, "127.0.0.2").client.outcome.to_string(),
                HasSubstr("mismatch"));
}

TEST_F(TlsStreams, RefuseClientsWithExpiredForeignOrNodeCertificates) {
    const auto refusal = [this](const Identity& shown, std::uint64_t now_ms) {
        const TlsPair pair(
            *authority_.context(Counterpart::kServer, shown), *server_, "n1", now_ms);
        EXPECT_FALSE(pair.server.stream.is_established());
        EXPECT_EQ(pair.client.outcome.code(), Code::kUnauthenticated);
        return pair.server.outcome.to_string();
    };
    const Identity foreign = TestAuthority(kTlsNowMs, "other").make(CertificateKind::kUser, "ada");

    EXPECT_THAT(refusal(ada_, kTlsNowMs + (2 * kDayMs)), HasSubstr("expired"));
    EXPECT_THAT(refusal(foreign, kTlsNowMs), HasSubstr("issuer"));
    EXPECT_THAT(refusal(node_, kTlsNowMs), HasSubstr("is a node certificate"));
}

TEST_F(TlsStreams, TakeOnlyNodesForNodes) {
    const auto peer = authority_.context(Counterpart::kNode, node_);

    EXPECT_EQ(TlsPair(*peer, *peer, "anywhere").server.stream.peer_certificate().value().node,
              "n1");
    EXPECT_THAT(
        TlsPair(*authority_.context(Counterpart::kServer, ada_), *peer).server.outcome.to_string(),
        HasSubstr("not a node certificate"));
    EXPECT_FALSE(TlsPair(*client_, *peer).server.stream.is_established());
}

TEST_F(TlsStreams, TakeCertificateFilesAsEditorsSaveThem) {
    std::string saved = "\xef\xbb\xbf";
    for (const char c : node_.certificates + node_.key) {
        saved += c == '\n' ? std::string("\r\n") : std::string(1, c);
    }

    EXPECT_EQ(*read_certificates(saved), node_.certificates);
    EXPECT_EQ(*read_private_key(saved), node_.key);
}

TEST_F(TlsStreams, SayWhatAWrongFileIs) {
    const auto said = [](const auto& result) {
        return result.status().to_string();
    };

    EXPECT_THAT(said(read_certificates("")), HasSubstr("empty"));
    EXPECT_THAT(said(read_certificates(pem_to_der(node_.certificates).at(0))), HasSubstr("DER"));
    EXPECT_THAT(said(read_certificates(node_.key)), HasSubstr("swapped"));
    EXPECT_THAT(said(read_private_key(node_.certificates)), HasSubstr("swapped"));
    EXPECT_THAT(said(read_certificates(ada_.certificates + node_.certificates.substr(0, 300))),
                HasSubstr("truncated"));
    EXPECT_THAT(said(read_private_key(node_.key.substr(0, 100))), HasSubstr("truncated"));
    EXPECT_THAT(said(public_key_of(node_.certificates)), HasSubstr("cannot be read"));
    EXPECT_THAT(check_node_chain(node_.key, authority_.own().certificates, kTlsNowMs).message(),
                HasSubstr("no certificate"));
    EXPECT_FALSE(check_key_matches({.certificates = node_.certificates, .key = ada_.key}).ok());
}

TEST_F(TlsStreams, NeedTheKeyOfTheirCertificate) {
    const auto context =
        TlsContext::make({.counterpart = Counterpart::kUser,
                          .identity = {.certificates = node_.certificates, .key = ada_.key},
                          .authorities = authority_.own().certificates});

    EXPECT_THAT(context.status().message(), HasSubstr("key"));
}

TEST_F(TlsStreams, SayThatAServerAnswersInPlainText) {
    TlsStream client(*client_, {.now_ms = kTlsNowMs, .host = "n1"});
    Bytes plain;
    Bytes wire;
    ASSERT_TRUE(client.receive({}, plain, wire).ok());

    const Status outcome = client.receive("HTTP/1.1 400 Bad Request\r\n\r\n", plain, wire);

    EXPECT_THAT(outcome.message(), HasSubstr("does not speak TLS"));
}

TEST_F(TlsStreams, GetNoCertificateFromAnExpiredAuthorityOrForABadOrder) {
    const std::string public_key = *public_key_of(ada_.key);
    const auto refusal = [this](std::string name, ByteView key, std::uint64_t now_ms) {
        const CertificateOrder order{
            .name = std::move(name), .now_ms = now_ms, .lifetime_ms = kDayMs};
        return issue_certificate(order, key, authority_.own()).status().to_string();
    };

    EXPECT_THAT(refusal("ada", public_key, kTlsNowMs + (101 * kDayMs)), HasSubstr("CA expired"));
    EXPECT_THAT(refusal("ada", "not a key", kTlsNowMs), HasSubstr("not a PEM key"));
    for (const std::string& name : {std::string(), std::string(65, 'a'), std::string("a\nb")}) {
        EXPECT_THAT(refusal(name, public_key, kTlsNowMs), HasSubstr("1 to 64 bytes"));
    }
}

TEST_F(TlsStreams, GetNoCertificateWithNamesThatCouldSmuggleOthersIn) {
    const auto is_made = [this](std::string name, std::string host) {
        const CertificateOrder order{.kind = CertificateKind::kNode,
                                     .name = std::move(name),
                                     .hosts = {std::move(host)},
                                     .now_ms = kTlsNowMs,
                                     .lifetime_ms = kDayMs};
        return make_identity(order, &authority_.own()).ok();
    };

    EXPECT_TRUE(is_made("n1", "::1"));
    EXPECT_FALSE(is_made("n1,DNS:bank", "a"));
    EXPECT_FALSE(is_made("n1", "a,URI:kvstore://node/n2"));
    EXPECT_FALSE(is_made("n1", "a:8080"));
    EXPECT_FALSE(make_identity({.name = "eve", .now_ms = kTlsNowMs}, &ada_).ok());
}

}  // namespace
}  // namespace kvstore::crypto
