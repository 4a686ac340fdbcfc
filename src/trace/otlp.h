// Spans as the body of a request of OTLP/HTTP.
#pragma once

#include <span>
#include <string_view>

#include "base/bytes.h"
#include "trace/span.h"

namespace kvstore::trace {

inline constexpr std::string_view kOtlpContentType = "application/json";

// An ExportTraceServiceRequest. `resource` describes the node.
[[nodiscard]] Bytes encode_otlp(std::span<const Attribute> resource,
                                std::span<const SpanRecord> spans);

}  // namespace kvstore::trace
