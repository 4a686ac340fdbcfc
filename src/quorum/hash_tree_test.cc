#include "quorum/hash_tree.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include <gtest/gtest.h>

#include "base/random.h"
#include "quorum/planted_bugs.h"

namespace kvstore::quorum {
namespace {

constexpr auto kTreeRange = TokenRange::of_piece(3, 2);

bool does_tree_forget_old_rows() {
    Random random(1);
    HashTree rolled(kTreeRange, 8);
    std::map<Token, std::uint64_t> rows;
    for (int i = 0; i < 2000; ++i) {
        const Token token = kTreeRange.first | mix64(random.below(200));
        rolled.remove(token, rows[token]);
        rows[token] = random.next();
        rolled.add(token, rows[token]);
    }
    HashTree built(kTreeRange, 8);
    for (const auto& [token, digest] : rows) {
        built.add(token, digest);
    }
    return rolled.sum(kTreeRange) == built.sum(kTreeRange) &&
           rolled.differences(kTreeRange, built.leaves(kTreeRange)).empty();
}

TEST(QuorumHashTree, DependsOnThePresentRowsAlone) {
    EXPECT_TRUE(does_tree_forget_old_rows());
}

TEST(QuorumHashTree, NamesExactlyTheLeavesThatDifferAndJoinsNeighbours) {
    const auto partition = TokenRange::of_piece(7, 3);
    const HashTree empty(kTreeRange, 8);
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        Random random(seed);
        HashTree tree = empty;
        std::set<std::size_t> changed;
        for (std::uint64_t i = 0; i < seed; ++i) {
            const Token token = kTreeRange.first | random.next();
            tree.add(token, random.next());
            if (partition.contains(token)) {
                changed.insert(piece_of(token, 8));
            }
        }
        std::set<std::size_t> named;
        for (const TokenRange range : tree.differences(partition, empty.leaves(partition))) {
            ASSERT_FALSE(named.contains(piece_of(range.first, 8) - 1)) << "seed " << seed;
            for (std::size_t i = piece_of(range.first, 8); i <= piece_of(range.last, 8); ++i) {
                named.insert(i);
            }
        }
        ASSERT_EQ(named, changed) << "seed " << seed;
    }
}

TEST(QuorumHashTree, LeavesThatThePeerLeftOutDiffer) {
    EXPECT_TRUE(HashTree(kTreeRange, 8).differences(kTreeRange, {}).at(0).contains(kTreeRange));
}

#ifdef KVSTORE_PLANTED_BUGS
TEST(QuorumHashTree, ATreeThatIsNotRolledIsCaught) {
    const ScopedPlantedBug planted(bugs::kQuorumTreeNotRolled);
    EXPECT_FALSE(does_tree_forget_old_rows());
}
#endif

}  // namespace
}  // namespace kvstore::quorum
