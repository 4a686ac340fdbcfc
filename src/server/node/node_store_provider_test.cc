#include "server/node/node_store_provider.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "posix/outside_disk.h"
#include "posix/runtime.h"
#include "posix/testing/temporary_folder.h"

namespace kvstore::server {
namespace {

class StoreProviderOfANode : public ::testing::Test {
protected:
    StoreProviderOfANode() {
        config_.data_dir = top_ + "/node/Data/";
        std::filesystem::create_directories(config_.data_dir);
        config_.machine = {.disk = &disk_.disk(),
                           .resolve_path = posix::resolve_path,
                           .read_secret = [](const std::string& path) -> Result<Bytes> {
                               return Bytes(64, path.back());
                           }};
    }

    Status create(const std::string& url) {
        return runtime_.block_on(store_provider_.open_store(url, backup::Opening::kNew)).status();
    }

    posix::TemporaryFolder folder_;
    std::string top_ = folder_.path();
    posix::Runtime runtime_{{.root_directory = top_ + "/node/Data"}};
    posix::OutsideDisk disk_{runtime_.env().scheduler};
    NodeOptions config_;
    NodeStoreProvider store_provider_{runtime_.env(), config_};
};

TEST_F(StoreProviderOfANode, NoFolderMayOverlapTheDataDirectory) {
    std::filesystem::create_directory_symlink(config_.data_dir, top_ + "/link");
    std::filesystem::create_directory_symlink(config_.data_dir + "new", top_ + "/dangling");

    for (const char* const path :
         {"/node", "/node/Data", "/node/.//Data/b/", "/link/b", "/none/../link/b", "/dangling"}) {
        EXPECT_EQ(create(top_ + path).code(), Code::kInvalidArgument) << path;
    }
    EXPECT_EQ(create("relative").code(), Code::kInvalidArgument);
    EXPECT_TRUE(std::filesystem::is_empty(config_.data_dir));
    EXPECT_TRUE(create("file://" + top_ + "/node/Data-backup/").ok());
}

TEST_F(StoreProviderOfANode, OnlyTheSameKeyUnwraps) {
    const crypto::SecretKey key(Bytes(crypto::kSecretKeySize, 'k'));

    const Bytes wrapped = *runtime_.block_on(store_provider_.wrap("file:/a", key));

    EXPECT_EQ(*runtime_.block_on(store_provider_.unwrap("file:/a", wrapped)), key.view());
    EXPECT_EQ(runtime_.block_on(store_provider_.unwrap("file:/b", wrapped)).status().code(),
              Code::kUnauthenticated);
}

TEST(BackupKeyLocator, AddressesLibrariesAndSecretsComeFromTheSettingsAlone) {
    const config::BackupKeySettings settings{.vault_addr = "https://vault:8200",
                                             .vault_token_file = "/run/a&b",
                                             .pkcs11_module = "/lib/token.so",
                                             .pkcs11_pin_file = "/run/pin"};

    EXPECT_EQ(std::get<VaultKeyPlace>(*resolve_backup_key("vault:transit/k", settings)).token_file,
              "/run/a&b");
    EXPECT_EQ(std::get<TokenKeyPlace>(*resolve_backup_key("pkcs11:token=t;object=k", settings))
                  .module_path,
              "/lib/token.so");
    for (const char* const text : {"vault:transit/k?addr=https://other:1&token-file=/f",
                                   "vault:transit/k&addr=https://other:1",
                                   "pkcs11:token=t;object=k;module-path=/m.so;pin-source=/f",
                                   "pkcs11:token=t;object=k&module-path=/m.so",
                                   "awskms:alias/k?endpoint=other",
                                   "awskms:k\"",
                                   "file:relative",
                                   ""}) {
        EXPECT_FALSE(resolve_backup_key(text, settings).ok()) << text;
        EXPECT_FALSE(resolve_backup_key(text, {}).ok()) << text;
    }
}

}  // namespace
}  // namespace kvstore::server
