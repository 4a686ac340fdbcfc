// Errors as values. A failed write always says what it may have done.
#pragma once

#include <cstdint>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/assert.h"

namespace kvstore {

// What the caller can do about it; few on purpose. Protocol codes are made in the front ends.
enum class Code : std::uint8_t {
    kOk,
    kNotFound,          // the named thing does not exist
    kAlreadyExists,     // it exists and should not
    kInvalidArgument,   // the request is wrong and will stay wrong
    kTooLarge,          // over a limit that a setting holds
    kConflict,          // a condition did not hold (compare-and-set, changed meanwhile)
    kWrongType,         // the value is of another type than the operation works on
    kOutOfRange,        // a number or position leaves its range
    kCompacted,         // the revision asked for is no longer retained
    kFutureRevision,    // the revision asked for does not exist yet
    kNotLeader,         // another node leads this shard
    kUnavailable,       // cannot be served now; try again
    kOverloaded,        // admission refused it; try again later
    kDeadlineExceeded,  // its time is up
    kDiskFull,          // no space for writes
    kMemoryFull,        // no room for writes that add data; what deletes is taken
    kIoError,           // the disk or network failed
    kCorruption,        // stored data failed its checks
    kUnauthenticated,
    kPermissionDenied,
    kUnimplemented,
    kInternal,
    kLocked,    // a transaction is in the way; try again
    kNoLease,   // the lease has ended, or never was
    kMoved,     // the shard was split or merged; route the request again
    kReadOnly,  // the key is a copy from another site
};

[[nodiscard]] std::string_view code_name(Code code) noexcept;

// What a failed call may have done. Nobody turns unknown into none.
enum class Effect : std::uint8_t {
    kNone,     // certainly nothing
    kUnknown,  // it may yet take effect
};

// Defined in base/reason.h, so that a new reason recompiles few files.
enum class Reason : std::uint8_t;

// The outcome of a call that returns nothing else.
//
// Runs on: any; a value. An OK status is one null pointer.
class [[nodiscard]] Status {
public:
    Status() noexcept = default;
    Status(Code code, Effect effect, std::string message);
    // For calls that change nothing: the effect is none.
    Status(Code code, std::string message);

    Status(const Status& other);
    Status& operator=(const Status& other);
    Status(Status&&) noexcept = default;
    Status& operator=(Status&&) noexcept = default;
    ~Status() = default;

    [[nodiscard]] bool ok() const noexcept { return rep_ == nullptr; }
    [[nodiscard]] Code code() const noexcept { return ok() ? Code::kOk : rep_->code; }
    [[nodiscard]] Effect effect() const noexcept { return ok() ? Effect::kNone : rep_->effect; }
    [[nodiscard]] Reason reason() const noexcept { return ok() ? Reason{} : rep_->reason; }
    [[nodiscard]] std::string_view message() const noexcept {
        return ok() ? std::string_view() : std::string_view(rep_->message);
    }

    // The same error with `context` and a colon before its message.
    [[nodiscard]] Status with_context(std::string_view context) const;
    [[nodiscard]] Status with_reason(Reason reason) const;
    // The same error with another text.
    [[nodiscard]] Status with_message(std::string message) const;
    // The same error, known less precisely: its effect is unknown.
    [[nodiscard]] Status with_unknown_effect() const;

    // For people: "corruption: wal/wal-00000003 at 8192: bad checksum".
    [[nodiscard]] std::string to_string() const;

private:
    struct Rep {
        Code code;
        Effect effect;
        Reason reason{};
        std::string message;
    };
    // Not inline: a Status is destroyed in many thousand places, and is nearly always ok.
    struct DeleteRep {
        void operator()(Rep* rep) const noexcept;
    };
    std::unique_ptr<Rep, DeleteRep> rep_;
};

// A value, or the Status that says why there is none.
//
// It holds a union, because std::variant is slow to compile for so many types.
template <typename T>
class [[nodiscard]] Result {
public:
    // NOLINTNEXTLINE(google-explicit-constructor): allows `return value;`
    Result(T value) : value_(std::move(value)), is_ok_(true) {}
    // NOLINTNEXTLINE(google-explicit-constructor): allows `return status;`
    Result(Status status) : status_(std::move(status)), is_ok_(false) {
        KVSTORE_ASSERT(!status_.ok());
    }

