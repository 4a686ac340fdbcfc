#include "frontend/resp/internal/command_log/monitors.h"

#include <algorithm>
#include <ranges>
#include <string_view>
#include <utility>

#include "frontend/resp/internal/authorization.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/session.h"

namespace kvstore::resp {
namespace {

std::size_t core_number_of(const Session& session) {
    return session.hub().env().cores.self().value();
}

// Empty if the monitor may go on.
std::string_view find_monitor_error(Session& session, bool follows_gap) {
    if (!session.hub().access().authorizer().may(session.reads(), security::Verb::kSecure)) {
        return "NOPERM this connection no longer has the permission 'secure', which MONITOR needs";
    }
    if (session.hub().access().is_guarded() && !check_may_continue(session, "monitor").ok()) {
        return "NOPERM this connection may no longer run MONITOR";
    }
    return follows_gap ? "ERR MONITOR has missed commands, because they arrived too fast" : "";
}

}  // namespace

struct Monitors::Batch {
    explicit Batch(std::shared_ptr<Monitors> of)
        : monitors(std::move(of)),
          text(monitors->take_lines()),
          follows_gap(monitors->has_dropped_.exchange(false)) {}
    Batch(const Batch&) = delete;
    Batch& operator=(const Batch&) = delete;
    ~Batch() { monitors->pending_bytes_ -= text.size(); }

    const std::shared_ptr<Monitors> monitors;
    const Bytes text;
    const bool follows_gap;
};

Monitors::~Monitors() {
    take_lines();
}

bool Monitors::contains(const Session& session) const {
    return std::ranges::count(readers_[core_number_of(session)], &session, &Reader::session) > 0;
}

void Monitors::add(Session& session) {
    if (contains(session)) {
        return;
    }
    readers_[core_number_of(session)].push_back({.session = &session});
    if (count_++ == 0) {
        has_dropped_ = false;
    }
}

void Monitors::start(const Session& session) {
    for (Reader& reader : readers_[core_number_of(session)]) {
        reader.is_started = reader.is_started || reader.session == &session;
    }
}

void Monitors::remove(const Session& session) {
    if (contains(session)) {
        count_ -= std::erase_if(readers_[core_number_of(session)],
                                [&session](Reader reader) { return reader.session == &session; });
    }
}

void Monitors::show(env::Cores& here, Bytes line) {
    if (pending_bytes_ + line.size() > kPendingBytesMax) {
        has_dropped_ = true;
        return;
    }
    pending_bytes_ += line.size();
    Line* const added = std::make_unique<Line>(Line{.text = std::move(line)}).release();
    // A copy, since the main core may free the line as soon as it is in the list.
    Line* older = newest_;
    do {
        added->older = older;
    } while (!newest_.compare_exchange_weak(older, added));
    if (older == nullptr) {
        here.post(env::kHomeCore, [self = shared_from_this()] { self->post_batch(); });
    }
}

Bytes Monitors::take_lines() {
    std::vector<std::unique_ptr<Line>> lines;
    for (Line* line = newest_.exchange(nullptr); line != nullptr; line = line->older) {
        lines.emplace_back(line);
    }
    Bytes text;
    for (const std::unique_ptr<Line>& line : lines | std::views::reverse) {
        text += line->text;
    }
    return text;
}

void Monitors::post_batch() {
    const auto batch = std::make_shared<const Batch>(shared_from_this());
    for (std::uint32_t number = 0; number < readers_.size(); ++number) {
        const env::CoreId core(number);
        home_.post(core, [batch, core] { batch->monitors->deliver(core, *batch); });
    }
}

// No handler is running, so each output ends with a whole reply. A session that is closed here
// calls remove() later.
void Monitors::deliver(env::CoreId core, const Batch& batch) {
    std::vector<Reader>& readers = readers_[core.value()];
    for (const auto [session, is_started] : readers) {
        if (!is_started || session->is_closing()) {
            continue;
        }
        const std::string_view error = find_monitor_error(*session, batch.follows_gap);
        if (!error.empty()) {
            session->send_error(error);
            session->close_after_replies();
            continue;
        }
        const std::size_t size_before = session->connection().output_size();
        session->connection().output().append(batch.text);
        session->subscriber().note_sent(size_before);
    }
    // One that does not read could stay open for long, and slow the node down meanwhile.
    count_ -= std::erase_if(readers, [](Reader reader) { return reader.session->is_closing(); });
}

}  // namespace kvstore::resp
