// The replies of the Sentinel port that depend only on what the node knows of its cluster.
#pragma once

#include <string_view>

#include "frontend/resp/command_names.h"
#include "frontend/resp/request_parser.h"
#include "frontend/resp/sentinel/sentinel_view.h"
#include "redis/text/reply_writer.h"

namespace kvstore::resp {

// Answers the command SENTINEL. `service` is the name of the one master that it knows.
void answer_sentinel_command(const SentinelView& view,
                             std::string_view service,
                             Arguments arguments,
                             ReplyWriter& reply);
void answer_sentinel_info(const SentinelView& view, std::string_view service, ReplyWriter& reply);

}  // namespace kvstore::resp
