#pragma once

#include <cstdio>
#include <cstdlib>
#include <string>

namespace kvstore::storm {

// Ends the test program. An assertion would print nothing, because the tests turn the log off.
[[noreturn]] inline void give_up(const std::string& why) {
    (void)std::fprintf(stderr, "%s\n", why.c_str());
    std::abort();
}

}  // namespace kvstore::storm
