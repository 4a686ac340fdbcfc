// Whole nodes on an encrypted simulated disk, with power cuts in the work on their keys.
#include "server/encryption/encryption.h"

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "base/log.h"
#include "http/testing/http_fixture.h"
#include "server/node/node.h"
#include "sim/world.h"

namespace kvstore::server {
namespace {

// The file "a" holds the key aaaa....
Result<Bytes> key_named_as_its_file(const std::string& path) {
    return Bytes(2 * crypto::kSecretKeySize, path.front());
}

async::Task<Status> enable_offline(Encryption* encryption) {
    auto locked = co_await lock_data_directory(&encryption->env().disk);
    KVSTORE_CO_TRY(auto directory, std::move(locked));
    co_return co_await encryption->enable(&directory);
}

class EncryptedNode {
public:
    explicit EncryptedNode(std::uint64_t seed) : world(seed), host(world.add_host("n1")) {
        set_log_level(LogLevel::kOff);
    }
    EncryptedNode(const EncryptedNode&) = delete;
    EncryptedNode& operator=(const EncryptedNode&) = delete;
    ~EncryptedNode() {
        cut_power();
        set_log_level(log_level_before_);
    }

    void use_key(std::string key, std::string previous = {}) {
        const EncryptionOptions options{.key = std::move(key),
                                        .previous_key = std::move(previous),
                                        .access = {.read_secret = key_named_as_its_file}};
        encryption = &host.own(*Encryption::make(host.env(), options));
    }

    Status start() {
        NodeOptions config;
        config.alone = true;
        config.host.wal.segment_bytes = 64U << 10U;
        config.encryption = encryption;
        env::Env* const env = encryption != nullptr ? &encryption->env() : &host.env();
        auto started = world.try_block_on(host, Node::start(env, config, [] {}));
        if (!started) {
            return {Code::kUnavailable, "the power was cut"};
        }
        KVSTORE_TRY(node_, *std::move(started));
        return {};
    }

    void cut_power() {
        host.crash_at_change(0);
        if (host.is_up()) {
            world.crash(host, sim::CrashKind::kPowerLoss);
        }
        if (node_ != nullptr) {
            sim::bury(std::move(node_));
        }
        encryption = nullptr;
        world.restart(host);
    }

    std::string redis(const std::string& command) {
        return http::testing::RawClient::connect(host, node_->addresses().resp)
            ->ask(command + "\r\n");
    }

    // One value in the engine's files, and one in the log.
    void fill() {
        ASSERT_TRUE(start().ok());
        ASSERT_EQ(redis("SET saved telltale"), "+OK\r\n");
        ASSERT_EQ(redis("SAVE"), "+OK\r\n");
        ASSERT_EQ(redis("SET logged telltale"), "+OK\r\n");
    }

    void expect_filled_and_sealed(std::uint64_t cut) {
        const Status started = start();
        ASSERT_TRUE(started.ok()) << "cut " << cut << ": " << started.to_string();
        EXPECT_EQ(redis("MGET saved logged"), "*2\r\n$8\r\ntelltale\r\n$8\r\ntelltale\r\n") << cut;
        for (const std::string& path : host.files()) {
            EXPECT_EQ(host.durable_content(path)->find("telltale"), Bytes::npos) << path;
        }
    }

