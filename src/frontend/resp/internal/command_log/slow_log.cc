#include "frontend/resp/internal/command_log/slow_log.h"

#include <chrono>
#include <utility>

namespace kvstore::resp {

std::size_t SlowCommand::byte_count() const {
    std::size_t bytes = sizeof(*this) + address.size() + client_name.size();
    for (const Bytes& argument : arguments) {
        bytes += sizeof(Bytes) + argument.size();
    }
    return bytes;
}

void SlowLog::limit_count(std::size_t count_max) {
    count_max_ = count_max;
    trim();
}

void SlowLog::end(SlowCommand command) {
    const Duration took = clock_.read_boot_time() - command.began;
    command.duration_us = std::chrono::floor<std::chrono::microseconds>(took).count();
    if (!is_on() || command.duration_us < threshold_us_) {
        return;
    }
    command.id = next_id_++;
    command.unix_seconds =
        std::chrono::floor<std::chrono::seconds>(clock_.wall_now().time_since_epoch()).count();
    byte_count_ += command.byte_count();
    entries_.push_front(std::move(command));
    trim();
}

void SlowLog::clear() {
    entries_.clear();
    byte_count_ = 0;
}

void SlowLog::trim() {
    while (entries_.size() > count_max_ || byte_count_ > kBytesMax) {
        byte_count_ -= entries_.back().byte_count();
        entries_.pop_back();
    }
}

}  // namespace kvstore::resp
