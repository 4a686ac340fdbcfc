#include "collection/collection.h"

#include <array>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "base/random.h"
#include "collection/internal/ordered_tree.h"
#include "collection/restored_header.h"
#include "collection/testing/stored.h"

namespace kvstore::collection {
namespace {

// Fields and ordered trees, with no rules of their own.
class SeveralTrees final : public Collection {
public:
    SeveralTrees(ByteView header, Pages& pages, NodeSizes sizes)
        : Collection(Type::kStream, header, pages, sizes) {}

    using Collection::fields;
    using Collection::set_fields;
    OrderedTree operator[](std::size_t number) { return OrderedTree(tree(number)); }
};

using TreeModels = std::array<std::map<Bytes, Bytes>, kTreesMax>;

void step_trees(SeveralTrees& trees, TreeModels& models, Random& random, unsigned put_share) {
    const std::size_t number = random.below(models.size());
    auto& model = models[number];
    const Bytes key = Bytes(random.below(2) * 47, 'k') + std::to_string(random.below(30));
    const auto next = model.lower_bound(key);
    const bool is_there = next != model.end() && next->first == key;
    ASSERT_EQ(trees[number].count_below(key), std::uint64_t(std::distance(model.begin(), next)));
    ASSERT_EQ(trees[number].find(key),
              is_there ? std::optional<ByteView>(next->second) : std::nullopt);
    if (random.chance(put_share, 10)) {
        const Bytes value(random.below(40), 'v');
        ASSERT_EQ(trees[number].put(key, value), model.insert_or_assign(key, value).second);
    } else {
        ASSERT_EQ(trees[number].erase(key), model.erase(key) == 1);
    }
}

TEST(Collection, KeepsSeveralTreesAndItsFieldsApart) {
    for (std::uint64_t seed = testing::first_seed(); seed < testing::first_seed() + 6; ++seed) {
        SCOPED_TRACE("KVSTORE_SEED=" + std::to_string(seed));
        Random random(seed);
        testing::Stored<SeveralTrees> stored({.page_max = random.between(1, 300)}, seed);
        TreeModels models;
        Bytes fields;
        for (unsigned command = 0; command < 80; ++command) {
            stored.change([&](SeveralTrees& trees) {
                ASSERT_EQ(trees.fields(), fields);
                trees.set_fields(fields.assign(random.below(3) * 100, 'f'));
                for (int i = 0; i < 20 && !HasFailure(); ++i) {
                    step_trees(trees, models, random, command < 30 ? 9 : 0);
                }
            });
            ASSERT_FALSE(HasFailure());
            ASSERT_TRUE(stored.is_valid());
            ASSERT_EQ(length_of(stored.header), models[0].size());
        }
    }
}

TEST(Collection, CopyAndRestoreKeepTheOtherTreesOfAnEmptyStream) {
    testing::Stored<SeveralTrees> stored(testing::kTinySizes);
    stored.change([](SeveralTrees& trees) {
        trees.set_fields("last id");
        for (int i = 0; i < 50; ++i) {
            trees[3].put(std::to_string(i), "pending");
        }
    });
    testing::Stored<SeveralTrees> copy(testing::kTinySizes, 2);

    copy.header = copy_pages(stored.header, stored.pages, copy.pages).value();
    copy.header = restored_header(copy.header, id_of(copy.header)).value();

    EXPECT_FALSE(must_be_deleted(copy.header));
    EXPECT_EQ(copy.open().fields(), "last id");
    EXPECT_EQ(copy.open()[3].find("7"), "pending");
    EXPECT_TRUE(copy.is_valid());
}

TEST(Collection, AnAppendToTheFirstTreeLogsNoOtherRoot) {
    testing::Stored<SeveralTrees> stored;
    stored.change([](SeveralTrees& trees) { trees[1].put("group", Bytes(300, 'g')); });
    const Bytes before = stored.header;

    stored.change([](SeveralTrees& trees) { trees[0].put("1-1", "entry"); });

    EXPECT_LE(testing::changed_bytes(before, stored.header), 16U);
}

}  // namespace
}  // namespace kvstore::collection
