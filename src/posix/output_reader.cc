#include "posix/output_reader.h"

#include <poll.h>
#include <unistd.h>

namespace kvstore::posix {

bool has_output_reader_gone() {
    pollfd output{.fd = STDOUT_FILENO, .events = 0, .revents = 0};
    return ::poll(&output, 1, 0) == 1 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

}  // namespace kvstore::posix
