#include "cli/terminal/text_source.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include <unistd.h>
#include <zlib.h>

#include "base/assert.h"
#include "base/json_escape.h"
#include "cli/terminal/arguments.h"

namespace kvstore::cli {
namespace {

constexpr std::size_t kPieceBytes = 256U << 10U;
// The longest beginning that tells a format.
constexpr std::size_t kStartBytes = 4;

Status damaged_utf16() {
    return usage_error("the text is invalid UTF-16; save it as UTF-8");
}

// Windows-1252 equals the first 256 code points of Unicode, except from 0x80 to 0x9f.
Bytes from_windows_1252(ByteView text) {
    constexpr std::u16string_view kSpecial =
        u"\u20ac\x81\u201a\u0192\u201e\u2026\u2020\u2021\u02c6\u2030\u0160\u2039\u0152\x8d\u017d"
        u"\x8f"
        u"\x90\u2018\u2019\u201c\u201d\u2022\u2013\u2014\u02dc\u2122\u0161\u203a\u0153\x9d\u017e"
        u"\u0178";
    Bytes utf16;
    for (const char c : text) {
        const unsigned byte = static_cast<unsigned char>(c);
        const unsigned unit = byte >= 0x80 && byte < 0xa0 ? kSpecial[byte - 0x80] : byte;
        utf16 += static_cast<char>(unit & 0xffU);
        utf16 += static_cast<char>(unit >> 8U);
    }
    Bytes utf8;
    KVSTORE_ASSERT(append_as_utf8(utf8, utf16, TextEncoding::kUtf16Little) == utf16.size());
    return utf8;
}

bool is_ascii_byte(char c) {
    return static_cast<unsigned char>(c) < 0x80;
}

// Returns: the piece without a character that is cut off at its end; empty if it is not UTF-8.
ByteView valid_utf8_part(ByteView piece) {
    for (std::size_t cut = 0; cut < kStartBytes && cut <= piece.size(); ++cut) {
        if (const ByteView start = piece.substr(0, piece.size() - cut); is_utf8(start)) {
            return start;
        }
    }
    return {};
}

struct ForeignFormat {
    std::string_view start;
    std::string_view what;
};

constexpr std::array<ForeignFormat, 8> kForeignFormats{{
    {.start = "PK\x03\x04",
     .what = "this is a workbook or a zip archive; save the sheet as 'CSV UTF-8', or unpack it"},
    {.start = "\xd0\xcf\x11\xe0", .what = "this is a workbook; save the sheet as 'CSV UTF-8'"},
    {.start = "\x28\xb5\x2f\xfd",
     .what = "this is compressed with zstd; pipe it through `zstd -dc`"},
    {.start = "\xfd"
              "7zX",
     .what = "this is compressed with xz; pipe it through `xz -dc`"},
    {.start = "BZh", .what = "this is compressed with bzip2; pipe it through `bzip2 -dc`"},
    {.start = "PAR1\x15", .what = "this is a Parquet file; convert it to CSV or JSON Lines"},
    {.start = "SQLite format 3",
     .what = "this is an SQLite database; export a table with `sqlite3 -json`"},
    {.start = "REDIS00",
     .what = "this is a snapshot of Redis (RDB); load it into Redis, and copy its keys with DUMP "
             "and RESTORE"},
}};

}  // namespace

// A stream of gzip members, as gzip itself reads it.
class TextSource::Gunzip {
public:
    Gunzip() {
        KVSTORE_ASSERT(::inflateInit2(&stream_, kGzipWindow) == Z_OK);
        stream_.avail_out = 1;
    }
    Gunzip(const Gunzip&) = delete;
    Gunzip& operator=(const Gunzip&) = delete;
    ~Gunzip() { (void)::inflateEnd(&stream_); }

    // Takes from the front of `packed`. Returns: what came out, maybe nothing yet.
    Result<Bytes> take(Bytes& packed) {
        if (is_member_done_) {
            // What follows the last member is padding.
            if (!packed.starts_with("\x1f")) {
                packed.clear();
                return Bytes();
            }
            KVSTORE_ASSERT(::inflateReset(&stream_) == Z_OK);
            is_member_done_ = false;
        }
        Bytes out(kPieceBytes, '\0');
        // NOLINTBEGIN(cppcoreguidelines-pro-type-reinterpret-cast): zlib's bytes are unsigned
        stream_.next_in = reinterpret_cast<Bytef*>(packed.data());
        stream_.next_out = reinterpret_cast<Bytef*>(out.data());
        // NOLINTEND(cppcoreguidelines-pro-type-reinterpret-cast)
        stream_.avail_in = static_cast<uInt>(packed.size());
        stream_.avail_out = static_cast<uInt>(out.size());
        const int outcome = ::inflate(&stream_, Z_NO_FLUSH);
        packed.erase(0, packed.size() - stream_.avail_in);
        out.resize(out.size() - stream_.avail_out);
        if (outcome == Z_STREAM_END) {
            is_member_done_ = true;
        } else if (outcome != Z_OK && outcome != Z_BUF_ERROR) {
            return usage_error("the gzip data is corrupt");
        }
        return out;
    }

    [[nodiscard]] bool is_member_done() const { return is_member_done_; }
    // Whether more may come out without more going in.
    [[nodiscard]] bool has_more() const { return !is_member_done_ && stream_.avail_out == 0; }

private:
    static constexpr int kGzipWindow = 15 + 16;

