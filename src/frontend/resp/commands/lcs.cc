// LCS: the longest common subsequence of two strings.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "frontend/resp/commands/family.h"
#include "frontend/resp/internal/arguments.h"

namespace kvstore::resp {
namespace {

// Of the table below, as in Redis (proto-max-bulk-len).
constexpr std::uint64_t kTableBytesMax = 512ULL << 20U;

struct LcsOptions {
    bool wants_length = false;
    bool wants_places = false;
    bool wants_match_lengths = false;
    std::int64_t match_length_min = 0;
};

// Lengths of the longest common subsequences of all pairs of prefixes.
class LcsTable {
public:
    LcsTable(ByteView a, ByteView b) : width_(b.size() + 1), cells_((a.size() + 1) * width_) {
        for (std::size_t i = 1; i <= a.size(); ++i) {
            for (std::size_t j = 1; j <= b.size(); ++j) {
                cells_[(i * width_) + j] = a[i - 1] == b[j - 1]
                                               ? at(i - 1, j - 1) + 1
                                               : std::max(at(i - 1, j), at(i, j - 1));
            }
        }
    }
    [[nodiscard]] std::uint32_t at(std::size_t i, std::size_t j) const {
        return cells_[(i * width_) + j];
    }

private:
    std::size_t width_;
    std::vector<std::uint32_t> cells_;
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
            if (table.at(i - 1, j) > table.at(i, j - 1)) {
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
std::string_view take_options(Call& call, LcsOptions& options) {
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

Outcome lcs_command(Call& call) {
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
    if ((a.size() + 1) > kTableBytesMax / sizeof(std::uint32_t) / (b.size() + 1)) {
        return call.fail(
            "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
    }
    if (!call.make_room((a.size() + 1) * (b.size() + 1) * sizeof(std::uint32_t))) {
        return Outcome::kReplied;
    }
    const LcsTable table(a, b);
    if (options.wants_length) {
        return call.integer(table.at(a.size(), b.size()));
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
        {"lcs", -3, kRead, kFlagReadonly | kFlagReturnsValues, kTwoKeys, Permission::kKeys, lcs_command,
         "7.0.0", "Computes the longest subsequence that two values share"},
    };
    // clang-format on
}

}  // namespace kvstore::resp
