#include "cli/main.h"

// Read by jemalloc where it is linked. Freed memory goes back to the system within a tenth of a
// second, also when nothing is allocated any more. No budget counts it until then: with a delay of
// seconds, a load of large values keeps more than 100 MiB of it.
extern "C" {
// NOLINTNEXTLINE(readability-identifier-naming): jemalloc's name for it
const char* malloc_conf = "background_thread:true,dirty_decay_ms:100,muzzy_decay_ms:0";
}

int main(int argc, char** argv) {
    return kvstore::cli::run_main(argc, argv);
}
