#include "query/pattern/pattern.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <re2/re2.h>

#include "base/text/ascii.h"
#include "query/pattern/pattern_syntax.h"

namespace kvstore::query {
namespace {

using NodeKind = PatternNode::Kind;

// Markers and symbols are code points of one or two bytes. Markers come first.
constexpr unsigned kMarkersMax = 32;
constexpr std::string_view kAnyMarkers = R"([\x00-\x1f]*)";
constexpr std::size_t kSymbolsMax = 1000;
constexpr std::uint64_t kUnboundedLength = kUnboundedCount;
constexpr std::size_t kStepsOfAMatch = 16;
// RE2 usually takes one step for a byte. At worst, it visits each state that can be active.
// Usual patterns with many states, such as those of dates and addresses, are for short texts and
// never meet the worst case. So only a long text is charged for it in full.
constexpr std::uint64_t kStatesOfAStep = 16;
constexpr std::size_t kShortTextBytes = 512;
// For one such match, however large the value is. At worst, they take a third of a second.
constexpr std::uint64_t kWideMatchStepsMax = 16U << 20U;

Status pattern_too_large() {
    return {Code::kTooLarge,
            "with its counts written out, the pattern has more than 20,000 parts or 1,000 "
            "repetitions of one; use minLength and maxLength instead of large counts"};
}

std::string re2_escape(unsigned code) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    return {
        '\\', 'x', '{', kDigits[code >> 8U], kDigits[(code >> 4U) & 15U], kDigits[code & 15U], '}'};
}

// Maps characters to symbols. Two have the same symbol if no set of the pattern separates them.
class Alphabet {
public:
    // Returns: the size that it adds to the pattern's.
    Result<std::size_t> build(const PatternNode& root) {
        constexpr std::size_t kWorkOfAPart = 64;
        const std::size_t range_count = add_sets(root);
        std::ranges::sort(starts_);
        starts_.erase(std::ranges::unique(starts_).begin(), starts_.end());
        const std::size_t size = (range_count + (sets_.size() * starts_.size())) / kWorkOfAPart;
        if (size > kPatternSizeMax) {
            return pattern_too_large();
        }
        classes_.assign(starts_.size(), 0);
        for (const auto& [set, text] : sets_) {
            KVSTORE_TRY_OK(separate(set));
        }
        for (auto& [set, text] : sets_) {
            text = text_of(set);
        }
        for (char32_t code = 0; code < ascii_.size(); ++code) {
            ascii_[code] = symbol_of_class(classes_[interval_of(code)]);
        }
        return size;
    }

    struct SetText {
        std::string text;  // for RE2
        std::size_t size = 0;
    };
    // Requires: the set is one of the pattern's.
    [[nodiscard]] const SetText& find(const CodeRanges& set) const { return sets_.at(set); }
    void forget_sets() { sets_.clear(); }

    void append_symbol(std::string& to, char32_t code) const {
        const unsigned symbol =
            code < ascii_.size() ? ascii_[code] : symbol_of_class(classes_[interval_of(code)]);
        if (symbol < 0x80) {
            to += static_cast<char>(symbol);
        } else {
            to += static_cast<char>(0xc0U | (symbol >> 6U));
            to += static_cast<char>(0x80U | (symbol & 0x3fU));
        }
    }

private:
    // Capitals are left out, since RE2 turns [Aa] into a letter without case, and some of its
    // versions then confuse it with others.
    static std::uint16_t symbol_of_class(std::size_t number) {
        const std::size_t symbol = kMarkersMax + number;
        return static_cast<std::uint16_t>(symbol < 'A' ? symbol : symbol + ('Z' - 'A' + 1));
    }

    [[nodiscard]] std::size_t interval_of(char32_t code) const {
        return static_cast<std::size_t>(std::ranges::upper_bound(starts_, code) - starts_.begin()) -
               1;
    }

    template <typename Visit>
    void visit_intervals(const CodeRanges& set, Visit visit) const {
        for (const auto& [first, last] : set) {
            for (std::size_t i = interval_of(first); i < starts_.size() && starts_[i] <= last;
                 ++i) {
                visit(i);
            }
        }
    }

    // Returns: the number of their ranges.
    std::size_t add_sets(const PatternNode& node) {
        std::size_t count = node.set.size();
        if (node.kind == NodeKind::kSet && sets_.try_emplace(node.set).second) {
            for (const auto& [first, last] : node.set) {
                starts_.insert(starts_.end(), {first, last + 1});
            }
        }
        for (const PatternNode& part : node.parts) {
            count += add_sets(part);
        }
        return count;
    }

