// Reports Redis commands to the core's access::Activity.
#pragma once

#include <cstddef>
#include <optional>

#include "access/activity.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/request_reader.h"
#include "frontend/resp/internal/runs.h"

namespace kvstore::resp {

// Adds one of the request's keys, if it has any.
void sample_request(Session& session, const Request& request);

void label_other_request(const Request& request, access::RequestLabel& label);
inline void label_request(const Request& request, access::RequestLabel& label) {
    if (request.spec == nullptr || request.spec->keys.first != 1 || request.count < 2)
        [[unlikely]] {
        label_other_request(request, label);
        return;
    }
    label.operation = request.spec->name;
    label.has_key = true;
    label.key.assign(first_key(request));
}

// Times reads that may take long without waiting, which the clock of the loop turn would miss.
class InlineTimer {
public:
    InlineTimer(Session& session, const Request& first) : session_(session), first_(first) {
        if (first.spec != nullptr && !first.spec->has(kFlagFast | kFlagWrite)) [[unlikely]] {
            start();
        }
    }

    // `count` requests have run together, or 0 if the first has run alone.
    void stop(std::size_t count) const {
        if (began_) [[unlikely]] {
            add_if_slow(*began_, count);
        }
    }

private:
    void start();
    void add_if_slow(MonotonicTime began, std::size_t count) const;

    Session& session_;
    const Request& first_;
    std::optional<MonotonicTime> began_;
};

// Requires: the slot's `began` is set. A command whose client has left is not recorded.
void add_slow_slot(access::Activity& activity, const Slot& slot);

}  // namespace kvstore::resp
