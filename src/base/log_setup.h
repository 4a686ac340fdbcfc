// What only the server's program sets in the log.
#pragma once

#include <string_view>

#include "base/log.h"

namespace kvstore {

// Adds the field `node_id` to every JSON line. Requires: no other thread logs yet.
void set_log_node(std::string_view name);

// Gives `sink` a JSON copy of each line above debug that may be shown to others. The copy has the
// numbers, the texts of a few fields that hold no client's data, and only the code of an error.
void set_shareable_log_sink(LogSink sink) noexcept;

}  // namespace kvstore