    // Splits each class that is partly in the set.
    Status separate(const CodeRanges& set) {
        constexpr std::uint16_t kNone = UINT16_MAX;
        for (std::uint16_t& each : classes_) {
            each *= 2;
        }
        visit_intervals(set, [this](std::size_t i) { ++classes_[i]; });
        std::vector<std::uint16_t> numbers(2 * class_count_, kNone);
        class_count_ = 0;
        for (std::uint16_t& each : classes_) {
            if (numbers[each] == kNone) {
                numbers[each] = static_cast<std::uint16_t>(class_count_++);
            }
            each = numbers[each];
        }
        if (class_count_ > kSymbolsMax) {
            return {Code::kTooLarge,
                    "a pattern names at most 1,000 different characters; use enum"};
        }
        return {};
    }

    [[nodiscard]] SetText text_of(const CodeRanges& set) const {
        CodeRanges symbols;
        visit_intervals(set, [&](std::size_t i) {
            symbols.emplace_back(symbol_of_class(classes_[i]), symbol_of_class(classes_[i]));
        });
        if (symbols.empty()) {
            symbols.emplace_back(symbol_of_class(kSymbolsMax), symbol_of_class(kSymbolsMax));
        }
        SetText result{.text = "["};
        for (const auto& [first, last] : normalized(std::move(symbols))) {
            result.text += re2_escape(first) + '-' + re2_escape(last);
            ++result.size;
        }
        result.text += ']';
        return result;
    }

    std::map<CodeRanges, SetText> sets_;
    std::vector<char32_t> starts_{0};     // of the intervals in which no set begins or ends
    std::vector<std::uint16_t> classes_;  // of those
    std::size_t class_count_ = 1;
    std::array<std::uint16_t, 128> ascii_{};
};

struct PatternProgram;

struct PatternAssertion {
    NodeKind kind = NodeKind::kStart;
    bool is_negated = false;
    std::uint64_t last_place = 0;  // no match reaches it after more characters
    std::unique_ptr<PatternProgram> lookahead{};
};

struct PatternProgram {
    std::unique_ptr<RE2> re2;
    // In the order of the pattern; the place of each is its marker. Empty: RE2 tests ^ and $ itself.
    std::vector<PatternAssertion> assertions;
    // A match may test assertions at the end of a repetition, and then earlier ones at the start of
    // the next. For that, all markers of a place are written twice.
    bool repeats_markers = false;
    std::uint64_t length_max = 0;  // of a match, in characters
    std::uint64_t width = 0;       // states that can be active at once
};

// What is known of the matches of a part of a pattern.
struct PatternExtent {
    [[nodiscard]] bool has_one_length() const { return least == most && most < kUnboundedLength; }

    std::uint64_t least = 0;  // characters
    std::uint64_t most = 0;
    std::uint64_t size = 0;
    std::uint64_t width = 0;        // states that can be active at once
    std::uint64_t repetitions = 1;  // the highest product of nested counts
};

// Where a match can reach a part of a pattern.
struct PatternPlace {
    std::uint64_t last = kUnboundedLength;  // in characters
    bool is_single = false;                 // one run of RE2 reaches it at only one place
};

bool needs_markers(const PatternNode& node) {
    return node.kind >= NodeKind::kWordBoundary || std::ranges::any_of(node.parts, needs_markers);
}

// Writes one program for RE2. `size` is that of the whole pattern so far.
class ProgramWriter {
public:
    ProgramWriter(const Alphabet& alphabet, std::size_t& size) : alphabet_(alphabet), size_(size) {}

    Result<PatternProgram> run(const PatternNode& root, PatternPlace place) {
        constexpr std::size_t kSizeOfAProgram = 16;
        has_markers_ = needs_markers(root);
        KVSTORE_TRY(const PatternExtent extent, write(root, place));
        size_ += kSizeOfAProgram + extent.size;
        if (size_ > kPatternSizeMax) {
            return pattern_too_large();
        }
        program_.length_max = extent.most;
        program_.width = extent.width;
        // A part takes a few instructions of 8 bytes. The rest is for RE2's cache, which only
        // affects its speed.
        RE2::Options options(RE2::Quiet);
        options.set_max_mem(static_cast<std::int64_t>((256U << 10U) + (extent.size * 1024)));
        program_.re2 = std::make_unique<RE2>(text_, options);
        if (!program_.re2->ok()) {
            return Status(Code::kInternal, "RE2 refuses the pattern: " + program_.re2->error());
        }
        return std::move(program_);
    }

private:
    Result<PatternExtent> write(const PatternNode& node, PatternPlace place) {
        Result<PatternExtent> extent = PatternExtent();
        switch (node.kind) {
            case NodeKind::kSet: extent = write_set(node); break;
            case NodeKind::kSequence: extent = write_sequence(node, place); break;
            case NodeKind::kChoice: extent = write_choice(node, place); break;
            case NodeKind::kRepeat: extent = write_repeat(node, place); break;
            default: extent = write_assertion(node, place);
        }
        if (extent.ok() &&
            (extent->size > kPatternSizeMax || extent->repetitions > kPatternCountMax)) {
            return pattern_too_large();
        }
        return extent;
    }

