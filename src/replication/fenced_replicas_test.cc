#include "replication/fenced_replicas.h"

#include <gtest/gtest.h>

#include "base/coding.h"
#include "env/entropy.h"
#include "storage/sealed/pages.h"

namespace kvstore::replication {
namespace {

class CountingEntropy final : public env::Entropy {
public:
    std::uint64_t next() override { return ++count_; }

private:
    std::uint64_t count_ = 0;
};

// A replica that counts as damaged is deleted and rebuilt.
TEST(IsDamage, AFileThatANewerVersionEncryptedIsNotDamaged) {
    CountingEntropy entropy;
    storage::Keyring keyring(entropy);
    keyring.add(storage::KeyEpoch(1), keyring.draw_key());
    Bytes label(storage::kSealedMagic);
    put_fixed(label, std::uint32_t{2});
    const storage::Keyring::Change change(&keyring);
    const Bytes newer = keyring.make_header(label, keyring.draw_key());

    const Status refused = storage::open_sealed_front(keyring, "rows", newer).status();

    EXPECT_EQ(refused.code(), Code::kCorruption);
    EXPECT_FALSE(is_damage(refused.with_context("shard 2"))) << refused.to_string();
    EXPECT_TRUE(is_damage(storage::open_sealed_front(keyring, "rows", "plain").status()));
}

}  // namespace
}  // namespace kvstore::replication
