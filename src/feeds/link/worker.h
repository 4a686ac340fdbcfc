// Runs a link on the site that owns it. docs/internals/feeds.md has the stages.
#pragma once

#include <string>

#include "env/worker.h"
#include "feeds/base/shared.h"

namespace kvstore::feeds {

// Runs until `stop`, and reconnects after every failure. Only the worker that started last can
// store progress.
async::Task<void> run_link(Shared* shared, std::string name, env::Worker* stop);

// Makes the link's next start a rejoin (rule 6).
void begin_rejoin(LinkRecord& link);

}  // namespace kvstore::feeds