    sim::World world;
    sim::Host& host;
    Encryption* encryption = nullptr;

private:
    LogLevel log_level_before_ = log_level();
    std::unique_ptr<Node> node_;
};

TEST(EncryptionCrash, EnablingGoesOnAfterAPowerCutAtAnyChange) {
    bool is_done = false;
    for (std::uint64_t cut = 1; !is_done; ++cut) {
        EncryptedNode node(cut);
        node.fill();
        node.cut_power();
        node.use_key("file:a");
        node.host.crash_at_change(cut);
        is_done = node.world.try_block_on(node.host, enable_offline(node.encryption)).has_value();
        node.cut_power();
        // A node that starts in between either refuses, or finds everything.
        if (cut % 2 == 0) {
            node.use_key("file:a");
        }
        if (const Status started = node.start(); started.ok()) {
            EXPECT_EQ(node.redis("EXISTS saved logged"), ":2\r\n") << cut;
        } else {
            EXPECT_EQ(started.code(), Code::kInvalidArgument) << cut << started.to_string();
        }
        node.cut_power();
        node.use_key("file:a");
        const Status enabled = node.world.block_on(node.host, enable_offline(node.encryption));
        ASSERT_TRUE(enabled.ok()) << "cut " << cut << ": " << enabled.to_string();
        node.cut_power();
        node.use_key("file:a");
        node.expect_filled_and_sealed(cut);
    }
}

TEST(EncryptionCrash, ARotationEndsByItselfAfterAPowerCutAtAnyChange) {
    bool is_done = false;
    for (std::uint64_t cut = 1; !is_done; ++cut) {
        EncryptedNode node(cut);
        const auto has_ended = [&node] {
            return !node.host.is_up() || !node.encryption->status().is_rotating;
        };
        node.use_key("file:a");
        node.fill();
        node.host.crash_at_change(cut);
        const auto begun = node.world.try_block_on(node.host, node.encryption->rotate());
        ASSERT_TRUE(node.world.run_until(has_ended));
        is_done = node.host.is_up();
        node.cut_power();
        node.use_key("file:a");
        ASSERT_TRUE(node.start().ok()) << cut;
        ASSERT_TRUE(node.world.run_until(has_ended)) << cut;
        EXPECT_TRUE(!begun || node.encryption->status().epoch == 2) << cut;
        node.cut_power();
        node.use_key("file:a");
        node.expect_filled_and_sealed(cut);
    }
}

TEST(EncryptionCrash, AFirstStartAndAChangeOfTheKeyOutlastAPowerCut) {
    for (std::uint64_t cut = 1; cut <= 36; ++cut) {
        EncryptedNode node(cut);
        node.use_key("file:a");
        node.host.crash_at_change(cut);
        static_cast<void>(node.start());
        node.cut_power();
        node.use_key("file:a");
        node.fill();
        for (const std::uint64_t change : {cut, std::uint64_t{0}}) {
            node.cut_power();
            node.use_key("file:b", "file:a");
            node.host.crash_at_change(change);
            EXPECT_TRUE(node.start().ok() || !node.host.is_up()) << cut;
        }
        node.cut_power();
        node.use_key("file:b");
        node.expect_filled_and_sealed(cut);
    }
}

TEST(Encryption, ARotationWaitsOutAFailingDiskAndRefusesASecond) {
    EncryptedNode node(1);
    node.use_key("file:a");
    node.fill();
    node.host.disk_faults().path_prefix = "shards/";
    node.host.disk_faults().on(sim::DiskCall::kWrite).nth = 1;
    ASSERT_TRUE(node.world.block_on(node.host, node.encryption->rotate()).ok());
    ASSERT_TRUE(node.world.run_until([&node] { return !node.encryption->status().trouble.ok(); }));
    EXPECT_EQ(node.world.block_on(node.host, node.encryption->rotate()).code(), Code::kConflict);
    EXPECT_TRUE(node.world.run_until([&node] { return !node.encryption->status().is_rotating; }));
    node.cut_power();
    node.use_key("file:a");
    node.expect_filled_and_sealed(0);
}

TEST(Encryption, AFileOfKeysThatAsksForPlainFilesAgainIsRefused) {
    EncryptedNode node(1);
    node.use_key("file:a");
    node.fill();
    node.cut_power();
    KeysFile keys = *decode_keys_file(*node.host.durable_content("keys"));
    keys.is_converting = true;
    const crypto::SecretKey guess(Bytes(crypto::kSecretKeySize, 'x'));
    auto write = env::write_file_atomically(
        &node.host.env().disk, "keys", encode_keys_file(keys, /*store=*/1, guess));
    ASSERT_TRUE(node.world.block_on(node.host, std::move(write)).ok());
    node.use_key("file:a");
    EXPECT_EQ(node.world.block_on(node.host, enable_offline(node.encryption)).code(),
              Code::kCorruption);
}

TEST(VaultResponse, IsReadAsJson) {
    // A YAML parser refuses the surrogate pair, and the line break before a colon.
    const ByteView response = R"({"warnings": ["\ud83d\udd11"], "auth": {"plaintext": "bm8="},
        "data"
        : {"batch": {"plaintext": "bm8="}, "pl\u0061intext": "Pz8\/", "ciphertext": "vault:\/"}})";

    EXPECT_EQ(find_vault_datum(response, "plaintext"), "???");
    EXPECT_EQ(find_vault_datum(response, "ciphertext"), "vault:/");
}

TEST(VaultResponse, HasADatumOnlyAsAStringInItsData) {
    for (const char* const response : {"",
                                       "[]",
                                       "data: {ciphertext: a}",
                                       R"({"ciphertext":"a","data":null})",
                                       R"({"data":{"batch":{"ciphertext":"a"}}})",
                                       R"({"data":{"ciphertext":null}})",
                                       R"({"data":{"ciphertext":7}})"}) {
        EXPECT_FALSE(find_vault_datum(response, "ciphertext").has_value()) << response;
    }
}

TEST(KeyLocator, TakesTheThreeForms) {
    EXPECT_EQ(std::get<FileKeyPlace>(*parse_key_locator("file:/a b;c")).path, "/a b;c");
    const auto token = std::get<TokenKeyPlace>(
        *parse_key_locator("pkcs11:object=k;token=my%20hsm?pin-source=file:/p&module-path=/m.so"));
    EXPECT_EQ(token.token + token.object + token.pin_file + token.module_path, "my hsmk/p/m.so");
    const auto vault = std::get<VaultKeyPlace>(
        *parse_key_locator("vault:team/transit/kv?addr=https://vault.example:8200/&token-file=/t"));
    EXPECT_EQ(vault.mount + " " + vault.name + " " + vault.address.to_string(),
              "team/transit kv vault.example:8200");
    EXPECT_TRUE(vault.uses_tls);
}

TEST(KeyLocator, AnAddressOfVaultNeedsNoPort) {
    const auto locator =
        parse_key_locator("vault:transit/kv?addr=https://vault.example&token-file=/t");
    ASSERT_TRUE(locator.ok());
    EXPECT_EQ(std::get<VaultKeyPlace>(*locator).address.to_string(), "vault.example:443");
}

TEST(KeyLocator, RefusesWhatIsIncompleteOrUnsafeAndRepeatsNoneOfIt) {
    for (const char* const text :
         {"",
          "hush",
          "file:",
          "pkcs11:token=hush;object=k",
          "pkcs11:token=t;object=k?module-path=/m&pin-value=hush",
          "pkcs11:token=t;token=hush;object=k?module-path=/m&pin-source=/p",
          "vault:hush",
          "vault:transit/../hush?addr=http://127.0.0.1:8200&token-file=/t",
          "vault:transit/kv?addr=hush&token-file=/t",
          "vault:transit/kv?addr=http://hush.example:8200&token-file=/t",
          "vault:transit/kv?addr=http://127.0.0.1.hush.example:8200&token-file=/t"}) {
        const Status refused = parse_key_locator(text).status();
        EXPECT_EQ(refused.code(), Code::kInvalidArgument) << text;
        EXPECT_EQ(refused.message().find("hush"), std::string_view::npos) << text;
    }
}

}  // namespace
}  // namespace kvstore::server
