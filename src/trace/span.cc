#include "trace/span.h"

#include <algorithm>

#include "trace/tracer.h"

namespace kvstore::trace {

void Span::begin(const Context& parent, env::Env& env, std::string_view name, SpanKind kind) {
    auto open = std::make_unique<Open>();
    open->tracer = parent.tracer;
    open->env = &env;
    open->record = {.ids = parent.ids,
                    .parent = parent.ids.span,
                    .name = std::string(name),
                    .kind = kind,
                    .begin_ns = parent.tracer->now_ns(env)};
    open->record.ids.span = parent.tracer->draw_id(env);
    open_.reset(open.release());
}

void Span::End::operator()(Open* open) const {
    const std::unique_ptr<Open> owned(open);
    open->record.end_ns = std::max(open->record.begin_ns, open->tracer->now_ns(*open->env));
    open->tracer->add(*open->env, std::move(open->record));
}

void Span::drop() {
    const std::unique_ptr<Open> owned(open_.release());
}

void Span::rename(std::string name) {
    if (is_open()) {
        open_->record.name = std::move(name);
    }
}

void Span::note(std::string_view name, std::string_view value) {
    if (is_open()) {
        open_->record.attributes.push_back({.name = name, .value = std::string(value)});
    }
}

void Span::note(std::string_view name, std::uint64_t value) {
    if (is_open()) {
        open_->record.attributes.push_back({.name = name, .value = value});
    }
}

void Span::fail(std::string_view kind) {
    if (is_open()) {
        open_->record.failure = kind;
    }
}

}  // namespace kvstore::trace
