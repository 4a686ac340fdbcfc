#include "redis/text/reply_writer.h"

#include <array>
#include <charconv>

#include "base/clean_text.h"
#include "base/decimal/double_text.h"
#include "base/json_escape.h"

namespace kvstore::redis {
namespace {

constexpr std::size_t kNumberBytesMax = 24;

std::string_view code_of(Code code) {
    switch (code) {
        case Code::kOverloaded: return "BUSY ";
        case Code::kLocked: return "TRYAGAIN ";
        case Code::kMemoryFull: return "OOM ";
        case Code::kDiskFull:
        case Code::kIoError:
        case Code::kCorruption: return "MISCONF ";
        case Code::kWrongType: return "WRONGTYPE ";
        case Code::kReadOnly: return "READONLY ";
        case Code::kUnauthenticated: return "NOAUTH ";
        case Code::kPermissionDenied: return "NOPERM ";
        default: return "ERR ";
    }
}

}  // namespace

std::string error_text(const Status& why) {
    std::string text(code_of(why.code()));
    text += why.message();
    if (why.effect() == Effect::kUnknown) {
        text += " (outcome unknown: the write may yet take effect)";
    }
    return text;
}

constinit const std::array<BulkHeader, 1000> kBulkHeaders = [] {
    std::array<BulkHeader, 1000> headers{};
    for (unsigned size = 0; size < headers.size(); ++size) {
        BulkHeader& header = headers[size];
        header.text[header.size++] = '$';
        for (unsigned unit = 100; unit > 0; unit /= 10) {
            if (size >= unit || unit == 1) {
                header.text[header.size++] = static_cast<char>('0' + (size / unit % 10));
            }
        }
        header.text[header.size++] = '\r';
        header.text[header.size++] = '\n';
    }
    return headers;
}();

void ReplyWriter::header(char type, std::uint64_t number) {
    std::array<char, kNumberBytesMax> text;
    text[0] = type;
    char* end = std::to_chars(text.data() + 1, text.data() + text.size() - 2, number).ptr;
    *end++ = '\r';
    *end++ = '\n';
    to_->append(text.data(), static_cast<std::size_t>(end - text.data()));
}

void ReplyWriter::simple(std::string_view text) {
    to_->push_back('+');
    to_->append(text);
    to_->append("\r\n");
}

void ReplyWriter::error(std::string_view text, Code cause) {
    if (errors_ != nullptr) {
        errors_->count_error(text, cause);
    }
    to_->push_back('-');
    // Errors are text to every client, and may quote what one sent.
    const std::string clean = is_utf8(text) ? std::string() : clean_text(text);
    for (const char c : clean.empty() ? text : clean) {
        to_->push_back(c == '\r' || c == '\n' ? ' ' : c);
    }
    to_->append("\r\n");
}

void ReplyWriter::status(const Status& why) {
    error(error_text(why), why.code());
}

void ReplyWriter::bulk(ByteView bytes) {
    // One append of a copy costs less than three appends.
    std::array<char, 256> text;  // NOLINT(*-member-init): written below
    if (bytes.size() + kBulkOverheadMax <= text.size()) {
        const char* const end = store_bulk(text.data(), bytes);
        to_->append(text.data(), static_cast<std::size_t>(end - text.data()));
        return;
    }
    header('$', bytes.size());
    to_->append(bytes);
    to_->append("\r\n");
}

void ReplyWriter::null() {
    to_->append(protocol_ == Protocol::kResp2 ? "$-1\r\n" : "_\r\n");
}

void ReplyWriter::null_array() {
    to_->append(protocol_ == Protocol::kResp2 ? "*-1\r\n" : "_\r\n");
}

void ReplyWriter::integer(std::int64_t number) {
    if (number >= 0) {
        header(':', static_cast<std::uint64_t>(number));
    } else {
        to_->append(":" + std::to_string(number) + "\r\n");
    }
}

void ReplyWriter::map(std::size_t count) {
    if (protocol_ == Protocol::kResp2) {
        header('*', count * 2);
    } else {
        header('%', count);
    }
}

void ReplyWriter::pair(std::string_view name, ByteView value) {
    bulk(name);
    bulk(value);
}

void ReplyWriter::pair(std::string_view name, std::int64_t value) {
    bulk(name);
    integer(value);
}

void ReplyWriter::set(std::size_t count) {
    header(protocol_ == Protocol::kResp2 ? '*' : '~', count);
}

void ReplyWriter::real(double value) {
    DoubleText room;
    const ByteView text = format_double(value, room);
    if (protocol_ == Protocol::kResp2) {
        bulk(text);
    } else {
        to_->append(",").append(text).append("\r\n");
    }
}

void ReplyWriter::verbatim(std::string_view text) {
    if (protocol_ == Protocol::kResp2) {
        bulk(text);
        return;
    }
    header('=', text.size() + 4);
    to_->append("txt:");
    to_->append(text);
    to_->append("\r\n");
}

}  // namespace kvstore::redis
