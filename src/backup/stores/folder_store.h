// A store that keeps each object as a file below one folder. Several nodes may share the folder.
//
// An object is written into `.aside/` and then renamed. A folder that has neither `.aside/` nor
// the object `repo` counts as missing, because an unmounted volume leaves such a folder behind.
#pragma once

#include <memory>
#include <string>

#include "backup/base/store_provider.h"
#include "env/env.h"

namespace kvstore::backup {

// `root` is a path on `disk`, and not empty. `env` and `disk` outlive the store.
// Errors: those of a store. kInvalidArgument: a new store's folder holds other files.
async::Task<Result<std::unique_ptr<ObjectStore>>> open_folder_store(env::Env* env,
                                                                    env::Disk* disk,
                                                                    std::string root,
                                                                    Opening opening);

}  // namespace kvstore::backup
