// The patterns of `like`: % is any text, and _ any character.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace kvstore::query {

inline constexpr std::size_t kLikeBytesMax = 1024;

// As std::string_view::find(), in linear time.
[[nodiscard]] std::size_t find_text(std::string_view text, std::string_view part, std::size_t from);

class LikePattern {
public:
    // `escape`, if given, makes the character after it literal.
    // Errors: kTooLarge. kInvalidArgument: `escape` is not one character, or ends the pattern.
    static Result<LikePattern> parse(std::string_view pattern,
                                     std::optional<std::string_view> escape);

    // The text before the first wildcard.
    [[nodiscard]] const std::string& prefix() const { return parts_.front().front().literal; }
    [[nodiscard]] bool has_wildcard() const { return parts_.size() > 1 || parts_[0].size() > 1; }
    // Whether it is its prefix and a %.
    [[nodiscard]] bool is_prefix_test() const;

    // Takes linear time, except that it tries a part between two % that has a _ at each place where
    // the part's start matches. It adds those steps to `steps`, and gives up beyond `steps_max`.
    [[nodiscard]] bool matches(std::string_view text,
                               std::uint64_t& steps,
                               std::uint64_t steps_max) const;

private:
    // So many characters of any kind, and then a text.
    struct Piece {
        std::size_t skipped = 0;
        std::string literal{};
    };
    // What stands between two %. Its first piece skips nothing.
    using Part = std::vector<Piece>;

    // Returns: the end of the match that begins at `at`, or npos.
    static std::size_t match_at(const Part& part,
                                std::string_view text,
                                std::size_t at,
                                std::uint64_t& steps);
    static bool matches_end(const Part& part, std::string_view text);

    std::vector<Part> parts_;
};

}  // namespace kvstore::query
