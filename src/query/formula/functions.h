// The functions of numbers, texts and dates. Operands and results are in the form of ordered.h.
//
// Each requires an operation of its family, as many operands as that takes, and no null among them.
// An empty result means that an operand does not suit the operation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "base/status.h"
#include "query/values/operation.h"

namespace kvstore::query {

// Of a text that ||, concat or replace makes.
inline constexpr std::size_t kTextBytesMax = 16U << 20U;

// Booleans count as 1 and 0. Whole results of up to 64 bits are exact. Division by zero gives null.
[[nodiscard]] Bytes compute_number(Operation operation, std::span<const Bytes> operands);
// Numbers and booleans count as their JSON. Errors: kTooLarge.
Result<Bytes> compute_text(Operation operation, std::span<const Bytes> operands);
// Dates are texts in ISO 8601, and results are in UTC.
[[nodiscard]] Bytes compute_date(Operation operation, std::span<const Bytes> operands);

// Maps the letters of ASCII, Latin-1, Latin Extended-A, Greek and Cyrillic. The size stays the same.
[[nodiscard]] std::string lower_text(std::string text);
// "2026-01-31T12:00:00Z"
[[nodiscard]] std::string iso_time(std::uint64_t time_ms);

}  // namespace kvstore::query