    z_stream stream_{};
    bool is_member_done_ = false;
};

Result<TextSource> TextSource::open(const std::string& path) {
    if (path == "-") {
        return TextSource(stdin);
    }
    std::FILE* file = std::fopen(path.c_str(), "rb");
    if (file == nullptr) {
        return Status(Code::kNotFound, "cannot read " + path + ": " + std::strerror(errno));
    }
    TextSource source(file);
    std::error_code unknown;
    const auto size = std::filesystem::file_size(path, unknown);
    source.bytes_total_ = unknown ? 0 : static_cast<std::size_t>(size);
    return source;
}

TextSource::TextSource(std::FILE* file) : file_(file) {}

TextSource::TextSource(Bytes stored) : stored_(std::move(stored)) {}

TextSource::TextSource(TextSource&& other) noexcept = default;
TextSource::~TextSource() = default;

void TextSource::CloseFile::operator()(std::FILE* file) const {
    if (file != stdin) {
        (void)std::fclose(file);
    }
}

Result<Bytes> TextSource::read() {
    if (!knows_format_) {
        KVSTORE_TRY_OK(find_format());
        knows_format_ = true;
    }
    for (;;) {
        KVSTORE_TRY(Bytes text, decode());
        if (!text.empty()) {
            if (!ends_with_returns_) {
                ends_with_returns_ = ends_lines_with_returns(text);
            }
            if (*ends_with_returns_) {
                std::ranges::replace(text, '\r', '\n');
            }
            return text;
        }
        KVSTORE_TRY(const Bytes piece, read_unpacked());
        if (piece.empty()) {
            return unpacked_.empty() ? Result<Bytes>(Bytes()) : damaged_utf16();
        }
        unpacked_ += piece;
    }
}

Status TextSource::read_start(Bytes& start, Read more) {
    Bytes before;
    // A program may send a short line and wait for its answer.
    while (before.size() < kStartBytes && !before.contains('\n')) {
        KVSTORE_TRY(const Bytes piece, (this->*more)());
        if (piece.empty()) {
            break;
        }
        before += piece;
    }
    start = std::move(before);
    return {};
}

Status TextSource::find_format() {
    KVSTORE_TRY_OK(read_start(stored_, &TextSource::read_stored));
    for (const ForeignFormat& format : kForeignFormats) {
        if (stored_.starts_with(format.start)) {
            return usage_error(std::string(format.what));
        }
    }
    if (stored_.starts_with("\x1f\x8b")) {
        gunzip_ = std::make_unique<Gunzip>();
    }
    KVSTORE_TRY_OK(read_start(unpacked_, &TextSource::read_unpacked));
    const TextStart start = look_at_start(unpacked_);
    if (is_windows_1252_ && (start.mark_size > 0 || start.encoding != TextEncoding::kUtf8)) {
        return usage_error("the text is marked as UTF-8 or UTF-16; leave out --encoding");
    }
    encoding_ = start.encoding;
    unpacked_.erase(0, start.mark_size);
    return {};
}

Result<Bytes> TextSource::read_stored() {
    if (!stored_.empty() || file_ == nullptr) {
        return std::exchange(stored_, Bytes());
    }
    Bytes piece(kPieceBytes, '\0');
    ssize_t count = 0;
    do {
        count = ::read(::fileno(file_.get()), piece.data(), piece.size());
    } while (count < 0 && errno == EINTR);
    if (count < 0) {
        return Status(Code::kIoError, std::string("reading failed: ") + std::strerror(errno));
    }
    piece.resize(static_cast<std::size_t>(count));
    bytes_read_ += piece.size();
    return piece;
}

Result<Bytes> TextSource::read_unpacked() {
    if (gunzip_ == nullptr) {
        return read_stored();
    }
    for (;;) {
        Bytes packed = std::exchange(stored_, Bytes());
        if (packed.empty() && !gunzip_->has_more()) {
            KVSTORE_TRY(packed, read_stored());
            if (packed.empty()) {
                return gunzip_->is_member_done()
                           ? Result<Bytes>(Bytes())
                           : usage_error("the gzip data ends early: the file is truncated");
            }
        }
        KVSTORE_TRY(Bytes text, gunzip_->take(packed));
        stored_ = std::move(packed);
        if (!text.empty()) {
            return text;
        }
    }
}

Result<Bytes> TextSource::decode() {
    if (is_windows_1252_) {
        if (is_ascii_ && !std::ranges::all_of(unpacked_, is_ascii_byte)) {
            is_ascii_ = false;
            if (!std::ranges::all_of(valid_utf8_part(unpacked_), is_ascii_byte)) {
                return usage_error("the text is UTF-8, not Windows-1252; leave out --encoding");
            }
        }
        return from_windows_1252(std::exchange(unpacked_, Bytes()));
    }
    if (encoding_ == TextEncoding::kUtf8) {
        return std::exchange(unpacked_, Bytes());
    }
    Bytes text;
    const auto taken = append_as_utf8(text, unpacked_, encoding_);
    if (!taken) {
        return damaged_utf16();
    }
    unpacked_.erase(0, *taken);
    return text;
}

}  // namespace kvstore::cli