    PatternExtent write_set(const PatternNode& node) {
        const Alphabet::SetText& set = alphabet_.find(node.set);
        text_.append(has_markers_ ? kAnyMarkers : "") += set.text;
        const unsigned extra = has_markers_ ? 1 : 0;
        return {.least = 1, .most = 1, .size = set.size + extra, .width = 1 + extra};
    }

    Result<PatternExtent> write_sequence(const PatternNode& node, PatternPlace place) {
        PatternExtent all{.size = node.parts.empty() ? 1U : 0U};
        std::uint64_t width_of_single = 0;  // such parts are active one after the other
        for (const PatternNode& part : node.parts) {
            KVSTORE_TRY(const PatternExtent extent, write(part, place));
            all.least += extent.least;
            all.most = std::min(all.most + extent.most, kUnboundedLength);
            all.size += extent.size;
            all.repetitions = std::max(all.repetitions, extent.repetitions);
            place.last = std::min(place.last + extent.most, kUnboundedLength);
            place.is_single = place.is_single && extent.has_one_length();
            width_of_single = std::max(width_of_single, place.is_single ? extent.width : 0);
            all.width += place.is_single ? 0 : extent.width;
            place =
                part.kind == NodeKind::kStart ? PatternPlace{.last = 0, .is_single = true} : place;
        }
        all.width += width_of_single;
        return all;
    }

    Result<PatternExtent> write_choice(const PatternNode& node, PatternPlace place) {
        PatternExtent all{.least = kUnboundedLength};
        std::string_view before = "(?:";
        for (const PatternNode& part : node.parts) {
            text_ += std::exchange(before, "|");
            KVSTORE_TRY(const PatternExtent extent, write(part, place));
            all.least = std::min(all.least, extent.least);
            all.most = std::max(all.most, extent.most);
            all.size += extent.size;
            all.width += extent.width;
            all.repetitions = std::max(all.repetitions, extent.repetitions);
        }
        text_ += ')';
        return all;
    }

    Result<PatternExtent> write_repeat(const PatternNode& node, PatternPlace place) {
        const std::size_t assertion_count = program_.assertions.size();
        const bool is_unbounded = node.most == kUnboundedCount;
        text_ += "(?:";
        KVSTORE_TRY(PatternExtent extent,
                    write(node.parts.front(), node.most > 1 ? PatternPlace() : place));
        text_ += "){" + std::to_string(node.least) + ',' +
                 (is_unbounded ? "" : std::to_string(node.most)) + '}';
        if (node.most > 1 && program_.assertions.size() > assertion_count) {
            program_.repeats_markers = true;
            if (node.least > 1 && extent.least == 0) {
                return Status(Code::kInvalidArgument,
                              "a count of 2 or more is not supported for a group that has an "
                              "assertion and can be empty");
            }
        }
        const std::uint64_t copies = std::max(1U, is_unbounded ? node.least : node.most);
        extent.width *= place.is_single && extent.has_one_length() ? 1 : copies;
        extent.least *= node.least;
        extent.most = std::min(extent.most * node.most, kUnboundedLength);
        extent.size = (extent.size * copies) + 1;
        extent.repetitions *= copies;
        return extent;
    }

    Result<PatternExtent> write_assertion(const PatternNode& node, PatternPlace place) {
        if (!has_markers_) {
            text_ += node.kind == NodeKind::kStart ? "\\A" : "\\z";
            return PatternExtent{.size = 1, .width = 1};
        }
        if (program_.assertions.size() == kMarkersMax) {
            return Status(Code::kTooLarge,
                          R"(a pattern with a lookahead or \b has at most 32 assertions)");
        }
        PatternAssertion assertion{.kind = node.kind,
                                   .is_negated = node.is_negated,
                                   .last_place = node.kind == NodeKind::kStart ? 0 : place.last};
        if (node.kind == NodeKind::kLookahead) {
            ProgramWriter writer(alphabet_, size_);
            KVSTORE_TRY(PatternProgram inner,
                        writer.run(node.parts.front(), {.last = place.last, .is_single = true}));
            assertion.lookahead = std::make_unique<PatternProgram>(std::move(inner));
        }
        text_.append(kAnyMarkers) += re2_escape(static_cast<unsigned>(program_.assertions.size()));
        program_.assertions.push_back(std::move(assertion));
        return PatternExtent{.size = 2, .width = 2};
    }

