#include "cost_cases.h"

#include <fstream>
#include <iomanip>
#include <iterator>
#include <sstream>
#include <string_view>
#include <utility>

#include "sim/give_up.h"

namespace kvstore::storm {
namespace {

// All numbers of elements have the same width, so they sort as text.
constexpr std::size_t kFirstElement = 1'000'000;
constexpr std::size_t kPaddingBytes = 24;
constexpr std::size_t kValueBytesPerElement = 10;
constexpr ByteView kDumpedString("\x00\x01\x76\x09\x00\x41\xfa\x9f\x7e\x4d\xbe\xe9\x7f", 13);

std::vector<std::string> lines_without_comments(const std::string& path) {
    std::ifstream file(path);
    if (!file) {
        give_up("cannot open " + path + "; run the test in the root of the clone");
    }
    std::vector<std::string> lines;
    for (std::string line; std::getline(file, line);) {
        if (!line.empty() && !line.starts_with('#')) {
            lines.push_back(line);
        }
    }
    return lines;
}

std::set<std::string> set_of_words(const std::string& text) {
    std::istringstream words(text);
    return {std::istream_iterator<std::string>(words), std::istream_iterator<std::string>()};
}

std::string replaced(std::string text, std::string_view name, const std::string& value) {
    for (std::size_t at = text.find(name); at != std::string::npos;
         at = text.find(name, at + value.size())) {
        text.replace(at, name.size(), value);
    }
    return text;
}

std::string with_brackets_repeated(std::string line, const CostScale& scale) {
    for (std::size_t open = line.find(" [ "); open != std::string::npos; open = line.find(" [ ")) {
        const std::size_t close = line.find(" ]", open);
        if (close == std::string::npos) {
            give_up("a bracket is not closed in: " + line);
        }
        const std::string words = line.substr(open + 2, close - open - 2);
        std::string all;
        for (std::size_t i = 0; i < scale.size / kFillRounds; ++i) {
            all += replaced(words, "#", std::to_string(kFirstElement + scale.first_repeat + i));
        }
        line.replace(open, close + 2 - open, all);
    }
    return line;
}

std::string with_placeholders_replaced(std::string line, const CostScale& scale) {
    line = replaced(std::move(line), "%", std::string(kPaddingBytes, 'x'));
    line = replaced(std::move(line), "{size}", std::to_string(scale.size));
    line = replaced(std::move(line), "{hundredth}", std::to_string(scale.size / kFillRounds));
    line = replaced(std::move(line), "{half}", std::to_string((scale.size / 2) + scale.run));
    line = replaced(
        std::move(line), "{some}", std::to_string(kFirstElement + (scale.size / 2) + scale.run));
    if (line.contains("{value}")) {
        const char letter = static_cast<char>('a' + (scale.run % 26));
        line = replaced(
            std::move(line), "{value}", std::string(scale.size * kValueBytesPerElement, letter));
    }
    return with_brackets_repeated(" " + line, scale);
}

}  // namespace

CostCases read_cost_cases(const std::string& path) {
    constexpr std::string_view kFill = "fill:";
    constexpr std::string_view kGrows = "grows:";
    CostCases all;
    std::set<std::string> growing;
    for (const std::string& line : lines_without_comments(path)) {
        if (line.starts_with(kFill)) {
            all.fill.push_back(line.substr(kFill.size()));
        } else if (line.starts_with(kGrows)) {
            growing = set_of_words(line.substr(kGrows.size()));
        } else {
            all.cases.push_back({.line = line, .growing = growing});
        }
    }
    return all;
}

CostScript expand_cost_line(std::string line, const CostScale& scale) {
    std::istringstream words(with_placeholders_replaced(std::move(line), scale) + " ;");
    CostScript script;
    CostPipeline* part = &script.measured;
    CostCommand command;
    for (std::string word; words >> std::quoted(word);) {
        if (word == "!" || word == "?") {
            (word == "!" ? command.must_fail : command.may_be_null) = true;
        } else if (word != ";" && word != ">>" && word != "<<") {
            command.words.push_back(word == "{payload}" ? Bytes(kDumpedString)
                                                        : replaced(word, "{newline}", "\n"));
        } else if (!command.words.empty()) {
            part->push_back(std::exchange(command, {}));
        }
        if (word == ">>") {
            script.before = std::exchange(script.measured, {});
        } else if (word == "<<") {
            part = &script.after;
        }
    }
    return script;
}

std::vector<KnownExcess> read_known_excesses(const std::string& path) {
    std::vector<KnownExcess> rows;
    for (const std::string& line : lines_without_comments(path)) {
        const std::size_t colon = line.find(':');
        if (colon == std::string::npos) {
            give_up("a colon is missing in: " + line);
        }
        rows.push_back({.measures = set_of_words(line.substr(0, colon)),
                        .commands = set_of_words(line.substr(colon + 1))});
    }
    return rows;
}

}  // namespace kvstore::storm
