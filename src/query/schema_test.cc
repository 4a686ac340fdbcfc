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

// Returns: how many values it has judged.
std::size_t run_suite_file(const std::filesystem::path& path) {
    std::ostringstream content;
    content << std::ifstream(path).rdbuf();
    JsonParser parser;
    std::size_t case_count = 0;
    for (const Json group : parser.parse(content.str())->items()) {
        const std::string schema = text_of(group.find("schema").value());
        if (const Status refusal = Schema::compile(schema).status(); !refusal.ok()) {
            EXPECT_THAT(refusal.message(),
                        ::testing::AnyOf(HasSubstr("a $ref other than"),
                                         HasSubstr("'tilda~field' is not")));
            continue;
        }
        // Since draft 2019-09, they apply.
        if (group.find("description")->as_string() == "ref overrides any sibling keywords") {
            continue;
        }
        for (const Json test : group.find("tests").value().items()) {
            const std::string value = text_of(test.find("data").value());
            EXPECT_EQ(verdict(schema, value).empty(), test.find("valid").value().as_bool())
                << schema << ' ' << value;
            ++case_count;
        }
    }
    return case_count;
}

// Only references by address, and a schema with invented keywords, are refused.
TEST(Schema, PassesThePublicTestSuite) {
    std::size_t case_count = 0;
    for (const char* const draft : {"draft6", "draft7"}) {
        for (const auto& file : std::filesystem::directory_iterator(
                 std::string("/usr/share/json-schema-test-suite/tests/") + draft)) {
            if (!file.is_directory() && file.path().filename() != "refRemote.json") {
                case_count += run_suite_file(file.path());
            }
        }
    }
    EXPECT_EQ(case_count, 768U);
}

// Debian's suite ends with draft 7.
TEST(Schema, ChecksTheKeywordsOfLaterDrafts) {
    const char* const tuple = R"({"prefixItems": [{"type": "string"}], "items": {"type": "null"}})";
    const char* const beside =
        R"({"$ref": "#/$defs/a", "minimum": 2, "$defs": {"a": {"maximum": 3}}})";
    const char* const counted = R"({"contains": {"const": 1}, "minContains": 2, "maxContains": 2})";
    const char* const dependent =
        R"({"dependentRequired": {"a": ["b"]}, "dependentSchemas": {"b": {"maxProperties": 2}}})";
    const char* const keys = R"({"propertyNames": {"type": "integer", "enum": [1, 2]}})";
    for (const auto& [schema, value, message] : std::initializer_list<std::array<const char*, 3>>{
             {tuple, R"(["a", null])", ""},
             {tuple, "[null]", "value[0] must be of type string; it is null"},
             {tuple, R"(["a", "b"])", "value[1] must be of type null; it is a string"},
             {beside, "2", ""},
             {beside, "1", "value must be >= 2"},
             {beside, "4", "value must be <= 3"},
             {counted, "[1, 0, 1]", ""},
             {counted, "[1]", "value must have at least 2 items that match `contains`"},
             {dependent, R"({"a": 1})", "value lacks the required member 'b'"},
             {dependent, R"({"a": 1, "b": 1, "c": 1})", "value must have at most 2 members"},
             {keys, R"({"1": 0})", ""},
             {keys, R"({"x": 0})", "value.x has a name that is not allowed by the schema"},
             {R"({"gt": 1, "le": 2, "x-note": 1})", "1", "value must be > 1"},
             {R"({"gt": 1, "le": 2})", "2", ""},
             {R"({"anyOf": [{"type": "string", "pattern": "^a"}, {"type": "null"}]})",
              R"("b")",
              "value does not match the pattern '^a'"}}) {
        EXPECT_EQ(verdict(schema, value), message) << schema << ' ' << value;
    }
}

TEST(Schema, DividesDecimalsExactly) {
    const auto divides = [](const std::string& divisor, const char* number) {
        return verdict(R"({"multipleOf":)" + divisor + "}", number).empty();
    };

    EXPECT_TRUE(divides("0.01", "0.07") && divides("0.01", "-19.99") && divides("0.01", "1e308"));
    EXPECT_TRUE(divides("2.5", "10") && divides("3", "18446744073709551615") &&
                divides("7", "-0.0"));
    EXPECT_FALSE(divides("0.01", "0.075") || divides("2", "9007199254740993") ||
                 divides("3", "1e300"));
}