    const Alphabet& alphabet_;
    std::size_t& size_;
    bool has_markers_ = false;
    std::string text_;
    PatternProgram program_;
};

// One text as the symbols and markers of one program. After the last step, its results mean nothing.
class MarkedText {
public:
    MarkedText(const PatternProgram& program, std::string_view text, std::size_t& steps_left)
        : program_(program), text_(text), steps_left_(steps_left) {}

    void write(const Alphabet& alphabet, bool keeps_starts) {
        if (!spend((text_.size() + 1) * (1 + program_.assertions.size()))) {
            return;
        }
        std::vector<std::optional<MarkedText>> inner(program_.assertions.size());
        for (std::size_t i = 0; i < inner.size(); ++i) {
            if (const PatternProgram* const lookahead = program_.assertions[i].lookahead.get()) {
                inner[i]
                    .emplace(*lookahead, text_, steps_left_)
                    .write(alphabet, /*keeps_starts=*/true);
            }
        }
        std::string_view rest = text_;
        for (std::size_t place = 0; steps_left_ > 0; ++place) {
            const std::size_t start = marked_.size();
            if (keeps_starts) {
                starts_.push_back(static_cast<std::uint32_t>(start));
            }
            for (std::size_t i = 0; i < inner.size(); ++i) {
                if (holds(program_.assertions[i], inner[i], place, text_.size() - rest.size())) {
                    marked_ += static_cast<char>(i);
                }
            }
            if (program_.repeats_markers) {
                marked_ += marked_.substr(start);
            }
            if (rest.empty()) {
                break;
            }
            alphabet.append_symbol(marked_, take_code_point(rest));
        }
    }

    bool has_match() { return match(0, marked_.size(), RE2::UNANCHORED); }

private:
    bool spend(std::uint64_t steps) {
        steps_left_ -= std::min<std::uint64_t>(steps, steps_left_);
        return steps_left_ > 0;
    }

    bool match(std::size_t from, std::size_t to, RE2::Anchor anchor) {
        const bool is_wide = program_.width > kStatesOfAStep && to - from > kShortTextBytes;
        const std::uint64_t steps_of_a_byte = 1 + (program_.width / (is_wide ? 1 : kStatesOfAStep));
        const std::uint64_t steps = kStepsOfAMatch + ((to - from) * steps_of_a_byte);
        const bool is_too_long = is_wide && steps > kWideMatchStepsMax;
        return spend(is_too_long ? steps_left_ : steps) &&
               program_.re2->Match(marked_, from, to, anchor, nullptr, 0);
    }

    bool has_match_at(std::size_t place) {
        const std::uint64_t after = place + program_.length_max + 1;
        return steps_left_ > 0 && match(starts_[place],
                                        after < starts_.size() ? starts_[after] : marked_.size(),
                                        RE2::ANCHOR_START);
    }

    [[nodiscard]] bool is_word_byte(std::size_t at) const {
        const char byte = at < text_.size() ? text_[at] : ' ';
        return is_letter(byte) || is_digit(byte) || byte == '_';
    }

    // `place` counts characters, and `at` bytes.
    bool holds(const PatternAssertion& assertion,
               std::optional<MarkedText>& inner,
               std::size_t place,
               std::size_t at) const {
        if (place > assertion.last_place) {
            return false;
        }
        if (inner) {
            return inner->has_match_at(place) != assertion.is_negated;
        }
        if (assertion.kind == NodeKind::kWordBoundary) {
            return ((at > 0 && is_word_byte(at - 1)) != is_word_byte(at)) != assertion.is_negated;
        }
        return at == (assertion.kind == NodeKind::kStart ? 0 : text_.size());
    }

    const PatternProgram& program_;
    const std::string_view text_;
    std::size_t& steps_left_;
    std::string marked_;
    std::vector<std::uint32_t>
        starts_;  // in `marked_`, of each character's markers and of the end's
};

}  // namespace

struct Pattern::Compiled {
    Alphabet alphabet;
    PatternProgram program;
    std::size_t size = 0;
};

Result<Pattern> Pattern::compile(std::string_view text, UnicodeProperties& properties) {
    KVSTORE_TRY(const PatternNode root, parse_pattern(text, properties));
    const auto compiled = std::make_shared<Compiled>();
    KVSTORE_TRY(compiled->size, compiled->alphabet.build(root));
    KVSTORE_TRY(compiled->program, ProgramWriter(compiled->alphabet, compiled->size).run(root, {}));
    compiled->alphabet.forget_sets();
    Pattern pattern;
    pattern.compiled_ = compiled;
    return pattern;
}

std::size_t Pattern::size() const {
    return compiled_->size;
}

bool Pattern::is_found_in(std::string_view text, std::size_t& steps_left) const {
    MarkedText marked(compiled_->program, text, steps_left);
    marked.write(compiled_->alphabet, /*keeps_starts=*/false);
    return marked.has_match();
}

}  // namespace kvstore::query
