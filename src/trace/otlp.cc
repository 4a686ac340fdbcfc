#include "trace/otlp.h"

#include <string>

#include "base/json_escape.h"

namespace kvstore::trace {
namespace {

// `lead` is the JSON before the string.
void put_text(Bytes& to, const char* lead, std::string_view text) {
    to += lead;
    to += '"';
    append_json_escaped(to, text);
    to += '"';
}

// Numbers of 64 bits are strings in OTLP's JSON.
void put_attributes(Bytes& to, std::span<const Attribute> attributes) {
    to += R"("attributes":[)";
    for (const Attribute& attribute : attributes) {
        to += to.ends_with('[') ? "" : ",";
        put_text(to, R"({"key":)", attribute.name);
        if (const auto* const number = std::get_if<std::uint64_t>(&attribute.value)) {
            put_text(to, R"(,"value":{"intValue":)", std::to_string(*number));
        } else {
            put_text(to, R"(,"value":{"stringValue":)", std::get<std::string>(attribute.value));
        }
        to += "}}";
    }
    to += ']';
}

void put_span(Bytes& to, const SpanRecord& span) {
    put_text(to, R"({"traceId":)", span.ids.trace_text());
    put_text(to, R"(,"spanId":)", id_text(span.ids.span));
    if (span.parent != 0) {
        put_text(to, R"(,"parentSpanId":)", id_text(span.parent));
    }
    put_text(to, R"(,"name":)", span.name);
    put_text(to, R"(,"startTimeUnixNano":)", std::to_string(span.begin_ns));
    put_text(to, R"(,"endTimeUnixNano":)", std::to_string(span.end_ns));
    if (!span.failure.empty()) {
        put_text(to, R"(,"status":{"code":2,"message":)", span.failure);
        to += '}';
    }
    to += R"(,"kind":)" + std::to_string(static_cast<int>(span.kind)) + ",";
    put_attributes(to, span.attributes);
    to += '}';
}

}  // namespace

Bytes encode_otlp(std::span<const Attribute> resource, std::span<const SpanRecord> spans) {
    Bytes body = R"({"resourceSpans":[{"resource":{)";
    put_attributes(body, resource);
    body += R"(},"scopeSpans":[{"scope":{"name":"kvstore"},"spans":[)";
    for (const SpanRecord& span : spans) {
        body += body.ends_with('[') ? "" : ",";
        put_span(body, span);
    }
    body += "]}]}]}";
    return body;
}

}  // namespace kvstore::trace
