#include "base/containers/id_map.h"

#include <algorithm>
#include <map>
#include <memory>

#include <gtest/gtest.h>

#include "base/id.h"
#include "base/random.h"

namespace kvstore {
namespace {

TEST(IdMap, AgreesWithAnOrderedMap) {
    Random random(1);
    IdMap<ShardId, int> map;
    std::map<ShardId, int> model;

    for (int step = 0; step < 5000; ++step) {
        const ShardId id(random.below(100));
        switch (random.below(4)) {
            case 0:
                ASSERT_EQ(map.try_emplace(id, step).second, model.try_emplace(id, step).second);
                break;
            case 1: ASSERT_EQ(++map[id], ++model[id]); break;
            case 2: ASSERT_EQ(map.extract(id).empty(), model.extract(id).empty()); break;
            default: ASSERT_EQ(map.find(id) != map.end(), model.contains(id));
        }
        if (step % 1000 == 999) {
            map.clear();
            model.clear();
        }
        ASSERT_EQ(map.contains(id), model.contains(id));
        ASSERT_TRUE(std::ranges::equal(map, model));
    }
}

TEST(IdMap, AValueStaysInPlaceWhileOthersComeAndGo) {
    IdMap<ShardId, std::unique_ptr<int>> map;
    const auto* const first = &map[ShardId(1)];

    for (ShardId id(2); id < ShardId(1000); id = id.next()) {
        map.try_emplace(id);
        map.erase(ShardId(id.value() % 7 + 2));
    }

    EXPECT_EQ(&map.at(ShardId(1)), first);
}

}  // namespace
}  // namespace kvstore
