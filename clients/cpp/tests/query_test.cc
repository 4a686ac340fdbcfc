// Queries, with the real server that KVSTORE_TEST_URL names.
#include <limits>

#include <gtest/gtest.h>

#include "fake_node.h"

namespace kvstore::test {

struct Queries : testing::Test {
    // Writes {"n": NUMBER} at the keys 0, 1 and so on.
    void put_numbers(std::initializer_list<std::string> numbers) const {
        int at = 0;
        for (const std::string& number : numbers) {
            client.put(prefix + std::to_string(at++), "{\"n\":" + number + '}').value();
        }
    }

    [[nodiscard]] Query select(const std::string& rest = "",
                               std::vector<Parameter> parameters = {}) const {
        return {.sql = "select key, n from \"" + prefix + "*\" " + rest,
                .parameters = std::move(parameters)};
    }

    // Returns: the digits of `n` in all rows, or the error.
    [[nodiscard]] std::string digits(const Query& query, const QueryOptions& options = {}) const {
        std::string text;
        for (const auto& row : client.query(query, options)) {
            text += row.ok() ? std::to_string(row->integer("n").value_or(0)) : row.error().text();
        }
        return text;
    }

    Client client = *Client::connect(detail::variable("KVSTORE_TEST_URL"));
    const std::string prefix = detail::make_request_id(0) + ':';
};

TEST_F(Queries, GiveOnePageOrAllRows) {
    put_numbers({"1", "2", "3", "4", "broken"});
    const Query query = select("where n > ? order by n desc", {1});

    const QueryPage page = *client.query_page(query, {.page_size = 2});

    EXPECT_EQ(page.columns, (std::vector<std::string>{"key", "n"}));
    ASSERT_EQ(page.rows.size(), 2U);
    EXPECT_EQ(page.rows[0].text("key"), prefix + '3');
    EXPECT_EQ(page.stats.rows_read, 5U);
    EXPECT_EQ(page.stats.not_json, 1U);
    EXPECT_EQ(digits(query, {.cursor = page.cursor}), "2");
    EXPECT_EQ(digits(query, {.page_size = 1}), "432");
    EXPECT_EQ(digits({.json = R"( {"select": ["n"], "limit": 3, "prefix": ")" + prefix + "\"}"},
                     {.page_size = 2}),
              "123");
}

TEST_F(Queries, WarnOfAFieldThatNoRowHas) {
    put_numbers({"1", "2"});
    const Query query = select("where totl > 1 or n > 0");

    const QueryPage page = *client.query_page(query);
    Rows rows = client.query(query, {.page_size = 1});
    for (const auto& row : rows) {
        EXPECT_TRUE(row.ok());
    }

    ASSERT_EQ(page.warnings.size(), 1U);
    EXPECT_NE(page.warnings[0].find("'totl'"), std::string::npos);
    EXPECT_EQ(rows.warnings(), page.warnings);
}

TEST_F(Queries, KeepAllDigitsAndBytes) {
    constexpr auto kLargest = std::numeric_limits<std::uint64_t>::max();
    put_numbers({"9007199254740992", "9007199254740993", std::to_string(kLargest), "1e20", "true"});
    client.put(prefix + "\xff", R"({"n": "é\"😀"})").value();
    const auto find = [&](const Parameter& value) {
        return client.query_page(select("where n = ?", {value}))->rows.at(0);
    };

    EXPECT_EQ(find(9007199254740993).integer("n"), 9007199254740993);
    EXPECT_EQ(find(kLargest).unsigned_integer("n"), kLargest);
    EXPECT_EQ(find(kLargest).integer("n"), std::nullopt);
    EXPECT_EQ(find(1e20).number("n"), 1e20);
    EXPECT_EQ(find(true).boolean("n"), true);
    EXPECT_EQ(find("é\"😀").text("n"), "é\"😀");
    EXPECT_EQ(find("é\"😀").text("key"), prefix + "\xff");
}

TEST_F(Queries, PassTheirOptionsOn) {
    put_numbers({"1", "2", "3"});
    Scan scan = client.scan({.prefix = prefix});
    scan.next().value();
    put_numbers({"9"});
    const Client session = client.session();

    EXPECT_EQ(digits(select(), {.page_size = 2, .position = scan.position()}), "123");
    EXPECT_EQ(digits(select(), {.start = prefix + '1', .end = prefix + '2'}), "2");
    EXPECT_TRUE(client.query_page(select(), {.explain = true})->plan.starts_with("scan"));
    EXPECT_TRUE(client.query_page(select(), {.at = "never"}).is(Code::kInvalidArgument));
    EXPECT_TRUE(client.query_page(select(), {.require_index = true}).is(Code::kInvalidArgument));
    EXPECT_TRUE(session.query_page(select(), {.consistency = Consistency::kCausal}).ok());
    EXPECT_FALSE(session.token().empty());
}

TEST_F(Queries, NameTheirMistakes) {
    const auto expect_refusal = [&](const Query& query, std::string_view words) {
        const std::string error = digits(query);
        EXPECT_TRUE(error.starts_with("InvalidArgument") && error.contains(words)) << error;
    };

    expect_refusal(select("where n = ?", {std::numeric_limits<double>::quiet_NaN()}), "NaN");
    for (const char* text : {"\xff", "a\xc3", "\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80"}) {
        expect_refusal(select("where n = ?", {text}), "parameters[0] is not valid UTF-8");
    }
    expect_refusal(select("where n = '\xff'"), "not valid UTF-8");
    expect_refusal({}, "either sql or json");
    expect_refusal({.json = "[1]"}, "must be an object");
    expect_refusal({.sql = "select key frm t"}, "line 1, column 12");
    expect_refusal({.sql = "select key from absent"}, "no table 'absent'");
}

}  // namespace kvstore::test
