// Text for the terminal: rows in aligned columns, and lists.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore::cli {

class TextTable {
public:
    explicit TextTable(std::vector<std::string> head) { add(std::move(head)); }

    // Requires: as many cells as the head has.
    void add(std::vector<std::string> row);
    // Each line ends without blanks.
    [[nodiscard]] std::string text() const;

private:
    std::vector<std::vector<std::string>> rows_;
    std::vector<std::size_t> widths_;
};

// "a, b, c" for the separator ", ".
template <typename Texts>
[[nodiscard]] std::string joined(const Texts& texts, std::string_view separator) {
    std::string all;
    for (const auto& text : texts) {
        all.append(all.empty() ? "" : separator).append(text);
    }
    return all;
}

// The pieces between the separators, empty ones included.
[[nodiscard]] std::vector<std::string> split_at(std::string_view text, char separator);

}  // namespace kvstore::cli
