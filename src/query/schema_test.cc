#include "query/schema.h"

#include <filesystem>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>

#include "query/inference.h"

namespace kvstore::query {
namespace {

using ::testing::HasSubstr;

std::string verdict(std::string_view schema, std::string_view value) {
    const Result<Schema> compiled = Schema::compile(schema);
    JsonParser parser;
    return std::string(
        (compiled.ok() ? compiled->check(*parser.parse(value), value.size()) : compiled.status())
            .message());
}

std::string text_of(Json json) {
    std::string text;
    append_json(text, json);
    return text;
}

// Each schema of the suite is either refused for a part that it names, or judges every value rightly.
TEST(Schema, PassesThePublicTestSuiteForTheKeywordsThatItTakes) {
    std::size_t case_count = 0;
    for (const auto& file :
         std::filesystem::directory_iterator("/usr/share/json-schema-test-suite/tests/draft7")) {
        std::ostringstream content;
        content << std::ifstream(file.path()).rdbuf();
        JsonParser parser;
        for (const Json group :
             file.is_directory() ? std::vector<Json>() : parser.parse(content.str())->items()) {
            const std::string schema = text_of(group.find("schema").value());
            if (const Status refusal = Schema::compile(schema).status(); !refusal.ok()) {
                EXPECT_THAT(refusal.message(), HasSubstr("not supported")) << schema;
                continue;
            }
            for (const Json test : group.find("tests").value().items()) {
                const std::string value = text_of(test.find("data").value());
                EXPECT_EQ(verdict(schema, value).empty(), test.find("valid").value().as_bool())
                    << schema << ' ' << value;
                ++case_count;
            }
        }
    }
    EXPECT_EQ(case_count, 187U);
}

TEST(Schema, NamesThePlaceOfAFaultAndNoneOfItsData) {
    const char* const schema =
        R"({"type": "object", "required": ["id"], "additionalProperties": false,
        "properties": {"id": {"type": "integer", "exclusiveMinimum": 0}, "lines": {"items": {"$ref": "#/$defs/a~1line"}}},
        "$defs": {"a/line": {"properties": {"sku": {"type": ["string", "null"], "maxLength": 2}}}}})";

    EXPECT_EQ(verdict(schema, R"({"id": 1.0, "lines": [{"sku": "éé"}]})"), "");
    EXPECT_EQ(verdict(schema, "[]"), "value must be of type object; it is an array");
    EXPECT_EQ(verdict(schema, "{}"), "value lacks the required member 'id'");
    EXPECT_EQ(verdict(schema, R"({"id": 0})"), "value.id must be > 0");
    EXPECT_EQ(verdict(schema, R"({"id": 1, "x\n": 1})"),
              R"(value.x\n is not allowed by the schema)");
    EXPECT_EQ(verdict(schema, R"({"id": 1, "lines": [{}, {"sku": "secret"}]})"),
              "value.lines[1].sku must have at most 2 characters");
    EXPECT_EQ(verdict(schema, R"({"id": 1, "id": "x"})"),
              "the value has the member 'id' twice in one object");
}

TEST(Schema, ComparesLargeNumbersExactly) {
    EXPECT_EQ(verdict(R"({"maximum": 9007199254740992.0})", "9007199254740993"),
              "value must be <= 9007199254740992");
}

TEST(Schema, RefusesWhatItWouldNotCheck) {
    for (const auto& [schema, message] : std::initializer_list<std::pair<const char*, const char*>>{
             {R"({"properties": {"a": {"pattern": "x"}}})",
              "'#/properties/a/pattern': the keyword 'pattern' is not supported"},
             {R"({"$defs": {"unused": {"oneOf": []}}})", "'oneOf' is not supported"},
             {R"({"$defs": {"a": {"items": {"$ref": "#/$defs/a"}}}})", "refers to itself"},
             {R"({"$ref": "#/$defs/a", "type": "string", "$defs": {"a": true}})",
              "'type' beside $ref"},
             {R"({"$ref": "#/$defs/a"})", "there is no definition"},
             {R"({"$ref": "https://example.com/a"})", "other than #/$defs/NAME"},
             {R"({"type": "int"})", "'#/type': must be null, boolean"},
             {R"({"required": true})", "'#/required': must be an array"},
             {R"({"exclusiveMinimum": true})", "must be a number"},
             {R"({"minItems": -1})", "must be an integer"},
             {R"({"type": "string", "type": "null"})", "'type' twice"},
             {R"({"type": "string",})", "the schema: not JSON"}}) {
        EXPECT_THAT(verdict(schema, "1"), HasSubstr(message));
    }
}

// Each definition has two references to the one before it.
std::string doubling_schema(int levels) {
    std::string schema = R"({"$defs":{"0":{"items":{"type":"integer"}})";
    for (int level = 1; level <= levels; ++level) {
        const std::string below = R"({"$ref":"#/$defs/)" + std::to_string(level - 1) + R"("})";
        schema += ",\"" + std::to_string(level) + R"(":{"anyOf":[)";
        schema.append(below).append(",").append(below).append("]}");
    }
    return schema + R"(},"$ref":"#/$defs/)" + std::to_string(levels) + R"("})";
}

TEST(Schema, BoundsItsSizeAndItsWork) {
    std::string numbers = "[";
    for (int left = 100'000; left > 0; --left) {
        numbers += "0,";
    }

    EXPECT_THAT(verdict(doubling_schema(25), "1"), HasSubstr("more than 4,096 parts"));
    EXPECT_EQ(verdict(doubling_schema(9), numbers + "0]"), "");
    EXPECT_EQ(verdict(doubling_schema(9), "[null]"),
              "value matches no schema of anyOf; it is an array");
    EXPECT_THAT(verdict(doubling_schema(9), numbers + "null]"), HasSubstr("takes too long"));
}

TEST(Schema, KnowsWhichFieldsOfAHashAreNumbers) {
    const auto schema = Schema::compile(
        R"({"properties": {"any": {}, "n": {"type": "number"}, "either": {"type": ["string", "integer"]},
        "maybe": {"anyOf": [{"type": "integer"}, {"type": "null"}]}}})");

    EXPECT_THAT(schema->numeric_properties(), ::testing::ElementsAre("maybe", "n"));
}

std::string inferred_from(const std::vector<std::string>& samples) {
    JsonParser parser;
    SchemaInference inference;
    for (const std::string& sample : samples) {
        inference.add(*parser.parse(sample));
    }
    for (const std::string& sample : samples) {
        EXPECT_EQ(verdict(inference.schema(), sample), "");
    }
    return inference.schema();
}

TEST(SchemaInference, JoinsTypesAndRequiresWhatAllSamplesHave) {
    EXPECT_EQ(inferred_from({R"({"a":1,"b":["x"],"c":null})", R"({"a":1.5,"c":{}})"}),
              R"({"type":"object","properties":{
  "a": {"type":"number"},
  "b": {"type":"array","items":{"type":"string"}},
  "c": {"type":["null","object"]}
},"required":["a","c"]})");
}

TEST(SchemaInference, StaysWithinTheLimitsOfASchema) {
    std::string wide = R"({"list":[])";
    std::string deep = "1";
    for (int number = 0; number < 5000; ++number) {
        wide += ",\"\\u0001" + std::to_string(number) + "\":[1]";
        if (number < 32) {
            deep.insert(0, R"({"a":)") += '}';
        }
    }

    EXPECT_LE(inferred_from({deep, wide + '}', R"({"list":[1,"x"]})"}).size(), kSchemaBytesMax);
}

}  // namespace
}  // namespace kvstore::query
