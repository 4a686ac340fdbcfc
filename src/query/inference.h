// Proposes a schema from sample values, for `table infer`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "query/values/json.h"

namespace kvstore::query {

// The schema has the types of the samples, and requires the members that all of them have. It
// allows further members. Where it would grow beyond Schema's limits, it leaves members out.
class SchemaInference {
public:
    // Continues from the schema() and is_full() of an earlier one. Any other text is harmless.
    // Errors: kInvalidArgument: it is no JSON.
    static Result<SchemaInference> resume(std::string_view schema, bool is_full);

    void add(Json sample) { add_to(0, sample, 0); }
    // It has a line for each member. Schema::compile() takes it, and every sample without a repeated name passes it.
    [[nodiscard]] std::string schema() const;
    // Whether it has left out a member.
    [[nodiscard]] bool is_full() const { return is_full_; }

private:
    struct Shape {
        unsigned types = 0;
        std::uint64_t value_count = 0;
        std::uint64_t object_count = 0;
        std::optional<std::size_t> items{};
        std::map<std::string, std::size_t, std::less<>> members{};  // by the name as JSON
    };

    void resume_shape(std::size_t number, Json schema, std::size_t depth);
    void add_to(std::size_t number, Json value, std::size_t depth);
    std::optional<std::size_t> try_add_shape(std::size_t name_size);
    void append_schema(std::string& to, const Shape& shape, std::size_t depth) const;

    std::vector<Shape> shapes_{1};
    std::size_t bytes_ = 0;  // at least those of the schema's text
    bool is_full_ = false;
};

}  // namespace kvstore::query
