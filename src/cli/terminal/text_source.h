// The text of a file or of stdin, however it was saved: gzip is unpacked, UTF-16 and byte-order
// marks become plain UTF-8, and where lines end with a carriage return alone, they end with a
// newline.
#pragma once

#include <cstddef>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/status.h"
#include "base/text_encoding.h"

namespace kvstore::cli {

// Runs on   One thread; blocks.
class TextSource {
public:
    // "-" is stdin. Errors: kNotFound with the name.
    static Result<TextSource> open(const std::string& path);
    // A text that is in memory already.
    explicit TextSource(Bytes stored);

    TextSource(TextSource&&) noexcept;
    TextSource& operator=(TextSource&&) = delete;
    TextSource(const TextSource&) = delete;
    TextSource& operator=(const TextSource&) = delete;
    ~TextSource();

    // Reads the text as Windows-1252. A byte order mark is then an error, and so is UTF-8 in the
    // first piece that is not ASCII. Call it before read().
    void assume_windows_1252() { is_windows_1252_ = true; }

    // The next piece of text, as soon as there is some; empty at the end.
    // Errors: kIoError; kInvalidArgument: damaged, or no text, and how to make it one.
    Result<Bytes> read();

    // As stored, so before it is unpacked.
    [[nodiscard]] std::size_t bytes_read() const { return bytes_read_; }
    // The size of the file; 0 where that is unknown.
    [[nodiscard]] std::size_t bytes_total() const { return bytes_total_; }

private:
    class Gunzip;
    // Leaves stdin open.
    struct CloseFile {
        void operator()(std::FILE* file) const;
    };
    using Read = Result<Bytes> (TextSource::*)();

    explicit TextSource(std::FILE* file);
    // Reads with `more` until `start` has what tells the format.
    Status read_start(Bytes& start, Read more);
    Status find_format();
    Result<Bytes> read_stored();
    Result<Bytes> read_unpacked();
    Result<Bytes> decode();

    std::unique_ptr<std::FILE, CloseFile> file_;
    bool knows_format_ = false;
    bool is_windows_1252_ = false;
    bool is_ascii_ = true;  // so far; only kept for Windows-1252
    std::unique_ptr<Gunzip> gunzip_;
    TextEncoding encoding_ = TextEncoding::kUtf8;
    std::optional<bool> ends_with_returns_;  // its lines, once there was text
    Bytes stored_;                           // read, and not unpacked
    Bytes unpacked_;                         // and not decoded
    std::size_t bytes_read_ = 0;
    std::size_t bytes_total_ = 0;
};

}  // namespace kvstore::cli
