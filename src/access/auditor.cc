#include "access/auditor.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace kvstore::access {

Auditor::Auditor(kv::Kv& kv, std::uint64_t bytes_max)
    : kv_(kv), log_(kv.env(), bytes_max), anchoring_(kv.env().scheduler, 1) {}

void Auditor::note(security::AuditEvent event) {
    constexpr std::size_t kRecentMax = 128;
    security::shorten(event);
    if (event.event == "refusal") {
        refusals_.push_front(event);
        refusals_.resize(std::min(refusals_.size(), kRecentMax));
    }
    has_lines_ = true;
    log_.add(std::move(event));
}

std::vector<security::AuditEvent> Auditor::recent_refusals(bool clears) {
    std::vector<security::AuditEvent> recent(refusals_.begin(), refusals_.end());
    refusals_.resize(clears ? 0 : refusals_.size());
    return recent;
}

async::Task<Status> Auditor::flush() {
    if (!has_lines_) {
        co_return Status();
    }
    co_return co_await log_.flush();
}

Bytes Auditor::anchor_key() const {
    return "audit/" + std::to_string(kv_.self().value());
}

async::Task<Result<security::AuditAnchor>> Auditor::read_anchor() {
    KVSTORE_CO_TRY(const std::optional<Bytes> stored,
                   co_await kv_.metadata().load_row(anchor_key()));
    co_return stored ? security::decode_anchor(*stored) : security::AuditAnchor();
}

async::Task<Status> Auditor::anchor() {
    co_await anchoring_.acquire();
    const Status done = co_await anchor_exclusively();
    anchoring_.release();
    co_return done;
}

async::Task<Status> Auditor::anchor_exclusively() {
    KVSTORE_CO_TRY_OK(co_await flush());
    if (!has_lines_ || (anchored_ && anchored_->end == log_.end())) {
        co_return Status();
    }
    security::AuditAnchor anchor = anchored_.value_or(security::AuditAnchor());
    if (!anchored_) {
        KVSTORE_CO_TRY(anchor, co_await read_anchor());
        const Status verified = co_await log_.verify(anchor);
        KVSTORE_CO_TRY_OK(verified.code() == Code::kCorruption ? Status() : verified);
        if (!verified.ok()) {
            log_error("the audit log was changed while this node was down",
                      {{"reason", verified.message()}});
            anchor.breach = anchor.breach.empty() ? std::string(verified.message()) : anchor.breach;
            anchor.breach_at = log_.end().count;
        }
    }
    anchor.first = log_.first();
    anchor.end = log_.end();
    if (anchor.first > anchor.breach_at) {
        anchor.breach.clear();
    }
    KVSTORE_CO_TRY_OK(
        co_await kv_.metadata().write_own_row(anchor_key(), security::encode_anchor(anchor)));
    anchored_ = std::move(anchor);
    co_return Status();
}

async::Task<Result<security::AuditPage>> Auditor::read(security::AuditQuery query) {
    static_cast<void>(co_await flush());  // what is durable can be shown all the same
    co_return co_await log_.read(std::move(query));
}

async::Task<Result<std::uint64_t>> Auditor::verify() {
    if (!has_lines_) {
        co_return Status(Code::kConflict,
                         "there is no audit log; `kvstore security enable` starts one");
    }
    KVSTORE_CO_TRY_OK(co_await anchor());
    KVSTORE_CO_TRY(const security::AuditAnchor anchor, co_await read_anchor());
    if (!anchor.breach.empty()) {
        co_return Status(Code::kCorruption,
                         "a change to the audit log was detected at startup: " + anchor.breach);
    }
    KVSTORE_CO_TRY_OK(co_await log_.verify(anchor));
    co_return log_.end().count + 1 - log_.first();
}

}  // namespace kvstore::access
