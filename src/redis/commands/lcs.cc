// LCS: the longest common subsequence of two strings.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "redis/arguments.h"
#include "redis/commands/key_families.h"
#include "redis/program_run.h"

namespace kvstore::redis {
namespace {

// Of the table below. Redis allows as many, with four bytes each (proto-max-bulk-len).
constexpr std::uint64_t kCellsMax = 128ULL << 20U;
// A larger table is filled in a program, which can yield.
constexpr std::uint64_t kDirectCellsMax = 4ULL << 20U;

struct LcsOptions {
    bool wants_length = false;
    bool wants_places = false;
    bool wants_match_lengths = false;
    std::int64_t match_length_min = 0;
};

// For each pair of prefixes, which one to shorten on the way to a longest common subsequence.
class LcsTable {
public:
    LcsTable(ByteView a, ByteView b)
        : a_(a), b_(b), words_(bytes_for(a, b) / sizeof(std::uint64_t)) {}

    [[nodiscard]] static std::size_t bytes_for(ByteView a, ByteView b) {
        return ((a.size() * b.size() / kWordBits) + 1) * sizeof(std::uint64_t);
    }

    // `program` may be null. Returns: false if it has stopped.
    bool fill(ProgramRun* program) {
        const ByteView outer = is_transposed() ? b_ : a_;
        const ByteView inner = is_transposed() ? a_ : b_;
        // On a tie `b` is shortened, whichever string the rows are of.
        const std::uint32_t tie = is_transposed() ? 1 : 0;
        std::vector<std::uint32_t> lengths(inner.size());  // of the row above
        std::size_t cell = 0;
        for (const char byte : outer) {
            std::uint32_t diagonal = 0;
            length_ = 0;
            for (std::size_t at = 0; at < inner.size(); ++at, ++cell) {
                const std::uint32_t above = lengths[at];
                words_[cell / kWordBits] |= std::uint64_t{above + tie > length_ ? 1U : 0U}
                                            << (cell % kWordBits);
                length_ = byte == inner[at] ? diagonal + 1 : std::max(above, length_);
                lengths[at] = length_;
                diagonal = above;
            }
            if (program != nullptr && !program->workspace().keep_running(1 + (inner.size() / 2))) {
                return false;
            }
        }
        return true;
    }

    [[nodiscard]] std::uint32_t length() const { return length_; }
    // For prefixes of these sizes, whose last bytes differ.
    [[nodiscard]] bool shortens_a(std::size_t i, std::size_t j) const {
        const std::size_t cell =
            is_transposed() ? ((j - 1) * a_.size()) + i - 1 : ((i - 1) * b_.size()) + j - 1;
        const bool shortens_outer = ((words_[cell / kWordBits] >> (cell % kWordBits)) & 1U) != 0;
        return shortens_outer != is_transposed();
    }

private:
    static constexpr std::size_t kWordBits = 64;

    // A row has the size of the shorter string.
    [[nodiscard]] bool is_transposed() const { return a_.size() < b_.size(); }

