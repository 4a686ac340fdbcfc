#include "frontend/resp/internal/script_requests.h"

namespace kvstore::resp {

Bytes answer_script_request(Hub& /*hub*/, ByteView /*request*/) {
    return {};
}

}  // namespace kvstore::resp
