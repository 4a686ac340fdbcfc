// The files that the build has made from web/.
#pragma once

#include "base/bytes.h"

namespace kvstore::console {

struct EmbeddedFiles {
    ByteView page;
    ByteView icon;
    ByteView script;
    ByteView script_gzip;
    ByteView style;
    ByteView style_gzip;
};

[[nodiscard]] EmbeddedFiles embedded_files();

}  // namespace kvstore::console