    Result(const Result& other)
        requires std::is_copy_constructible_v<T>
        : is_ok_(other.is_ok_) {
        if (is_ok_) {
            ::new (static_cast<void*>(&value_)) T(other.value_);
        } else {
            ::new (&status_) Status(other.status_);
        }
    }
    Result(Result&& other) noexcept : is_ok_(other.is_ok_) { construct_from(other); }
    // By value, so that the source may be this Result or a part of it.
    Result& operator=(Result other) noexcept {
        destroy();
        is_ok_ = other.is_ok_;
        construct_from(other);
        return *this;
    }
    ~Result() { destroy(); }

    [[nodiscard]] bool ok() const noexcept { return is_ok_; }
    [[nodiscard]] Status status() const { return ok() ? Status() : status_; }

    // Requires: ok().
    [[nodiscard]] T& value() & {
        KVSTORE_ASSERT(ok());
        return value_;
    }
    [[nodiscard]] const T& value() const& {
        KVSTORE_ASSERT(ok());
        return value_;
    }
    [[nodiscard]] T&& value() && {
        KVSTORE_ASSERT(ok());
        return std::move(value_);
    }
    T* operator->() { return &value(); }
    const T* operator->() const { return &value(); }
    T& operator*() & { return value(); }
    const T& operator*() const& { return value(); }
    T&& operator*() && { return std::move(*this).value(); }

private:
    void construct_from(Result& other) noexcept {
        if (is_ok_) {
            ::new (static_cast<void*>(&value_)) T(std::move(other.value_));
        } else {
            ::new (&status_) Status(std::move(other.status_));
        }
    }
    void destroy() noexcept {
        if (is_ok_) {
            value_.~T();
        } else {
            status_.~Status();
        }
    }

    // NOLINTBEGIN(readability-identifier-naming): these are private members of Result
    union {
        T value_;
        Status status_;
    };
    // NOLINTEND(readability-identifier-naming)
    bool is_ok_;
};

}  // namespace kvstore

#define KVSTORE_CONCAT_INNER(a, b) a##b
#define KVSTORE_CONCAT(a, b) KVSTORE_CONCAT_INNER(a, b)

// KVSTORE_TRY(auto x, f());  declares x, or returns f()'s error.
#define KVSTORE_TRY(declaration, expression)                   \
    auto KVSTORE_CONCAT(try_result_, __LINE__) = (expression); \
    if (!KVSTORE_CONCAT(try_result_, __LINE__).ok()) {         \
        return KVSTORE_CONCAT(try_result_, __LINE__).status(); \
    }                                                          \
    declaration = std::move(KVSTORE_CONCAT(try_result_, __LINE__)).value()

// The same in a coroutine: KVSTORE_CO_TRY(auto x, co_await f());
#define KVSTORE_CO_TRY(declaration, expression)                   \
    auto KVSTORE_CONCAT(try_result_, __LINE__) = (expression);    \
    if (!KVSTORE_CONCAT(try_result_, __LINE__).ok()) {            \
        co_return KVSTORE_CONCAT(try_result_, __LINE__).status(); \
    }                                                             \
    declaration = std::move(KVSTORE_CONCAT(try_result_, __LINE__)).value()

// KVSTORE_TRY_OK(f());  for a Status: goes on, or returns it.
#define KVSTORE_TRY_OK(expression)                       \
    do {                                                 \
        ::kvstore::Status kvstore_status = (expression); \
        if (!kvstore_status.ok()) {                      \
            return kvstore_status;                       \
        }                                                \
    } while (false)

#define KVSTORE_CO_TRY_OK(expression)                    \
    do {                                                 \
        ::kvstore::Status kvstore_status = (expression); \
        if (!kvstore_status.ok()) {                      \
            co_return kvstore_status;                    \
        }                                                \
    } while (false)
