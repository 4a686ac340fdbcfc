#include "access/audit_sink.h"

#include <chrono>

#include "access/policy_sync.h"

namespace kvstore::access {

void AuditSink::record_refusal(const security::Caller* caller, security::AuditEvent event) {
    if (env_.clock.now() >= second_start_ + std::chrono::seconds(1)) {
        second_start_ = env_.clock.now();
        refusal_count_ = 0;
    }
    if (++refusal_count_ > kRefusalsPerSecondMax) {
        ++dropped_count_;
        return;
    }
    event.event = "refusal";
    record(caller, std::move(event));
}

void AuditSink::record(const security::Caller* caller, security::AuditEvent event) {
    if (destination_ == nullptr) {
        return;
    }
    event.at_ms = to_unix_ms(env_.clock.wall_now());
    if (caller != nullptr) {
        event.user = caller->credential.label();
        event.protocol = caller->origin.protocol;
        event.address = caller->origin.host;
    }
    if (env_.cores.self() == env::kHomeCore) {
        destination_->note(std::move(event));
        return;
    }
    env_.cores.post(env::kHomeCore, [to = destination_, sent = std::move(event)]() mutable {
        to->note(std::move(sent));
    });
}

}  // namespace kvstore::access