TEST(Schema, IsBasicExactlyIfLevel3TakesIt) {
    for (const auto& [schema, extension] :
         std::initializer_list<std::pair<const char*, const char*>>{
             {R"({"$id": "a", "$ref": "#/$defs/a", "title": "", "$defs": {"a": {"items": {}}}})",
              ""},
             {R"({"properties": {"pattern": {"default": {"oneOf": 1}}}})", ""},
             {R"({"$defs": {"unused": {"pattern": "a"}}})", "the keyword 'pattern'"},
             {R"({"contentEncoding": "base64"})", "the keyword 'contentEncoding'"},
             {R"({"items": {"$defs": {}}})", "the keyword '$defs'"},
             {R"({"items": [true]})", "an array as 'items'"},
             {R"({"items": {"$ref": "#"}})", "a $ref other than #/$defs/NAME"},
             {R"({"$defs": {"a": {"items": {"$ref": "#/$defs/a"}}}})", "a recursive $ref"},
             {R"({"$ref": "#/$defs/a", "type": "null", "$defs": {"a": {}}})",
              "a keyword beside $ref"}}) {
        EXPECT_EQ(Schema::compile(schema)->extension(), extension) << schema;
    }
}

TEST(Schema, ChecksARecursiveUnionByItsTags) {
    std::string choices;
    std::string value = "null";
    for (const char* const tag : {"a", "b", "c", "d"}) {
        choices += R"({"type":"object","properties":{"next":{"$ref":"#"},"tag":{"const":")";
        choices.append(tag) += R"("}}},)";
    }
    for (int level = 0; level < 30; ++level) {
        value.insert(0, R"({"next":)") += R"(,"tag":"d"})";
    }

    EXPECT_EQ(verdict(R"({"oneOf":[)" + choices + R"({"type":"null"}]})", value), "");
    const char* const doubling = R"({"allOf":[{"additionalProperties":{"$ref":"#"}},
                                              {"additionalProperties":{"$ref":"#"}}]})";
    EXPECT_THAT(verdict(doubling, value), HasSubstr("takes too long"));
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
             {R"({"properties": {"a": {"patern": "x"}}})",
              "'#/properties/a/patern': the keyword 'patern' is not supported; did you mean"},
             {R"({"$defs": {"unused": {"unevaluatedItems": false}}})", "is not supported"},
             {R"({"items": {"pattern": "(a)\\1"}})", "'#/items/pattern': at character 4"},
             {R"({"anyOf": [{"not": {"$ref": "#"}}]})", "refers to itself"},
             {R"({"multipleOf": 0})", "must be a number above 0"},
             {R"({"$schema": "http://json-schema.org/draft-07/schema#", "$ref": "#/$defs/a",
                  "type": "string", "$defs": {"a": true}})",
              "'type' beside $ref"},
             {R"({"$ref": "#/$defs/a"})", "there is no definition"},
             {R"({"$ref": "https://example.com/a"})", "other than # or #/PATH"},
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

    EXPECT_THAT(verdict(doubling_schema(25), "[null]"), HasSubstr("takes too long"));
    EXPECT_THAT(verdict(doubling_schema(99), "1"), HasSubstr("64 levels"));
    EXPECT_EQ(verdict(doubling_schema(9), numbers + "0]"), "");
    EXPECT_EQ(verdict(doubling_schema(9), "[null]"),
              "value matches no schema of anyOf; it is an array");
    EXPECT_THAT(verdict(doubling_schema(9), numbers + "null]"), HasSubstr("takes too long"));
}

TEST(Schema, GivesASmallValueLittleWorkHoweverReferencesMultiply) {
    std::string schema = R"({"$ref": "#/$defs/0", "$defs": {"15": {})";
    for (int level = 0; level < 15; ++level) {
        const std::string next = R"({"$ref": "#/$defs/)" + std::to_string(level + 1) + "\"}";
        schema.append(",\"" + std::to_string(level)).append(R"(": {"allOf": [)");
        schema.append(next).append(",").append(next).append("]}");
    }

    EXPECT_THAT(verdict(schema + "}}", R"({"s":1})"), HasSubstr("takes too long"));
}

TEST(Schema, TakesLargeValuesWithUsualPatterns) {
    const std::string base64 = R"({"pattern": "^$|^(?:[0-9a-zA-Z+/]{4})*)"
                               R"((?:(?:[0-9a-zA-Z+/]{2}==)|(?:[0-9a-zA-Z+/]{3}=))?$"})";

    EXPECT_EQ(verdict(base64, '"' + std::string(2U << 20U, 'A') + '"'), "");
}

TEST(Schema, KnowsWhichFieldsOfAHashAreNumbers) {
    const auto schema = Schema::compile(
        R"({"properties": {"any": {}, "n": {"type": "number"}, "either": {"type": ["string", "integer"]},
        "maybe": {"anyOf": [{"type": "integer"}, {"type": "null"}]}}})");

    EXPECT_THAT(schema->numeric_properties(), ::testing::ElementsAre("maybe", "n"));
}

TEST(Schema, FindsTheFieldsOfAHashThroughAllOf) {
    const auto schema = Schema::compile(
        R"({"$ref": "#/$defs/a", "allOf": [{"properties": {"n": {"type": "integer"}, "is_x": {}}}],
        "$defs": {"a": {"patternProperties": {"^is_": {"type": "boolean"}}}}})");

    EXPECT_THAT(schema->numeric_properties(), ::testing::ElementsAre("n"));
    EXPECT_THAT(schema->boolean_properties(), ::testing::ElementsAre("is_x"));
    EXPECT_FALSE(schema->relates_members());
    EXPECT_TRUE(Schema::compile(R"({"allOf": [{"not": {"required": ["a"]}}]})")->relates_members());
}

std::string inferred_from(const std::vector<std::string>& samples) {
    JsonParser parser;
    SchemaInference inference;
    SchemaInference resumed;
    for (const std::string& sample : samples) {
        inference.add(*parser.parse(sample));
        resumed.add(*parser.parse(sample));
        resumed = SchemaInference::resume(resumed.schema(), resumed.is_full()).value();
    }
    EXPECT_EQ(resumed.schema(), inference.schema());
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
