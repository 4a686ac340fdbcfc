#include "cli/terminal/input.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "base/parse.h"
#include "mvcc/command.h"

namespace kvstore::cli {

Result<Bytes> read_all_input() {
    Bytes content;
    std::array<char, 1U << 16U> buffer{};
    std::size_t count = 0;
    while ((count = std::fread(buffer.data(), 1, buffer.size(), stdin)) > 0) {
        content.append(buffer.data(), count);
        if (content.size() > mvcc::kValueBytesMax) {
            return Status(Code::kTooLarge, "stdin is larger than the maximum size of a value");
        }
    }
    if (std::ferror(stdin) != 0) {
        return Status(Code::kIoError, "cannot read stdin");
    }
    return content;
}

Result<LineReader> LineReader::open(const std::string& path) {
    KVSTORE_TRY(TextSource source, TextSource::open(path));
    return LineReader(std::move(source));
}

Result<std::optional<std::string>> LineReader::next() {
    KVSTORE_TRY(const auto line, peek_line());
    if (!line) {
        return std::optional<std::string>();
    }
    std::string text(*line);
    begin_ =
        std::min(begin_ + text.size() + 1, buffer_.size());  // the last line may lack a newline
    ++line_number_;
    return std::optional(std::move(text));
}

Status LineReader::skip_line() {
    for (;;) {
        KVSTORE_TRY(const std::string_view text, peek());
        const std::size_t end = text.find('\n');
        begin_ += end == std::string_view::npos ? text.size() : end + 1;
        if (text.empty() || end != std::string_view::npos) {
            ++line_number_;
            return {};
        }
    }
}

Result<std::optional<std::string_view>> LineReader::peek_line(std::size_t offset) {
    const auto ahead = [this, offset] {
        return std::string_view(buffer_).substr(std::min(begin_ + offset, buffer_.size()));
    };
    for (std::size_t seen = 0;;) {
        if (const std::size_t end = ahead().find('\n', seen); end != std::string_view::npos) {
            return std::optional(ahead().substr(0, end));
        }
        seen = ahead().size();
        if (offset + seen > kLineBytesMax) {
            return Status(Code::kTooLarge,
                          "the line is longer than " + format_size(kLineBytesMax) +
                              "; check that the file is text with line breaks");
        }
        KVSTORE_TRY(const bool has_more, read_more());
        if (!has_more) {
            return seen == 0 ? std::nullopt : std::optional(ahead());
        }
    }
}

Result<std::string_view> LineReader::peek() {
    if (begin_ == buffer_.size()) {
        KVSTORE_TRY_OK(read_more().status());
    }
    return std::string_view(buffer_).substr(begin_);
}

void LineReader::skip(std::size_t count) {
    const std::string_view passed = std::string_view(buffer_).substr(begin_, count);
    line_number_ += static_cast<std::size_t>(std::ranges::count(passed, '\n'));
    begin_ += passed.size();
}

Result<bool> LineReader::read_more() {
    auto piece = source_.read();
    if (!piece.ok()) {
        return line_number_ == 0
                   ? piece.status()
                   : piece.status().with_context("after line " + std::to_string(line_number_));
    }
    buffer_.erase(0, begin_);
    begin_ = 0;
    buffer_ += *piece;
    return !piece->empty();
}

}  // namespace kvstore::cli
