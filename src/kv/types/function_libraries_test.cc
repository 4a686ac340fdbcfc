#include "kv/types/function_libraries.h"

#include <string>

#include <gtest/gtest.h>

namespace kvstore::kv {
namespace {

FunctionLibrary library_with(const std::string& name,
                             const std::string& function,
                             const Bytes& code = {}) {
    return {.name = name,
            .code = name + code,
            .functions = {{.name = function, .description = "d", .flags = {"no-writes"}}}};
}

TEST(StoredFunctions, ComeBackFromTheirRowsAmongOthers) {
    FunctionLibraries libraries;
    ASSERT_TRUE(libraries.add(library_with("a", "One")).ok());
    ASSERT_TRUE(libraries.add(library_with("b", "two")).ok());
    FunctionLibraries::Rows rows = libraries.rows();
    rows.emplace_back("node/1", "other");

    const Result<FunctionLibraries> read = FunctionLibraries::of_rows(rows);

    ASSERT_TRUE(read.ok());
    EXPECT_EQ(read->rows(), libraries.rows());
    EXPECT_EQ(read->find_function("oNE").first->name, "a");
    rows[1].second.pop_back();
    EXPECT_EQ(FunctionLibraries::of_rows(rows).status().code(), Code::kCorruption);
}

TEST(StoredFunctions, ANameIsFreeOnceItsLibraryIsErased) {
    FunctionLibraries libraries;
    ASSERT_TRUE(libraries.add(library_with("a", "f")).ok());

    EXPECT_EQ(libraries.add(library_with("a", "g")).message(), "Library 'a' already exists");
    EXPECT_EQ(libraries.add(library_with("b", "F")).message(), "Function F already exists");
    EXPECT_TRUE(libraries.erase("a"));
    EXPECT_EQ(libraries.version(), "");
    EXPECT_TRUE(libraries.add(library_with("b", "F")).ok());
    EXPECT_EQ(libraries.function_count(), 1U);
}

TEST(StoredFunctions, AreLimitedInSizeAndNumber) {
    FunctionLibraries libraries;
    const Bytes half(FunctionLibraries::kBytesMax / 2, ' ');
    ASSERT_TRUE(libraries.add(library_with("a", "f", half)).ok());
    EXPECT_EQ(libraries.add(library_with("b", "g", half)).code(), Code::kTooLarge);
    libraries.erase("a");
    ASSERT_TRUE(libraries.add(library_with("b", "g", half)).ok());

    for (std::size_t i = 1; i < FunctionLibraries::kCountMax; ++i) {
        ASSERT_TRUE(libraries.add(library_with(std::to_string(i), std::to_string(i))).ok());
    }
    EXPECT_EQ(libraries.add(library_with("c", "h")).code(), Code::kTooLarge);
}

}  // namespace
}  // namespace kvstore::kv
