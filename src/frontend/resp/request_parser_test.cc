// Requests from bytes, whole and in pieces.
#include "frontend/resp/request_parser.h"

#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvstore::resp {
namespace {

using ParseOutcome = RequestParser::Outcome;
using Words = std::vector<std::string>;

Words words_of(const RequestParser& parser) {
    Words words;
    for (const ByteView argument : parser.arguments()) {
        words.emplace_back(argument);
    }
    return words;
}

Words parse_whole(std::string_view input) {
    RequestParser parser;
    EXPECT_EQ(parser.parse(input), ParseOutcome::kRequest);
    Words words = words_of(parser);
    EXPECT_EQ(parser.advance(), input.size());
    return words;
}

std::string error_of(std::string_view input) {
    RequestParser parser;
    EXPECT_EQ(parser.parse(input), ParseOutcome::kError);
    return std::string(parser.error());
}

// Returns: the words that take_plain() finds at the start of `input`; nullopt if it takes nothing.
std::optional<Words> plain_words_of(std::string_view input,
                                    std::size_t room_size = 8,
                                    RequestParser::Limits limits = {}) {
    // No byte follows the input, so the address sanitizer sees a read behind it.
    const std::vector<char> exact(input.begin(), input.end());
    std::vector<ByteView> room(room_size);
    const char* at = exact.data();
    const std::size_t count = RequestParser(limits).take_plain(at, at + exact.size(), room);
    if (count == 0) {
        EXPECT_EQ(at - exact.data(), 0);
        return std::nullopt;
    }
    // After a part of a request, parse() does not use take_plain() for the rest.
    RequestParser general(limits);
    EXPECT_EQ(general.parse(input.substr(0, input.find('$') + 1)), ParseOutcome::kIncomplete);
    EXPECT_EQ(general.parse(input), ParseOutcome::kRequest);
    EXPECT_EQ(static_cast<std::size_t>(at - exact.data()), general.advance());
    room.resize(count);
    return Words(room.begin(), room.end());
}

std::string array_of(const Words& words) {
    std::string text = "*" + std::to_string(words.size()) + "\r\n";
    for (const std::string& word : words) {
        text += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
    }
    return text;
}

TEST(RequestParser, TakesAnArrayOfBulkStrings) {
    EXPECT_EQ(parse_whole("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\na\r\nb\r\n"),
              (Words{"SET", "k", "a\r\nb"}));
}

TEST(RequestParser, TakesSizesOfAnyLength) {
    for (const std::size_t size : {0U, 9U, 10U, 99U, 100U, 999U, 1000U, 12345U}) {
        const std::string word(size, 'v');
        const std::string text =
            "*2\r\n$1\r\nk\r\n$" + std::to_string(size) + "\r\n" + word + "\r\n";
        EXPECT_EQ(parse_whole(text), (Words{"k", word})) << size;
    }
    EXPECT_EQ(error_of("*1\r\n$01\r\nk\r\n"), "invalid bulk length");
}

TEST(PlainRequest, HasSizesOfUpToSevenDigits) {
    for (std::size_t power = 1; power <= 1'000'000; power *= 10) {
        for (const std::size_t size : {power - 1, power, power + (1'234'567 % power)}) {
            const Words words{std::string(size, 'v'), "k"};
            EXPECT_TRUE(plain_words_of(array_of(words) + "*1\r\n") == words) << size;
        }
    }
}

TEST(PlainRequest, LeavesASizeOfEightDigitsToTheGeneralParser) {
    const Words words{"k", std::string(10'000'000, 'v')};  // NOLINT(bugprone-string-constructor)
    const std::string input = array_of(words);

    EXPECT_FALSE(plain_words_of(input).has_value());
    EXPECT_TRUE(parse_whole(input) == words);
}

TEST(PlainRequest, HasAsManyArgumentsAsThereIsRoomFor) {
    for (const std::size_t count : {1U, 9U, 10U, 99U, 100U, 1'234U, 10'000U}) {
        const Words words(count, "w");
        EXPECT_TRUE(plain_words_of(array_of(words), count) == words) << count;
        EXPECT_FALSE(plain_words_of(array_of(words), count - 1).has_value()) << count;
    }
    for (const std::string count : {"0", "9999999", "10000000"}) {
        EXPECT_EQ(plain_words_of("*" + count + "\r\n$1\r\nk\r\n"), std::nullopt) << count;
    }
}

TEST(PlainRequest, HasNoLeadingZerosSignsOrOtherCharactersInItsNumbers) {
    const std::string bytes(200, 'v');
    for (const std::string number :
         {"00", "01", "001", "0000001", "", "-1", "+1", " 1", "1 ", "/", ":", "1/", "1:", "10:"}) {
        EXPECT_EQ(plain_words_of(("*1\r\n$" + number).append("\r\n").append(bytes)), std::nullopt)
            << number;
        EXPECT_EQ(plain_words_of("*" + number + "\r\n$1\r\nk\r\n"), std::nullopt) << number;
    }
    EXPECT_EQ(plain_words_of("*1\r\n:1\r\nk\r\n"), std::nullopt);
    EXPECT_EQ(plain_words_of("$1\r\n$1\r\nk\r\n"), std::nullopt);
}

TEST(PlainRequest, IsNotTakenBeforeItsLastByte) {
    const Words words{"", "k", std::string(12, 'a'), std::string(123, 'b'), std::string(1234, 'c')};
    const std::string input = array_of(words);
    for (std::size_t size = 0; size < input.size(); ++size) {
        ASSERT_EQ(plain_words_of(input.substr(0, size)), std::nullopt) << size;
    }
    EXPECT_EQ(plain_words_of(input), words);
    EXPECT_EQ(plain_words_of("*1\r\n$0\r\n\r\n"), Words{""});

    for (const std::string head : {"*1\r\n$12345678\r\n", "*1\r\n$1234567\r\n", "*1234567\r\n"}) {
        for (std::size_t size = 0; size <= head.size(); ++size) {
            ASSERT_EQ(plain_words_of(head.substr(0, size)), std::nullopt) << head << size;
        }
    }
}

TEST(PlainRequest, KeepsTheLimitsOfItsParser) {
    const RequestParser::Limits limits{.argument_bytes_max = 3, .arguments_max = 2};

    EXPECT_EQ(plain_words_of(array_of({"abc", "d"}), 8, limits), (Words{"abc", "d"}));
    EXPECT_EQ(plain_words_of(array_of({"a", "bcde"}), 8, limits), std::nullopt);
    EXPECT_EQ(plain_words_of(array_of({"a", "b", "c"}), 8, limits), std::nullopt);
}

TEST(RequestParser, ShowsArgumentsWhereTheyCameIn) {
    const std::string input = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n";
    RequestParser parser;
    ASSERT_EQ(parser.parse(input), ParseOutcome::kRequest);

    EXPECT_EQ(parser.arguments()[1].data(), input.data() + input.find('k'));
}

TEST(RequestParser, TakesOneByteAtATimeFromAMovingBuffer) {
    const std::string input = "*2\r\n$12\r\nabcdefghijkl\r\n$0\r\n\r\n";
    RequestParser parser;
    for (std::size_t size = 1; size < input.size(); ++size) {
        const std::string part = input.substr(0, size);
        ASSERT_EQ(parser.parse(part), ParseOutcome::kIncomplete) << size;
    }
    ASSERT_EQ(parser.parse(input), ParseOutcome::kRequest);

    EXPECT_EQ(words_of(parser), (Words{"abcdefghijkl", ""}));
}

TEST(RequestParser, LeavesWhatIsBehindTheRequest) {
    const std::string input = "*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nQUIT\r\n";
    RequestParser parser;
    ASSERT_EQ(parser.parse(input), ParseOutcome::kRequest);
    const std::size_t size = parser.advance();
    ASSERT_EQ(size, input.size() / 2);
    ASSERT_EQ(parser.parse(std::string_view(input).substr(size)), ParseOutcome::kRequest);

    EXPECT_EQ(words_of(parser), Words{"QUIT"});
}

TEST(RequestParser, GivesTheSameRequestAgainAfterRewind) {
    const std::string input = "*1\r\n$4\r\nPING\r\n";
    RequestParser parser;
    ASSERT_EQ(parser.parse(input), ParseOutcome::kRequest);
    parser.rewind();
    ASSERT_EQ(parser.parse(input), ParseOutcome::kRequest);

    EXPECT_EQ(words_of(parser), Words{"PING"});
}

TEST(RequestParser, TakesNothingFromAnEmptyOrNegativeArray) {
    EXPECT_EQ(parse_whole("*0\r\n"), Words{});
    EXPECT_EQ(parse_whole("*-10\r\n"), Words{});
}

TEST(RequestParser, SaysHowMuchALargeArgumentNeeds) {
    const std::string input = "*2\r\n$3\r\nSET\r\n$100000\r\nabc";
    RequestParser parser;
    ASSERT_EQ(parser.parse(input), ParseOutcome::kIncomplete);

    EXPECT_EQ(parser.wanted(), input.size() - 3 + 100'000 + 2);
}

TEST(RequestParser, RefusesWhatRedisRefusesInItsWords) {
    EXPECT_EQ(error_of("*3\r\n$3\r\nSET\r\n$1\r\nx\r\nfooz\r\n"), "expected '$', got 'f'");
    EXPECT_EQ(error_of("*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$-10\r\n"), "invalid bulk length");
    EXPECT_EQ(error_of("*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$2000000000\r\n"), "invalid bulk length");
    EXPECT_EQ(error_of("*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$blabla\r\n"), "invalid bulk length");
    EXPECT_EQ(error_of("*2147483648\r\n"), "invalid multibulk length");
    EXPECT_EQ(error_of("*+1\r\n"), "invalid multibulk length");
    EXPECT_EQ(error_of("*01\r\n"), "invalid multibulk length");
    EXPECT_EQ(error_of("set \"\"\"test-key\"\"\" test-value\r\n"), "unbalanced quotes in request");
}

TEST(RequestParser, RefusesLinesThatDoNotEnd) {
    const std::string digits(70'000, '1');
    EXPECT_EQ(error_of("*" + digits), "too big mbulk count string");
    EXPECT_EQ(error_of("*1\r\n$" + digits), "too big bulk count string");
    EXPECT_EQ(error_of("A" + digits), "too big inline request");
}

TEST(RequestParser, StaysFailed) {
    RequestParser parser;
    ASSERT_EQ(parser.parse("*x\r\n"), ParseOutcome::kError);

    EXPECT_EQ(parser.parse("*1\r\n$4\r\nPING\r\n"), ParseOutcome::kError);
}

TEST(RequestParser, TakesInlineCommands) {
    EXPECT_EQ(parse_whole("PING\r\n"), Words{"PING"});
    EXPECT_EQ(parse_whole("  SET  a b \n"), (Words{"SET", "a", "b"}));
    EXPECT_EQ(parse_whole("\r\n"), Words{});
}

TEST(RequestParser, ReadsQuotesOfInlineCommands) {
    EXPECT_EQ(parse_whole("SET \"a b\" 'c d'\n"), (Words{"SET", "a b", "c d"}));
    EXPECT_EQ(parse_whole("SET \"\\x41\\n\\q\" 'it\\'s'\n"), (Words{"SET", "A\nq", "it's"}));
    EXPECT_EQ(parse_whole("SET \"\" ''\n"), (Words{"SET", "", ""}));
    EXPECT_EQ(error_of("SET \"a\n"), "unbalanced quotes in request");
    EXPECT_EQ(error_of("SET 'a'b\n"), "unbalanced quotes in request");
}

// Each byte must be looked at a bounded number of times, also when a large request trickles in.
TEST(RequestParser, RemembersHowFarItIs) {
    constexpr int kArguments = 100'000;
    std::string input = "*" + std::to_string(kArguments) + "\r\n";
    for (int i = 0; i < kArguments; ++i) {
        input += "$2\r\nab\r\n";
    }
    RequestParser parser;
    for (std::size_t size = 0; size < input.size(); size += 100) {
        ASSERT_EQ(parser.parse(std::string_view(input).substr(0, size)), ParseOutcome::kIncomplete);
    }
    ASSERT_EQ(parser.parse(input), ParseOutcome::kRequest);

    EXPECT_EQ(parser.arguments().size(), kArguments);
}

}  // namespace
}  // namespace kvstore::resp
