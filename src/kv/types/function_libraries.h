// The libraries of Redis functions, as rows of the system shard.
//
//     function/      the version: a hash of all code. It is empty without libraries, and is never
//                    deleted
//     function/NAME  the fields of a FunctionLibrary (base/fields.h)
//
// A row lists its library's functions, so nothing here needs Lua.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/fields.h"
#include "base/level.h"
#include "base/status.h"
#include "base/time.h"

namespace kvstore::kv {

inline constexpr std::string_view kFunctionVersionKey = "function/";

// A core may use libraries for so long after it began to read them.
inline constexpr Duration kFunctionsAgeMax = std::chrono::seconds(2);
// So long after a change, no core uses the earlier libraries, even if its clock is a little slow.
inline constexpr Duration kFunctionsSpreadTime = kFunctionsAgeMax * 11 / 10;

struct StoredFunction {
    std::string name;
    std::optional<std::string> description{};
    std::vector<std::string> flags{};

    static auto fields(auto& it) { return field_list(it.name, it.description, it.flags); }
};

struct FunctionLibrary {
    std::string name;
    Bytes code{};
    std::vector<StoredFunction> functions{};
    // FunctionLibraries::add() sets these two, and they are not stored.
    Bytes digest{};  // the SHA-256 of the code
    std::size_t row_bytes = 0;

    static auto fields(auto& it) { return field_list(it.name, it.code, it.functions); }
};

// Invariants  no two functions have the same name, in any case
class FunctionLibraries {
public:
    using Rows = std::vector<std::pair<Bytes, Bytes>>;
    using ByName = std::map<std::string, FunctionLibrary, std::less<>>;

    // Every node keeps all rows of the system shard in memory, and reads them whole.
    static constexpr std::size_t kCountMax = 1000;
    static constexpr std::size_t kBytesMax = 4U << 20U;

    // Ignores the rows of other modules. Errors: kCorruption.
    static Result<FunctionLibraries> of_rows(std::span<const std::pair<Bytes, Bytes>> rows);
    // Sorted, with the version first.
    [[nodiscard]] Rows rows() const;
    [[nodiscard]] Bytes version() const;

    [[nodiscard]] const ByName& by_name() const { return libraries_; }
    [[nodiscard]] std::size_t function_count() const { return functions_.size(); }
    // Both are null if no function has this name, in any case.
    [[nodiscard]] std::pair<const FunctionLibrary*, const StoredFunction*> find_function(
        std::string_view name) const;

    // Errors: kAlreadyExists, kTooLarge. They change nothing, and have the texts of Redis.
    Status add(FunctionLibrary library);
    // Returns: whether it existed.
    bool erase(std::string_view name);

private:
    ByName libraries_;
    // From a name in lower case to the library's name and the function's place in it.
    std::map<std::string, std::pair<std::string, std::size_t>> functions_;
    std::size_t bytes_ = 0;
};

// Any core may read it.
using FunctionsHandle = std::shared_ptr<const FunctionLibraries>;

}  // namespace kvstore::kv
