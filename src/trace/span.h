// One timed step of a request.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "env/env.h"
#include "trace/context.h"

namespace kvstore::trace {

// By the numbers of OTLP.
enum class SpanKind : std::uint8_t { kInternal = 1, kServer = 2 };

struct Attribute {
    std::string_view name;  // a literal
    std::variant<std::string, std::uint64_t> value;
};

struct SpanRecord {
    Ids ids{};
    std::uint64_t parent = 0;  // 0: none
    std::string name{};
    SpanKind kind = SpanKind::kInternal;
    std::uint64_t begin_ns = 0;  // since 1970
    std::uint64_t end_ns = 0;
    std::vector<Attribute> attributes{};
    std::string failure{};  // empty: none
};

// Ends when it is destroyed or assigned to. All functions do nothing on a span that is not open.
//
// Lifetime  Ends before its tracer.
// Runs on   The core of its env.
class Span {
public:
    Span() = default;
    Span(const Context& parent,
         env::Env& env,
         std::string_view name,
         SpanKind kind = SpanKind::kInternal) {
        if (parent.is_set()) [[unlikely]] {
            begin(parent, env, name, kind);
        }
    }

    [[nodiscard]] bool is_open() const { return open_ != nullptr; }
    [[nodiscard]] Context context() const {
        return is_open() ? Context{.tracer = open_->tracer, .ids = open_->record.ids} : Context();
    }

    void rename(std::string name);
    // Requires: `name` is a literal.
    void note(std::string_view name, std::string_view value);
    void note(std::string_view name, std::uint64_t value);
    // Requires: `kind` is the name of a code. The text of an error may hold a key.
    void fail(std::string_view kind);

    void end() { open_.reset(); }
    // Ends it without a record.
    void drop();

private:
    struct Open {
        Tracer* tracer = nullptr;
        env::Env* env = nullptr;
        SpanRecord record;
    };
    struct End {
        void operator()(Open* open) const;
    };

    void begin(const Context& parent, env::Env& env, std::string_view name, SpanKind kind);

    std::unique_ptr<Open, End> open_;
};

}  // namespace kvstore::trace
