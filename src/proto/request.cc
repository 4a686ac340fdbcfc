#include "proto/request.h"

#include <algorithm>
#include <string>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format.h>

#include "base/clean_text.h"
#include "base/coding.h"
#include "base/json_escape.h"

namespace kvstore::proto {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormat;
using google::protobuf::internal::WireFormatLite;

constexpr std::size_t kBytesPerField = 128;
// Of the faster way to parse. A request has more fields than levels.
constexpr std::size_t kLibraryDepthMax = 100;

Status malformed(const Descriptor& type) {
    return {Code::kInvalidArgument, "the request is not a valid " + type.full_name()};
}

// Looks before the library parses, which would keep unknown fields, log bad text and count nothing.
// NOLINTNEXTLINE(misc-no-recursion): bounded by kDepthMax
Status check_fields(ByteView bytes, const Descriptor& type, int depth, std::size_t& count) {
    if (depth > kDepthMax) {
        return {Code::kTooLarge,
                "a request has at most " + std::to_string(kDepthMax) +
                    " levels of messages; nest less deeply"};
    }
    for (Decoder from(bytes); !from.at_end();) {
        const std::uint64_t tag = from.varint();
        if (!from.ok() || tag > UINT32_MAX || tag >> 3U == 0) {
            return malformed(type);
        }
        const FieldDescriptor* const field = type.FindFieldByNumber(static_cast<int>(tag >> 3U));
        if (field == nullptr) {
            return {Code::kUnimplemented,
                    "this server does not know field " + std::to_string(tag >> 3U) + " of " +
                        type.full_name() + "; leave it out, or upgrade the server"};
        }
        // A list of numbers may come packed or one by one.
        const bool is_single = field->is_packed() && (tag & 7U) == WireFormatLite::WIRETYPE_VARINT;
        const WireFormatLite::WireType wire =
            is_single ? WireFormatLite::WIRETYPE_VARINT : WireFormat::WireTypeForField(field);
        ByteView content;
        if (wire == WireFormatLite::WIRETYPE_VARINT) {
            from.varint();
        } else {
            KVSTORE_ASSERT(wire == WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
            content = from.length_prefixed();
        }
        if (!from.ok() || (tag & 7U) != static_cast<unsigned>(wire)) {
            return malformed(type);
        }
        const auto ends_number = [](char byte) {
            return static_cast<unsigned char>(byte) < 0x80;
        };
        count += 1 + static_cast<std::size_t>(
                         field->is_packed() ? std::ranges::count_if(content, ends_number) : 0);
        if (count > kFieldsMax) {
            return {Code::kTooLarge,
                    "a request has at most " + std::to_string(kFieldsMax) +
                        " fields; divide it into several"};
        }
        if (field->type() == FieldDescriptor::TYPE_STRING && !is_utf8(content)) {
            return {Code::kInvalidArgument, field->full_name() + " must be UTF-8"};
        }
        if (field->type() == FieldDescriptor::TYPE_MESSAGE) {
            KVSTORE_TRY_OK(check_fields(content, *field->message_type(), depth + 1, count));
        }
    }
    return {};
}

bool parse_deep(ByteView bytes, google::protobuf::Message& request) {
    google::protobuf::io::CodedInputStream input(
        reinterpret_cast<const std::uint8_t*>(bytes.data()), static_cast<int>(bytes.size()));
    input.SetRecursionLimit(kDepthMax);
    return request.ParseFromCodedStream(&input);
}

}  // namespace

Result<std::size_t> parse_request(ByteView bytes, google::protobuf::Message& request) {
    const Descriptor& type = *request.GetDescriptor();
    std::size_t count = 1;
    KVSTORE_TRY_OK(check_fields(bytes, type, /*depth=*/0, count));
    const auto size = static_cast<int>(bytes.size());
    if (count <= kLibraryDepthMax ? !request.ParseFromArray(bytes.data(), size)
                                  : !parse_deep(bytes, request)) {
        return malformed(type);
    }
    return bytes.size() + (count * kBytesPerField);
}

}  // namespace kvstore::proto