    ByteView a_;
    ByteView b_;
    std::vector<std::uint64_t> words_;
    std::uint32_t length_ = 0;
};

// Stretches that are equal in both, from the end to the beginning, places inclusive.
struct Match {
    std::size_t a_first;
    std::size_t a_last;
    std::size_t b_first;
    std::size_t b_last;
    [[nodiscard]] std::size_t length() const { return a_last - a_first + 1; }
};

struct Common {
    std::string text;
    std::vector<Match> matches;
};

Common trace_back(const LcsTable& table, ByteView a, ByteView b) {
    Common common;
    std::vector<Match>& matches = common.matches;
    std::size_t i = a.size();
    std::size_t j = b.size();
    while (i > 0 && j > 0) {
        if (a[i - 1] != b[j - 1]) {
            if (table.shortens_a(i, j)) {
                --i;
            } else {
                --j;
            }
            continue;
        }
        --i;
        --j;
        common.text.push_back(a[i]);
        if (!matches.empty() && matches.back().a_first == i + 1 &&
            matches.back().b_first == j + 1) {
            matches.back().a_first = i;
            matches.back().b_first = j;
        } else {
            matches.push_back({.a_first = i, .a_last = i, .b_first = j, .b_last = j});
        }
    }
    std::ranges::reverse(common.text);
    return common;
}

// Returns: the error; empty when `options` are right.
std::string_view take_options(KeyCall& call, LcsOptions& options) {
    for (std::size_t at = 3; at < call.size(); ++at) {
        const std::string word = lower_case(call[at]);
        if (word == "idx") {
            options.wants_places = true;
        } else if (word == "len") {
            options.wants_length = true;
        } else if (word == "withmatchlen") {
            options.wants_match_lengths = true;
        } else if (word == "minmatchlen" && at + 1 < call.size()) {
            const auto length = parse_int64(call[++at]);
            if (!length) {
                return kNotAnInteger;
            }
            options.match_length_min = std::max<std::int64_t>(*length, 0);
        } else {
            return kSyntaxError;
        }
    }
    if (options.wants_length && options.wants_places) {
        return "ERR If you want both the length and indexes, please just use IDX.";
    }
    return {};
}

void reply_places(ReplyWriter& reply, Common common, const LcsOptions& options) {
    std::erase_if(common.matches, [&](const Match& match) {
        return static_cast<std::int64_t>(match.length()) < options.match_length_min;
    });
    reply.map(2);
    reply.bulk("matches");
    reply.array(common.matches.size());
    for (const Match& match : common.matches) {
        reply.array(options.wants_match_lengths ? 3 : 2);
        reply.array(2);
        reply.integer(static_cast<std::int64_t>(match.a_first));
        reply.integer(static_cast<std::int64_t>(match.a_last));
        reply.array(2);
        reply.integer(static_cast<std::int64_t>(match.b_first));
        reply.integer(static_cast<std::int64_t>(match.b_last));
        if (options.wants_match_lengths) {
            reply.integer(static_cast<std::int64_t>(match.length()));
        }
    }
    reply.pair("len", static_cast<std::int64_t>(common.text.size()));
}

Outcome lcs_command(KeyCall& call) {
    if (call.must_load_together()) {
        return Outcome::kMustWait;
    }
    mvcc::Record first;
    mvcc::Record second;
    const kv::Lookup found = call.find(0, call[1], &first);
    // The first view ends with the second look-up.
    const Bytes a(found == kv::Lookup::kFound ? first.value : ByteView());
    const kv::Lookup also_found = call.find(1, call[2], &second);
    if (found == kv::Lookup::kMustWait || also_found == kv::Lookup::kMustWait) {
        return Outcome::kMustWait;
    }
    if ((found == kv::Lookup::kFound && first.kind != mvcc::ValueKind::kString) ||
        (also_found == kv::Lookup::kFound && second.kind != mvcc::ValueKind::kString)) {
        return call.fail("ERR The specified keys must contain string values");
    }
    const ByteView b = also_found == kv::Lookup::kFound ? second.value : ByteView();
    LcsOptions options;
    if (const auto error = take_options(call, options); !error.empty()) {
        return call.fail(error);
    }
    if ((a.size() + 1) > kCellsMax / (b.size() + 1)) {
        return call.fail(
            "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
    }
    if (!call.make_room(LcsTable::bytes_for(a, b))) {
        return Outcome::kReplied;
    }
    if (a.size() * b.size() > kDirectCellsMax && !call.is_in_transaction() &&
        call.check_programs().ok()) {
        return Outcome::kMustWait;
    }
    LcsTable table(a, b);
    if (!table.fill(call.program())) {
        return Outcome::kMustWait;
    }
    if (options.wants_length) {
        return call.integer(table.length());
    }
    Common common = trace_back(table, a, b);
    if (!options.wants_places) {
        return call.bulk(common.text);
    }
    reply_places(call.reply(), std::move(common), options);
    return Outcome::kReplied;
}

}  // namespace

CommandRows lcs_commands() {
    // clang-format off
    return {
        {"lcs", -3, kRead, kFlagReadonly | kFlagReturnsValues | kFlagProgram | kFlagMovesPages, kTwoKeys, Permission::kKeys, lcs_command,
         "7.0.0", "Computes the longest subsequence that two values share"},
    };
    // clang-format on
}

}  // namespace kvstore::redis
