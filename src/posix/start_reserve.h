// The file `start-reserve` of a data directory holds disk space for the next start. Opening the log
// and the engines writes files, so without it a node on a full disk could not even serve reads.
//
// Both calls block. They ignore failures, since a node runs without the reserve too.
#pragma once

#include <string>

namespace kvstore::posix {

// Gives the space back if the disk is nearly full.
void release_start_reserve(const std::string& directory);
// Sets the space aside, but at most half of what is free.
void keep_start_reserve(const std::string& directory);

}  // namespace kvstore::posix
