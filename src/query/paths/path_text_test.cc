#include "query/paths/path_text.h"

#include <gmock/gmock.h>

namespace kvstore::query {
namespace {

using ::testing::ElementsAre;

TEST(PathText, TakesBlanksAndTheQuotesOfSql) {
    EXPECT_THAT(*parse_path("Body Mass (g)"), ElementsAre("Body Mass (g)"));
    EXPECT_THAT(*parse_path(R"("a.b".c."say ""x""")"), ElementsAre("a.b", "c", R"(say "x")"));
    EXPECT_THAT(split_paths(R"(a b, "c,d".e ,5",f)"), ElementsAre("a b", R"("c,d".e)", "5\"", "f"));
    for (const char* const wrong :
         {"", "a.", "\"a", "\"a\"b", "a. b", "total desc", "lower(name)"}) {
        EXPECT_FALSE(parse_path(wrong).ok()) << wrong;
    }
}

TEST(PathText, PrintsWhatItReadsBack) {
    for (const char* const text : {"customer.id",
                                   "first-name",
                                   "Major Genre",
                                   "value.key",
                                   R"("a.b".c)",
                                   R"("a,b")",
                                   R"x("f(x)")x",
                                   R"("a desc")",
                                   R"("")",
                                   R"("""a")",
                                   R"("[1]")"}) {
        EXPECT_EQ(path_text(*Field::of_names(*parse_path(text))), text);
    }
}

}  // namespace
}  // namespace kvstore::query
