// Errors, and the type that holds either a value or an error.
#pragma once

#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#define KVSTORE_API __attribute__((visibility("default")))

namespace kvstore {

// The numbers are the same in every language. A write that fails with any code
// but kUnknownOutcome has changed nothing.
enum class Code : std::uint16_t {
    kNotFound = 1001,  // only in the C interface
    kConflict,
    kUnavailable,
    kDeadlineExceeded,
    kUnknownOutcome,
    kUnauthenticated,
    kPermissionDenied,
    kInvalidArgument,
    kTooLarge,
    kBusy,
    kCompacted,
    kLeaseLost,
    kClosed,
    kUnsupported,
    kInternal,
    kCancelled,
    kReadOnly,  // the key is a read-only copy from another site
};

// For example "Conflict".
KVSTORE_API std::string_view name_of(Code code);

struct KVSTORE_API Error {
    Code code = Code::kInternal;
    std::string message{};
    // After kUnknownOutcome, send the same write with this id to learn its outcome.
    std::string request_id{};
    // The node of the last attempt.
    std::string node{};
    unsigned attempts = 0;
    // After kConflict, the key's revision; 0 if the key is absent.
    std::uint64_t revision = 0;

    // For example "Conflict (KVSTORE-1002): the key exists".
    [[nodiscard]] std::string text() const;
};

// Thrown when a program asks a failed Result for its value.
class KVSTORE_API Exception : public std::runtime_error {
public:
    explicit Exception(Error error) : std::runtime_error(error.text()), error_(std::move(error)) {}
    [[nodiscard]] const Error& error() const { return error_; }

private:
    Error error_;
};

// A value or an Error. value(), * and -> throw Exception if it is an error.
template <class T>
class [[nodiscard]] Result {
public:
    using value_type = T;

    // NOLINTBEGIN(google-explicit-constructor): functions return either as it is
    template <class From = T>
        requires(!std::is_same_v<std::remove_cvref_t<From>, Result> &&
                 std::is_convertible_v<From, T>)
    Result(From&& value) : state_(std::in_place_index<0>, std::forward<From>(value)) {}
    Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}
    // NOLINTEND(google-explicit-constructor)

    [[nodiscard]] bool ok() const { return state_.index() == 0; }
    // Requires: !ok().
    [[nodiscard]] const Error& error() const { return std::get<1>(state_); }
    [[nodiscard]] bool is(Code code) const { return !ok() && error().code == code; }

    T& value() & {
        check();
        return std::get<0>(state_);
    }
    const T& value() const& {
        check();
        return std::get<0>(state_);
    }
    // Returns no reference, so that a loop over `call().value()` does not dangle.
    T value() && { return std::move(value()); }

    T& operator*() & { return value(); }
    const T& operator*() const& { return value(); }
    T operator*() && { return std::move(value()); }
    T* operator->() { return &value(); }
    const T* operator->() const { return &value(); }

private:
    void check() const {
        if (!ok()) {
            throw Exception(error());
        }
    }

    std::variant<T, Error> state_;
};

template <>
class [[nodiscard]] Result<void> {
public:
    using value_type = void;

    Result() = default;
    // NOLINTNEXTLINE(google-explicit-constructor): functions return an error as it is
    Result(Error error) : error_(std::move(error)) {}

    [[nodiscard]] bool ok() const { return !error_; }
    [[nodiscard]] const Error& error() const { return error_.value(); }
    [[nodiscard]] bool is(Code code) const { return !ok() && error().code == code; }
    void value() const {
        if (error_) {
            throw Exception(*error_);
        }
    }

private:
    std::optional<Error> error_;
};

using Status = Result<void>;

}  // namespace kvstore
